// The node's store as the place for a shard's retained and delayed messages. A publisher gets its
// acknowledgement when the message is on the disk.
//
//   to_disk_.add(store::put_retained(*msg, to_disk_.clock_ms()), slot);  // during a batch
//
// Without a store on the disk (node_context::disk) or a database it does nothing.
#pragma once

#include <absl/container/flat_hash_map.h>

#include <cstdint>
#include <memory>
#include <vector>

#include "broker/routing/inbox_gate.hpp"
#include "broker/routing/node_context.hpp"
#include "broker/routing/outbox.hpp"
#include "broker/routing/store/node_store.hpp"

namespace dunlin {

class kept_target final : public relay {
 public:
  kept_target(net::reactor& home, routing_context& n, outbox& o)
      : relay(kind::rule), home_(home), node_(n), outbox_(o) {  // no subscription leads here
    o.to_store().watch_retained(changes_);
  }

  bool is_there() const { return node_.disk != nullptr; }
  // As in broker/routing/store/records.hpp.
  int64_t clock_ms() const { return node_.disk->clock_ms(); }
  uint64_t new_number() const { return node_.disk->new_queue(); }

  // Belongs to the present batch. If the disk fails, the publisher hears that its message with this
  // slot is refused.
  void add(store::change c, uint32_t slot);
  // The same when nobody waits.
  void add(store::change c);
  // The same as the first add(), for the database of the postgresql mode.
  void add(kept_message m, uint32_t slot);
  // Belongs to no batch.
  void write(std::vector<store::change> c) const;

  void end_batch(batch_end& b) override;
  void send() override;

 private:
  // A publisher that waits.
  struct source {
    uint64_t obligation = 0;
    std::vector<uint32_t> slots;
  };

  void answered(uint64_t request, bool stored);

  net::reactor& home_;
  routing_context& node_;
  outbox& outbox_;
  std::vector<store::change> changes_;
  std::vector<kept_message> shared_;
  bool may_wait_ = true;         // every batch of this turn
  bool awaited_ = false;         // the present batch has a message that its publisher waits for
  std::vector<uint32_t> slots_;  // of the present batch
  std::vector<source> sources_;  // of `changes_`
  absl::flat_hash_map<uint64_t, std::vector<source>> open_;  // by the request's number
  uint64_t last_request_ = 0;
  // The store may answer when the shard has ended.
  const std::shared_ptr<kept_target*> self_ = std::make_shared<kept_target*>(this);
};

}  // namespace dunlin
