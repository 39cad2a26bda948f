// The open QoS 2 exchanges of stored sessions.
//
// Pure, a part of the ledger. Neighboring entries of a session share a record, so that a window of
// messages costs one key. A message that is in flight here, but no longer in its queue, has had its
// PUBREC.
//
// The records are in the meta family, where versions before 0.7 ignore them. Like a checkpoint,
// they are void after such a version has used the store: a marker has the ledger's number bound.
//
//   t.take(step);  t.write(changes);
#pragma once

#include <absl/container/btree_map.h>

#include <cstdint>
#include <utility>
#include <vector>

#include "broker/modes/disk/store/checkpoint.hpp"

namespace dunlin::store {

struct start_options {
  bool keeps_exchanges = false;  // as in session_store
  bool was_repaired = false;     // any record may be missing
  bool was_restored = false;     // clients may know of a later state
  // All messages of shared subscriptions, which a cluster keeps in memory. Otherwise only the first
  // ones of groups that their session has left, whose topics have to confirm the group.
  bool reads_shared = false;
  uint32_t inflight_max = 65535;  // a client may have got so many of its first messages
};

// If the exchanges of such a session are lost, its next CONNACK says that there is no session. The
// subscriptions and the queue stay.
bool may_have_qos2(const stored_session& s);
// For exchange_step::qos.
inline uint8_t exchange_qos(const core::delivery& d, core::outgoing::stage at) {
  using stage = core::outgoing::stage;
  return at == stage::done ? 0 : at == stage::released ? 2 : d.qos;
}

class exchange_table {
 public:
  // -- when the node starts --
  // Takes its own records of the meta family, and ignores the others.
  void load(const change& c);
  std::vector<uint64_t> sent_numbers(uint64_t queue) const;  // as loaded
  // Completes the `exchanges` of the sessions, apart from reading their messages. `bound`: the
  // ledger's, as loaded. Returns the new heads of the sessions whose exchanges are lost.
  std::vector<change> start(std::vector<stored_session>& all, uint64_t bound,
                            const start_options& o);

  // -- while it runs --
  void take(const exchange_step& s);
  void erase(uint64_t queue) { erase({queue, 0}, {queue + 1, 0}); }
  // The disk may have lost records, so the next start must not rely on them. Needs a new bound.
  void distrust() { is_complete_ = false; }
  // Adds what the disk has to do.
  void write(std::vector<change>& out);
  // With each new bound.
  void write_marker(uint64_t bound, std::vector<change>& out) const;

 private:
  // A queue, and a packet identifier of its client or sequence_0 plus a sequence number.
  using key = std::pair<uint64_t, uint64_t>;
  static constexpr uint64_t sequence_0 = 1 << 16;
  static constexpr uint64_t record_entries = 64;
  struct entry {
    uint64_t value = 0;  // the digest of a received message, or the number of a sent one
    uint32_t share = 0;
    uint8_t qos = 0;
  };
  using entries = absl::btree_map<key, entry>;

  void put(const key& k, const entry& e);
  void erase(const key& from, const key& to);
  void touch(const key& k);
  void recover(stored_session& s, const entries& loaded);
  void put_flight(uint64_t queue, checkpoint& c);

  entries entries_;
  std::vector<key> changed_;   // the first keys of records
  uint64_t loaded_bound_ = 0;  // of the marker
  bool is_complete_ = false;   // this process stores every open exchange
  bool is_damaged_ = false;
};

}  // namespace dunlin::store
