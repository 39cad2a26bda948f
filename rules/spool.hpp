// The spool: the messages that a node's rules have taken and not yet sent, and their dead letters.
// spool.cpp keeps them on the local disk, broker/modes/postgresql/spool in the database that all
// nodes share.
//
// Used by outbound and status rules, and by inbound rules for dead letters. All rules of a node
// share one database. attach() and list_dead_letters() may block. The other functions return at
// once and answer later, on a thread of the spool's own; an answer function must not block.
//
//   auto s = spool::open({.path = "data/spool"});
//   auto state = (*s)->attach("report");
//   spool_entry entry{state->next_sequence, state->next_message, count, now_ms, records};
//   (*s)->append("report", entry, true, [](absl::Status result) { std::cout << result; });
//   (*s)->remove("report", entry.sequence + 1, entry.first_message + entry.count);
//
// After a crash every entry is there whose durable append was answered (with store.sync: always). A
// removed entry may come again, so that its messages are sent at least once. Damaged files cost
// only the entries that cannot be read: their sequences are missing.
#pragma once

#include <absl/status/status.h>
#include <absl/status/statusor.h>

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "proto/config.pb.h"
#include "rules/dead_letter.hpp"
#include "rules/queue/message_queue.hpp"

namespace rocksdb {
class Env;
}

namespace dunlin::rules {

struct spool_options {
  std::string path;
  proto::Store sync = {};       // when a durable append reaches the disk
  rocksdb::Env* env = nullptr;  // tests: a file system with faults
};

// One append: records (rules/record.hpp) that were taken together.
struct spool_entry {
  uint64_t sequence = 0;       // rises by one with each entry of the rule
  uint64_t first_message = 0;  // number of its first message; goes on from the entry before
  uint32_t count = 0;
  int64_t stored_ms = 0;  // since the epoch
  std::shared_ptr<const std::string> records;
};

// The sources of messages from before the last start, by the number that follows their last one.
using former_sources = std::map<uint64_t, std::string>;

// What a rule finds when it starts.
struct spool_state {
  // With its number it identifies a message. Random, and new at each start: after a restore from a
  // backup, the numbers repeat.
  std::string source;
  uint64_t first_sequence = 0;  // of the backlog
  uint64_t next_sequence = 0;
  uint64_t next_message = 0;
  uint64_t messages = 0, bytes = 0;  // the backlog's
  int64_t oldest_ms = 0;             // when its first entry was stored; 0: none
  former_sources former = {};
  bool is_shared = false;          // the spool is in the database of all nodes
  uint32_t batch_interval_ms = 0;  // paces durable appends (base/batch_pacer.hpp)
  uint64_t shared_bytes_max = 0;   // the limit of that database; 0: none
};

// A shared spool holds an entry that is not durable in memory for so long, and then writes it.
inline constexpr int64_t spool_hold_ms = 1000;

struct dead_letter_count {
  uint64_t messages = 0, bytes = 0;
  uint64_t first = 0;    // the number of the oldest
  uint64_t dropped = 0;  // by this process, to keep a dead_letter_limit

  // Whether the rule may add another one.
  bool has_room(const proto::Rule& r) const {
    return r.dead_letters_full() == proto::Rule::DROP_OLDEST ||
           (messages < r.dead_letters_max() && bytes < r.dead_letter_bytes_max());
  }
  void add(const dead_letter& l) {
    ++messages;
    bytes += l.reason.size() + l.record.size();
  }
};
inline constexpr const char* dead_letters_are_full =
    "the rule's dead letters are full. Hint: retry or delete them, raise dead_letters_max and "
    "dead_letter_bytes_max, or set dead_letters_full: drop_oldest";

// Beyond it, the spool deletes the oldest dead letters of a rule, but never the newest.
struct dead_letter_limit {
  uint64_t messages = 0, bytes = 0;  // 0: it deletes none

  static dead_letter_limit of(const proto::Rule& r) {
    if (r.dead_letters_full() != proto::Rule::DROP_OLDEST) return {};
    return {r.dead_letters_max(), r.dead_letter_bytes_max()};
  }
};

// The commit mark of this name is durable, and a later time does not replace it.
inline constexpr const char* creation_mark = "created";

class spool {
 public:
  using done = std::function<void(absl::Status)>;
  using entries = absl::StatusOr<std::vector<spool_entry>>;

  // The spool on the local disk.
  static absl::StatusOr<std::shared_ptr<spool>> open(spool_options options);
  virtual ~spool() = default;

  // Every rule that was attached and not forgotten; may block.
  virtual absl::StatusOr<std::vector<std::string>> rules() const = 0;
  // Once for each rule, before it adds entries or dead letters; may block.
  virtual absl::StatusOr<spool_state> attach(const std::string& rule) = 0;
  // The rule has ended, and may be attached again. Forgets it, except for its messages, dead
  // letters and commit marks; may block.
  virtual void detach(const std::string& rule) = 0;
  // By rule: the totals of what other processes have left in a shared spool for rules that this
  // node does not have.
  virtual std::map<std::string, spool_state> abandoned() const { return {}; }
  // Whether the spools of all rules and nodes have used up their part of a shared database. A rule
  // with a backlog then appends nothing.
  virtual bool is_short_of_space() const { return false; }

  // Answers when the entry is written, in the order of the calls. durable: it then survives a power
  // cut too, as the options say. Otherwise a shared spool may answer before it writes.
  virtual void append(const std::string& rule, spool_entry entry, bool durable, done answer) = 0;
  // Only a shared spool has the next three. The first is an append that is not durable. If `answer`
  // has no error, `committed` reports the entry's write, unless the entry is removed before that.
  virtual void hold(const std::string& /*rule*/, spool_entry&&, done&& /*answer*/,
                    done&& /*committed*/) {}
  // Writes the rule's entries that are not durable now, instead of after spool_hold_ms.
  virtual void write_held(const std::string& /*rule*/) {}
  // Whether a crash could leave entries of the rule behind, also ones whose removal is under way.
  virtual bool has_written_entries(const std::string& /*rule*/) const { return true; }

  // In the next two, the source of an adopted spool (spool_messages.hpp) can stand for `rule`.

  // Removes the entries before the sequence `before`, with the next append or a little later.
  // `next_message`: the number after their last message.
  virtual void remove(const std::string& rule, uint64_t before, uint64_t next_message) = 0;

  // Answers the entries with from <= sequence < to in order, up to bytes_max but at least one.
  // A sequence is missing when its entry was damaged.
  virtual void read(const std::string& rule, uint64_t from, uint64_t to, size_t bytes_max,
                    std::function<void(entries)> answer) = 0;

  virtual void add_dead_letters(const std::string& rule, std::vector<dead_letter> letters,
                                done answer, dead_letter_limit limit = {}) = 0;
  // Removes the `n` oldest that there were when they were counted.
  virtual void remove_dead_letters(const std::string& rule, uint64_t n,
                                   const dead_letter_count& counted, done answer) = 0;
  // In a shared spool it may lack the latest changes by other nodes.
  virtual dead_letter_count count_dead_letters(const std::string& rule) const = 0;
  // The same for all rules, including removed ones.
  virtual std::map<std::string, dead_letter_count> count_all_dead_letters() const = 0;
  // The oldest first, from the number `from` on. It may end early, but has at least one if there
  // are any; may block.
  virtual absl::StatusOr<std::vector<dead_letter>> list_dead_letters(const std::string& rule,
                                                                     size_t max,
                                                                     uint64_t from = 0) const = 0;
  // Keeps other nodes from retrying the rule's dead letters, until they are released or this node
  // is expelled. False: another node has them. After an error they need the release too. May block.
  virtual absl::StatusOr<bool> claim_dead_letters(const std::string&) { return true; }
  virtual void release_dead_letters(const std::string&) {}

  // As in commit_log. `consumer` names a rule with its connector, topic and group.
  virtual absl::StatusOr<commit_marks> load_marks(const std::string& consumer) const = 0;
  virtual void save_marks(const std::string& consumer, commit_marks changed) = 0;
};

}  // namespace dunlin::rules
