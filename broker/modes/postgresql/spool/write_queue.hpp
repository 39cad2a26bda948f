// The spool entries and removals that the database does not have yet. Pure; database_spool makes
// the calls.
//
// An entry that need not be durable is answered at once and held. If the rule removes it in time,
// the database never sees it. The written entries of a source have no gaps: held ones are queued in
// their order, and only a removal, which also covers all earlier ones, drops them.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <vector>

#include "rules/spool.hpp"

namespace dunlin::spool {

class write_queue {
 public:
  // Of answered entries that are not written. Beyond it, an entry is answered after its commit.
  static constexpr size_t answered_bytes_max = size_t{64} << 20;

  struct item {
    int64_t source = 0;
    std::string rule = {};
    rules::spool_entry entry = {};   // without records: the item only awaits the earlier ones
    rules::spool::done answer = {};  // empty: it has been answered
    uint64_t since_ms = 0;
    rules::spool::done committed = {};  // may be empty
    size_t bytes() const { return entry.records ? entry.records->size() : 0; }
  };
  struct batch {
    std::vector<item> items;
    std::map<int64_t, uint64_t> removals;  // by source
  };

  void add(item i, bool may_hold);
  void remove(int64_t source, uint64_t before);
  // Queues the entries that have been held since this time, or longer.
  void queue_held(uint64_t since_ms);
  void queue_held_of(int64_t source) { queue_held(sources_[source], UINT64_MAX); }
  // Whether the source has answered entries that a read would miss.
  bool has_unwritten(int64_t source) const;
  // Whether it has entries that are queued or written, and whose removal has not ended.
  bool has_written(int64_t source) const;

  bool has_items() const { return !queued_.empty(); }
  bool has_removals() const { return !removals_.empty(); }
  // It ends with the item that reaches `bytes_max`.
  batch take(size_t bytes_max);
  // The call with these items has ended. The caller answers them before the next add().
  void finish(const std::vector<item>& items);

 private:
  struct source_state {
    std::deque<item> held;
    size_t answered = 0, unanswered = 0;  // unwritten entries
    uint64_t queued_end = 0;              // after the last queued entry; 0: all those are removed
  };
  void queue(source_state& s, item i);
  void queue_held(source_state& s, uint64_t since_ms);
  void forget(const item& i);

  std::map<int64_t, source_state> sources_;
  std::deque<item> queued_;
  std::map<int64_t, uint64_t> removals_, taken_removals_;
  size_t answered_bytes_ = 0;
};

}  // namespace dunlin::spool
