// The checkpoint of an orderly stop: the state of each stored session's QoS 1 and 2 exchanges.
// A running node stores at most those of QoS 2 (exchange_table.hpp).
//
// It is valid for the next start alone. That start deletes it, and each record ends with the
// ledger's number bound, which every process raises with its first write. So a checkpoint is also
// void after any process has written to the store without deleting it.
//
//   checkpoint_writer w;  w.add(queue, state);  disk->write({.changes = w.take()});
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/core/session_copy.hpp"
#include "broker/routing/store/session_store.hpp"

namespace dunlin::store {

struct checkpoint {
  struct item {
    core::copied message = {};
    uint64_t number = 0;  // of a stored message, as read; 0: the checkpoint has the message, if any
  };
  // Those in flight, then the queue up to its last message that is not stored.
  std::vector<item> items = {};
  uint64_t first_sequence = 0;      // of the messages in flight
  std::vector<uint16_t> qos2 = {};  // identifiers of the client that wait for their PUBREL
  uint32_t maybe_sent = 0;          // as backlog::maybe_sent()
  bool out_of_step = false;
  bool has_all_retained = false;  // `items` has all retained messages that the client awaits

  // Not in the record, but from the exchange_table: how many of `items` that has, and the client's
  // packet identifiers with the digests of their messages.
  uint32_t stored_in_flight = 0;
  std::vector<std::pair<uint16_t, uint64_t>> stored_ids = {};

  bool is_idle() const {
    return items.empty() && qos2.empty() && maybe_sent == 0 && !out_of_step && !has_all_retained;
  }
};

// Packs many sessions into each record of the meta family.
class checkpoint_writer {
 public:
  // `clock_ms`: as in records.hpp.
  explicit checkpoint_writer(int64_t clock_ms) : clock_ms_(clock_ms) {}
  // The store must have numbered the session's messages.
  void add(uint64_t queue, const checkpoint& c);
  std::vector<change> take() { return std::move(records_); }

 private:
  const int64_t clock_ms_;
  std::vector<change> records_;
};

bool is_checkpoint(const change& c);
// Calls f(queue, state) for each session of a record. Nothing if the record is of another version
// or `bound`; a damaged one ends early.
void read_checkpoint(std::string_view value, uint64_t bound, int64_t clock_ms,
                     const std::function<void(uint64_t queue, checkpoint&&)>& f);

}  // namespace dunlin::store
