// Which messages wait for which stored sessions, and how this lies on the disk: what came together
// is a segment. Its messages are in pieces (pieces.hpp), and one value says who waits for them.
//
// Pure, a part of the ledger. Whatever has finished before its segment is written is left out.
// After that, a later segment names it, until the segment of the message has been removed. The
// oldest segment goes when nothing in it waits any more. A message that waits for long keeps the
// segments behind it on the disk; when these are mostly waste, they are written anew with what is
// left.
//
// Memory has some 30 bytes for each message that waits on the disk, and not the message.
//
//   g.add(std::move(entries));  g.finish(queue, msg->number(), share);
//   g.write(lives, changes);  // `changes`: what the disk has to do now
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/core/long_queue.hpp"
#include "broker/routing/store/session_store.hpp"

namespace dunlin::store {

class segments {
 public:
  // Segments are written anew when they have so many bytes of waste, and more waste than messages.
  static constexpr uint64_t waste_bytes_max = 64 << 20;
  // So much at a time, because all that is published meanwhile waits for it.
  static constexpr uint64_t rewritten_at_once = 4 << 20;
  static constexpr uint64_t receiver_bytes = 24;  // what one costs apart from its message

  // Reads messages that the disk has, as read_messages() does.
  using reader =
      std::function<std::vector<mqtt::message_ptr>(const std::vector<uint64_t>& numbers)>;
  using lives = std::function<bool(uint64_t queue)>;  // false: the session has ended

  // `clock_ms`: as in records.hpp.
  segments(int64_t clock_ms, reader read, uint64_t waste_max = waste_bytes_max)
      : clock_ms_(clock_ms), read_(std::move(read)), waste_max_(waste_max) {}

  // -- when the node starts --
  // A segment as the disk has it, in their order. False: its value is damaged or of a newer
  // version.
  bool load(uint64_t number, std::string_view value);
  // Up to version 0.6, an expiry after the year 2106 wrapped around in a segment, though not in the
  // message. So this reads the messages that appear to have expired. Comes after load().
  void verify_expiries(int64_t broker_ms);
  // Everything that is new gets higher numbers. Comes after load().
  void number_from(uint64_t next) {
    next_.number = next;
    next_number_ = next + 1;
  }
  // Calls f(queue, share, message) for every message that waits, in order.
  template <class F>
  void for_each(const F& f) const;

  // -- while it runs --
  // Takes the messages of one request.
  void add(std::vector<entry>&& all);
  // The session needs the message with this number no longer. Comes after its add().
  void finish(uint64_t queue, uint64_t number, uint32_t share);
  // A message that was on its way when its session ended is never finished, and would keep all
  // later segments. This finishes such messages while they are the oldest. True: there were any.
  bool finish_orphans(const lives& l);
  // Adds what the disk has to do. Returns whether there are new messages.
  bool write(const lives& l, std::vector<change>& out);
  // Near this limit, segments are rewritten with less waste.
  void set_disk_bytes_max(uint64_t bytes) { disk_bytes_max_ = bytes; }
  // Whether the next write() frees space, even without new requests.
  bool is_rewriting() const { return rewrite_from_ < rewrite_to_; }

  // How many wait for the message with this number.
  uint32_t receivers(uint64_t number);
  // The number of the first message that the next write() would write, or else next_number().
  uint64_t first_unwritten() const;
  uint64_t take_number() { return next_number_++; }  // for a message that is not in a segment
  uint64_t next_number() const { return next_number_; }
  // Entries: all that came, those that were written, and those that wait.
  uint64_t taken() const { return taken_; }
  uint64_t written() const { return written_; }
  uint64_t waiting() const { return waiting_; }
  uint64_t waiting_bytes() const { return waiting_bytes_; }
  uint64_t disk_bytes() const { return disk_bytes_; }

 private:
  // Of a receiver, above the QoS. The disk has all but the last one.
  enum : uint8_t { with_retain = 4, with_share = 8, with_ids = 16, waits = 128 };

  struct message {
    uint32_t offset = 0;     // its number is so much above the segment's
    uint32_t first = 0;      // of its receivers
    uint32_t waiting = 0;    // receivers
    uint32_t bytes = 0;      // that it takes
    uint32_t expires_s = 0;  // as in core::long_queue::stored
  };
  struct receiver {
    uint64_t queue = 0;
    uint32_t share = 0;
    uint8_t flags = 0;  // as on the disk, and whether it waits
  };
  struct segment {
    uint64_t number = 0;
    std::vector<message> messages = {};  // by number
    // Those of the first message, then those of the next one. Each message's are sorted by queue
    // and share.
    std::vector<receiver> receivers = {};
    // Subscription identifiers of a few receivers, by their place.
    std::vector<std::pair<uint32_t, core::shared_text>> ids = {};
    std::vector<mqtt::message_ptr> contents = {};  // of `messages`, until they are on the disk
    std::vector<uint32_t> pieces = {};           // what their first numbers are above the segment's
    uint32_t waiting = 0;                        // messages
    uint32_t first_waiting = 0;                  // no receiver before this one waits
    uint64_t index_bytes = 0, pieces_bytes = 0;  // on the disk

    uint64_t last() const { return messages.empty() ? number : number + messages.back().offset; }
    uint32_t receivers_end(size_t message) const {
      return message + 1 < messages.size() ? messages[message + 1].first
                                           : static_cast<uint32_t>(receivers.size());
    }
  };
  // Names an entry of a segment on the disk.
  struct finished_entry {
    uint64_t number = 0, queue = 0;
    uint32_t share = 0;
  };

  segment* segment_of(uint64_t number);
  static message* find(segment& g, uint64_t number);
  bool finish(segment& g, const finished_entry& e);
  void add_message(segment& g, uint64_t number, uint32_t bytes, uint32_t expires_s,
                   mqtt::message_ptr content);
  void add_receiver(segment& g, const receiver& r, core::shared_text ids);
  void append_waiting(segment& to, segment& from, const lives& l);
  bool read_contents(segment& g);
  void write_segment(segment& g, std::vector<change>& out);
  void remove(segment& g, std::vector<change>& out);
  void remove_pieces(segment& g);
  bool has_much_waste() const;
  void rewrite(const lives& l, std::vector<change>& out);

  const int64_t clock_ms_;
  const reader read_;
  const uint64_t waste_max_;
  std::deque<segment> on_disk_;        // by number
  segment next_{.number = ~0ull};      // what came since the last write()
  std::vector<finished_entry> named_;  // finished since the last write(), of segments on the disk
  std::vector<uint64_t> unused_;       // pieces that nobody needs any more
  uint64_t next_number_ = 0;
  uint64_t disk_bytes_ = 0, waiting_bytes_ = 0, disk_bytes_max_ = ~0ull;
  uint64_t taken_ = 0, written_ = 0, waiting_ = 0;
  // The segments that are being written anew: from and up to but without these numbers.
  uint64_t rewrite_from_ = 0, rewrite_to_ = 0;
};

template <class F>
void segments::for_each(const F& f) const {
  for (const segment& g : on_disk_) {
    auto ids = g.ids.begin();
    for (size_t i = 0; i < g.messages.size(); ++i)
      for (uint32_t at = g.messages[i].first; at < g.receivers_end(i); ++at) {
        const receiver& r = g.receivers[at];
        core::shared_text own_ids;
        if (ids != g.ids.end() && ids->first == at) own_ids = ids++->second;
        if (r.flags & waits)
          f(r.queue, r.share,
            {.number = g.number + g.messages[i].offset,
             .details = std::move(own_ids),
             .expires_s = g.messages[i].expires_s,
             .bytes = g.messages[i].bytes,
             .qos = r.flags & 3u,
             .retain = (r.flags & with_retain) != 0});
      }
  }
}

}  // namespace dunlin::store
