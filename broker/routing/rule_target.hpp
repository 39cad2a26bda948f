// An outbound rule as a receiver of a shard: collects the records of all batches of a turn, hands
// them to the rule in one request, and tells the publishers when the rule has stored or refused
// them.
//
// A rule that does not answer within limits.rule_timeout_ms has refused. A timer of the reactor
// watches that: CAF's clock would wake its thread for every request.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "broker/routing/outbox.hpp"
#include "rules/interfaces.hpp"
#include "rules/record.hpp"
#include "runtime/rule_refusals.hpp"

namespace dunlin {

class rule_target final : public relay {
 public:
  // Sends the request as the shard; `done` gets the error's text, empty when the rule has stored
  // the records.
  using done = std::function<void(const std::string& error)>;
  using request = std::function<void(const rules::outbound_actor&, rules::store, done)>;

  rule_target(rules::outbound_actor who, std::string id, net::reactor& home, routing_context& n,
              outbox& o, request r);

  // A message of the present batch; `slot` names it in a refusal.
  void add(const rules::device_message& m, uint32_t slot, bool must_be_written);
  void end_batch(batch_end& b) override;
  void send() override;
  // No more messages come. Drops the reference to the rule, so that a removed rule can end.
  void unbind() { who_ = nullptr; }
  bool has_open_requests() const { return !open_.empty(); }

  bool to_bridge = false;  // the rule sends to another MQTT broker
  bool wants_user_names = false;
  std::shared_ptr<const rules::condition> condition;  // as in bind_rule
  std::shared_ptr<rules::filtered_counts> filtered;

 private:
  // A publisher that waits for records of a request.
  struct source {
    uint64_t obligation = 0;
    std::vector<uint32_t> slots;
    std::shared_ptr<delivery_report> report;
  };
  struct sent_request {
    std::vector<source> sources;
    uint32_t count = 0;
    size_t bytes = 0;
    uint64_t late_at_ms = 0;
    bool over = false;
  };
  // A request leaves before the end of the turn when it has so many bytes.
  static constexpr size_t request_bytes_max = 256 << 10;

  void end(sent_request& s, const std::string& error);
  void end_late();
  void arm();

  rules::outbound_actor who_;
  net::reactor& home_;
  routing_context& node_;
  outbox& outbox_;
  const request request_;
  metrics::refusal_reporter refusals_;
  std::string records_;
  uint32_t count_ = 0;            // of the records
  bool must_be_written_ = false;  // any of them
  bool may_overfill_ = false;     // likewise
  bool may_wait_ = true;          // all of them
  std::vector<uint32_t> slots_;   // of the present batch
  std::vector<source> sources_;
  std::deque<std::shared_ptr<sent_request>> open_;  // the oldest first; the first one is not over
  net::member_timer<&rule_target::end_late> timer_{*this};
};

}  // namespace dunlin
