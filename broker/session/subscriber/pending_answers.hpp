// The SUBSCRIBE and UNSUBSCRIBE packets of a client whose shards have not all answered.
#pragma once

#include <absl/container/flat_hash_map.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "broker/mqtt/packet.hpp"

namespace dunlin {

class pending_answers {
 public:
  struct answer {
    mqtt::packet_type type;  // SUBACK or UNSUBACK
    uint16_t packet_id = 0;
    uint32_t shards_due = 0;
    std::vector<mqtt::reason> codes = {};
    std::string forbidden = {};  // the first filter that the client has no right to
  };

  // Names the next packet to its shards. Never 0.
  uint16_t next_token() { return ++last_token_ ? last_token_ : ++last_token_; }
  void add(uint32_t token, answer a) {
    if (!by_token_) by_token_ = std::make_unique<absl::flat_hash_map<uint32_t, answer>>();
    by_token_->emplace(token, std::move(a));
  }
  // Returns the answer to the packet if this was the last of its shards.
  std::optional<answer> shard_answered(uint32_t token) {
    if (!by_token_) return std::nullopt;
    const auto it = by_token_->find(token);
    if (it == by_token_->end() || --it->second.shards_due > 0) return std::nullopt;
    std::optional<answer> a(std::move(it->second));
    by_token_->erase(it);
    if (by_token_->empty()) by_token_.reset();
    return a;
  }
  // The client is not read until this is false. One more read cannot use up the tokens.
  bool is_full() const { return by_token_ && by_token_->size() >= packets_max; }
  bool empty() const { return !by_token_; }
  // The connection has ended.
  void clear() { by_token_.reset(); }

 private:
  static constexpr size_t packets_max = 1000;

  std::unique_ptr<absl::flat_hash_map<uint32_t, answer>> by_token_;  // null: nothing is pending
  uint16_t last_token_ = 0;
};

}  // namespace dunlin
