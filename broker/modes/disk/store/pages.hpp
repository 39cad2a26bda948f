// The part of long queues that is on the disk alone, without an entry in memory for each message.
//
// Pure, a part of the ledger. A queue moves entries out of the log (segments.hpp) by appending them
// to a page, a part at a time. The same write copies their messages into pieces (pieces.hpp) under
// new numbers, and finishes them in the log. Queues share these pieces, which count their users.
//
// A queue opens a page before it reads the messages. The entries are then finished one by one, as
// those of the log are, and a restart lists them if some may have been sent. Nothing in a closed
// page has been sent. So when a queue closes a page with many finished entries, the page can be
// written anew without them, and its messages can get new numbers.
//
// All changes are absolute, so a write may be repeated. The keys are in messages_family, behind
// those of all pieces:
//   'h', page                head: queue, share, sizes of the parts, which entries are finished
//   'p', page, part          the entries of a part, and the pieces that it uses
//   'u', piece               how many parts use it, and its bytes
//   't'                      the bytes of all pieces
//   'x', list                finished pages that await their deletion; the lists count from 0
#pragma once

#include <absl/container/btree_map.h>
#include <absl/container/btree_set.h>
#include <absl/container/flat_hash_map.h>

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/modes/disk/store/page_records.hpp"
#include "broker/modes/disk/store/segments.hpp"

namespace dunlin::store {

// Reads what earlier writes have put on the disk.
struct disk_reader {
  segments::reader messages;
  std::function<std::string(const std::string& key)> record;  // of messages_family; empty: none
  std::function<bool()> has_failed = [] { return false; };    // so what was not found may exist
};

class pages {
 public:
  using stored = core::long_queue::stored;
  using answers = std::vector<std::function<void()>>;

  pages(int64_t clock_ms, disk_reader disk) : clock_ms_(clock_ms), disk_(std::move(disk)) {}

  // -- when the node starts --
  bool load(std::string_view key, std::string_view value);  // a head. False: it is damaged
  struct listed {
    uint64_t queue = 0;
    uint64_t order = 0;  // the log's entries with lower numbers precede it, and the others follow
    stored what = {};
    bool is_open = false;
  };
  // The pages of the queues that live, by queue and order. Deletes the others.
  std::vector<listed> start(const segments::lives& l);
  // The entries that are not finished, in order, without those that a repair has lost.
  std::vector<stored> entries(uint64_t page) const;
  std::vector<stored> open(uint64_t page);

  // -- while it runs --
  void take(uint64_t queue, page_request&& r);
  // `number`: of a whole page, or of a message in an open one.
  void finish(uint64_t queue, uint64_t number, uint32_t share);
  void end_queue(uint64_t queue);  // finishes its open pages
  // Entries may take so many more bytes. Then they stay in the log, unless an opening awaits them.
  void set_room(uint64_t bytes) { room_bytes_ = bytes; }
  bool has_unwritten() const { return !to_append_.empty(); }
  // Adds one step of the work. `to_call`: when that has been written.
  void write(segments& log, std::vector<change>& out, answers& to_call);
  bool has_work() const {
    const bool copies = (has_unwritten() || !to_rewrite_.empty()) && room_bytes_ > 0;
    return copies || !to_open_.empty() || !to_delete_.empty();
  }
  bool is_stalled() const { return is_stalled_; }  // a read of the last write() has failed

  bool empty() const { return count_ == 0; }
  uint64_t waiting() const { return waiting_; }
  uint64_t waiting_in_memory() const { return in_memory_; }
  uint64_t bytes() const { return piece_bytes_ + waiting_ * segments::receiver_bytes; }
  // The number that the first message of its page had in the log. 0: unknown.
  uint64_t order_of(uint64_t number) const;

 private:
  struct open_entry {
    uint64_t number = 0;
    uint32_t bytes = 0, place = 0;
  };
  struct open_page {
    page_head head;
    std::vector<open_entry> entries;  // by number
    bool has_changed = false;

    const open_entry* find(uint64_t number) const;
  };
  using open_key = std::pair<uint64_t, uint64_t>;  // queue and page
  struct copy {
    uint64_t number = 0, piece = 0;
  };
  using used_pieces = std::map<uint64_t, piece_users>;
  struct opening {
    std::vector<uint64_t> pages;
    bool only_looks = false;
    page_request::listed_pages done;
  };

  std::string record(const std::string& key) const;
  std::optional<page_head> head_of(uint64_t page) const;
  std::vector<stored> list(uint64_t page, const page_head& h, std::vector<uint32_t>& places) const;
  void note_change(const open_key& key, open_page& p);
  void forget_open(const open_key& key);
  void write_open_pages();
  bool append(uint64_t queue, const core::long_queue::page_part& part, segments& log,
              std::vector<change>& out);
  bool copy_messages(const std::vector<stored>& all, segments& log, std::vector<copy>& copies,
                     used_pieces& used, std::vector<change>& out);
  void add_part(uint64_t page, page_head& h, page_entries part, used_pieces& used);
  void rewrite(uint64_t page, segments& log, std::vector<change>& out);
  void rewrite_some(segments& log, std::vector<change>& out);
  size_t put_awaited_first();
  void cancel_appends(segments& log);
  void append_some(segments& log, std::vector<change>& out);
  void open_some(answers& to_call);
  used_pieces pieces_without(uint64_t page, const page_head& h) const;
  void remove_parts(uint64_t page, const page_head& h, const used_pieces& left,
                    std::vector<change>& out);
  void remove(uint64_t page, std::vector<change>& out);
  void remove_some(std::vector<change>& out);
  void write_finished_pages();

  const int64_t clock_ms_;
  const disk_reader disk_;
  std::vector<listed> loaded_;  // until start()
  absl::btree_map<open_key, open_page> open_;
  std::vector<open_key> changed_pages_;
  std::deque<std::pair<uint64_t, core::long_queue::page_part>> to_append_;  // with their queues
  absl::flat_hash_map<uint64_t, uint32_t> unwritten_;  // how many of them each page has
  std::vector<opening> to_open_;
  absl::btree_set<uint64_t> to_rewrite_;  // closed pages with finished entries
  std::deque<uint64_t> to_delete_;
  std::vector<uint64_t> finished_pages_;  // since the last write()
  uint64_t finished_lists_ = 0;           // on the disk
  uint64_t room_bytes_ = UINT64_MAX;
  // The messages that have a copy and wait in the log for other queues, by their number there.
  absl::flat_hash_map<uint64_t, copy> copies_;
  size_t copies_kept_ = 0;                                 // by the last cleanup
  absl::flat_hash_map<std::string, std::string> records_;  // of this write(); empty: removed
  uint64_t count_ = 0, waiting_ = 0, in_memory_ = 0, piece_bytes_ = 0;
  uint64_t log_taken_ = 0;  // as of the last write()
  bool is_stalled_ = false;
};

}  // namespace dunlin::store
