// In the postgresql mode, withholds new retained messages from the other nodes while this node has
// no lease.
//
// Without a lease the node may have been expelled, and its clients may have published newer values
// elsewhere. The database rejects such a node's writes, but its peers only compare stamps. A lease
// that is valid after a message was stamped proves that no takeover preceded the stamp, unless the
// node was falsely fenced. Any peer that it reaches then makes it exit.
//
// Publishers get no acknowledgement meanwhile, so their flow control bounds what is withheld.
#pragma once

#include <functional>
#include <utility>
#include <vector>

#include "broker/routing/actors.hpp"
#include "broker/routing/inbox_gate.hpp"
#include "broker/routing/node_context.hpp"
#include "broker/routing/outbox.hpp"

namespace dunlin {

class lease_fence final : public relay {
 public:
  using release = std::function<void(const std::vector<publish_item>&)>;

  lease_fence(net::reactor& home, const node_topology& n, outbox& o, release r)
      : relay(kind::rule), home_(home), node_(n), outbox_(o), release_(std::move(r)) {}

  // `item` has its stamp. False: the caller forwards it now.
  bool withhold(const publish_item& item) {
    if (!is_closed()) {
      if (!node_.inboxes || node_.inboxes->has_lease()) return false;
      check_later();
    }
    withheld_.emplace_back(item).slot = core::incoming::no_slot;
    outbox_.touch(*this);
    return true;
  }
  bool is_closed() const { return !withheld_.empty(); }

  void end_batch(batch_end& b) override { obligations_.push_back(b.add_obligation()); }
  void send() override {}

 private:
  static constexpr uint64_t check_interval_ms = 50;

  void check_later() { home_.timers().set(timer_, home_.now_ms() + check_interval_ms); }
  void check() {
    if (!node_.inboxes->has_lease()) return check_later();
    release_(std::exchange(withheld_, {}));
    for (const uint64_t id : std::exchange(obligations_, {})) outbox_.obligation_met(id);
  }

  net::reactor& home_;
  const node_topology& node_;
  outbox& outbox_;
  release release_;
  std::vector<uint64_t> obligations_;
  std::vector<publish_item> withheld_;
  net::member_timer<&lease_fence::check> timer_{*this};
};

}  // namespace dunlin
