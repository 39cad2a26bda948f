// Receipts of the embedded queue. A receipt names one delivery of one message to one consumer
// group. It is signed with a secret of the queue, so that nobody can make one up. Pure.
//
//   receipts r(secret);
//   std::string text = r.write("reports", "backend", {.sequence = 7, .attempt = 1});
//   if (auto d = r.read("reports", "backend", text)) acknowledge(d->sequence);
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace dunlin::rules {

struct delivery_id {
  uint64_t sequence;  // the message's number in its topic
  uint32_t attempt;   // 1 the first time
};

class receipts {
 public:
  explicit receipts(std::string secret = {}) : secret_(std::move(secret)) {}

  std::string write(std::string_view topic, std::string_view group, delivery_id d) const;
  // Nothing when the receipt was not written for this topic and group.
  std::optional<delivery_id> read(std::string_view topic, std::string_view group,
                                  std::string_view receipt) const;

 private:
  std::string secret_;
};

}  // namespace dunlin::rules
