// Applies a session's subscription changes to the shards and the database, so that the old path
// serves until the new one is effective. Pure.
//
// One round is under way at a time, and the changes that come meanwhile form the next one:
//   1. The shards get the subscriptions that they serve from now on.
//   2. The database gets all changes, and every node the routes.
//   3. The shards get the subscriptions that the inbox serves. Until then they deliver for a former
//      or overlapping subscription with QoS 0.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "broker/core/session_state.hpp"
#include "broker/routing/actors.hpp"

namespace dunlin::inbox {

class subscription_rounds {
 public:
  struct change {
    std::string filter = {};
    std::optional<core::subscription> wanted = {};  // none: it has ended, also in the shards
    bool uses_inbox = false;
    bool with_retained = false;
  };
  struct round {
    std::vector<change> changes = {};
    std::vector<subscribed> responses = {};  // for SUBACK and UNSUBACK
  };
  class effects {
   public:
    // Returns how many calls of shard_replied() will follow.
    virtual uint32_t join_shards(const change& c) = 0;
    virtual void store(const std::vector<change>& all) = 0;  // stored() follows
    virtual void finish(const round& r) = 0;

   protected:
    ~effects() = default;
  };

  explicit subscription_rounds(effects& e) : effects_(e) {}

  void add(change c) { next_.changes.push_back(std::move(c)); }
  // It is given to finish() when all changes so far are effective. Needs !is_idle().
  void add_response(subscribed r) {
    (next_.changes.empty() ? current_ : next_).responses.push_back(r);
  }
  // Begins the next round, unless one is under way.
  void start();
  void shard_replied();
  void stored();
  // The connection has ended: stores what is not stored yet, and returns all unfinished changes.
  std::vector<change> abandon();
  bool is_idle() const { return at_ == step::none && next_.changes.empty(); }

 private:
  enum class step : uint8_t { none, shards_first, database, shards_last };
  void join(step s);
  void advance();

  effects& effects_;
  round current_, next_;
  step at_ = step::none;
  uint32_t replies_due_ = 0;
};

}  // namespace dunlin::inbox
