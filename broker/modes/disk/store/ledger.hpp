// All that the store does but for its disk and its threads: turns requests into changes of keys,
// and keys back into sessions and messages.
//
// Pure. The store on the disk (disk_store.cpp) and the one of the tests both own one.
//
//   ledger l(clock_ms, read);
//   for (each key and value on the disk) l.load({family, key, value});
//   for (stored_session& s : l.start()) ...
//   l.take(std::move(request));
//   ledger::batch b = l.next();  // written as a whole, and before the next one
#pragma once

#include <absl/container/flat_hash_set.h>

#include <atomic>
#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/modes/disk/store/arrival_times.hpp"
#include "broker/modes/disk/store/exchange_table.hpp"
#include "broker/modes/disk/store/pages.hpp"
#include "broker/modes/disk/store/segments.hpp"
#include "broker/routing/store/node_store.hpp"

namespace dunlin::store {

class ledger {
 public:
  struct batch {
    std::vector<change> changes = {};
    // It must be on the disk before the requests are answered.
    bool durable = false;
    store::pages::answers to_call = {};  // when it has been written
  };

  // `clock_ms`: as in records.hpp.
  ledger(int64_t clock_ms, const disk_reader& disk, uint64_t waste_max = segments::waste_bytes_max)
      : clock_ms_(clock_ms),
        read_(disk.messages),
        segments_(clock_ms, disk.messages, waste_max),
        pages_(clock_ms, disk) {}

  int64_t clock_ms() const { return clock_ms_; }

  // -- when the node starts --
  // What the store's clock shows: as much more than at the last note_time() as the wall clock does.
  // `alive`: the value of alive_key, or nothing.
  static int64_t time_at_start(std::string_view alive, int64_t wall_ms);
  static constexpr const char* alive_key = "alive";
  // The keys of each family come in order; of messages_family, only the heads of pages. Those of
  // segments may come on a thread of their own. False: the value is damaged or of another version.
  bool load(const change& c);
  void verify_expiries(int64_t broker_ms) { segments_.verify_expiries(broker_ms); }
  // Everything has been loaded.
  std::vector<stored_session> start(const start_options& o = {});
  kept_messages& kept() { return kept_; }

  // -- while it runs --
  uint64_t new_queue() { return next_queue_.fetch_add(1); }  // from any thread
  void take(request&& r);
  // The next batch says that the node is alive at this time.
  void note_time(int64_t wall_ms, int64_t broker_ms);
  // Before take().
  void note_arrival(int64_t wall_ms) { arrivals_.note(segments_.next_number(), wall_ms); }
  int64_t arrival_ms(uint64_t number) const {
    return arrivals_.of(core::is_in_log(number) ? number : pages_.order_of(number));
  }
  // The files were repaired while the node ran.
  void note_repair();
  batch next();
  // The next batch has changes, even without a request.
  bool has_work() const { return pages_.has_work() || !discards_.empty(); }

  const store::segments& segments() const { return segments_; }
  const store::pages& pages() const { return pages_; }
  void set_disk_bytes_max(uint64_t bytes) {
    segments_.set_disk_bytes_max(bytes - std::min(bytes, pages_.bytes()));
  }
  void set_room_for_pages(uint64_t bytes) { pages_.set_room(bytes); }
  void publish(session_store::numbers& to) const;

 private:
  stored_session& session_of(uint64_t queue);  // of loaded_
  void list_messages(const start_options& o);
  void finish(uint64_t queue, uint64_t number, uint32_t share);
  void discard_some();
  void apply_checkpoint();
  void read_messages_in_flight();
  void set_will_deadlines();

  const int64_t clock_ms_;
  const segments::reader read_;
  store::segments segments_;
  store::pages pages_;
  std::deque<std::pair<uint64_t, std::vector<core::long_queue::name>>> discards_;  // by queue
  std::vector<uint64_t> ended_now_;  // queues whose heads were removed since the last batch
  uint32_t format_ = 0;              // on the disk
  exchange_table exchanges_;
  arrival_times arrivals_;
  bool needs_sync_ = false, needs_new_bound_ = false;  // the next batch
  // Of sessions and kept messages; the last one of a key counts.
  std::map<std::pair<family, std::string>, change> changes_;
  absl::flat_hash_set<uint64_t> live_;  // queues of sessions that have not ended
  // The queues that have ended last. Any other that is not live may still be waiting for its head.
  absl::flat_hash_set<uint64_t> ended_, ended_earlier_;
  // Numbers of messages and queues begin here after a restart, so that none comes again.
  uint64_t bound_ = 1;
  std::atomic<uint64_t> next_queue_{1};
  std::string alive_;                   // to be written
  std::vector<stored_session> loaded_;  // until start()
  std::vector<change> checkpoint_;      // until start()
  kept_messages kept_;
};

}  // namespace dunlin::store
