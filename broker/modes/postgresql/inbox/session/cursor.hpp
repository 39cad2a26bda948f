// A session's place in its inbox: what has been fetched, sent and acknowledged. Pure.
//
// The position of a message is its sequence number in core::outgoing. So every node derives the
// same packet identifier, and nothing is written before a PUBLISH leaves. A clean session also
// numbers what the shards deliver, so for it the cursor remembers each sequence number.
//
// QoS 0 messages wait here until the inbox has been sent as far as it reached when they came.
//
//   cursor c(row.at, false);
//   if (const auto from = c.begin_fetch()) ...;  c.end_fetch(chunks, offset_ms);
//   c.send(to_client, policy, out, tally);
//   if (const auto r = c.report(to_client)) ...;  // when it has committed: c.committed(...)
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/core/outgoing.hpp"
#include "broker/core/ring.hpp"
#include "broker/modes/postgresql/inbox/session/retained_replay.hpp"
#include "broker/modes/postgresql/inbox/store/store.hpp"

namespace dunlin::inbox {

class cursor {
 public:
  static constexpr uint64_t unknown_position = ~uint64_t{0};
  // Beyond it, waiting QoS 0 messages pass the inbox.
  static constexpr size_t waiting_bytes_max = 1 << 20;

  cursor(const positions& at, bool sent_is_estimate, bool stored = true);
  // What the former owner's finished_ranges() has returned. These positions are not sent again.
  void set_finished(std::vector<position_range> ranges) { loaded_finished_ = std::move(ranges); }
  // How many messages the chunks had at the load. Removed ones leave gaps, which are no backlog.
  void set_stored_messages(uint64_t count) { loaded_messages_ = count; }
  // As in session_row.
  void set_inherited_end(uint64_t position) { inherited_end_ = position; }

  // -- from the database --
  // A chunk that was just appended. If there is room it is kept, which saves fetching it.
  void announce(const chunk& c, int64_t offset_ms);
  // The position to fetch from, if a fetch is needed and none is under way.
  std::optional<uint64_t> begin_fetch();
  void end_fetch(const std::vector<chunk>& found, int64_t offset_ms);
  // The copy of a chunk has overtaken one from another node. That one usually follows at once, so
  // it is not fetched before stop_awaiting_copies().
  bool awaits_copies() const { return fetched_ < next_ && fetched_ >= fetch_end_ && has_room(); }
  void stop_awaiting_copies() { fetch_end_ = next_; }
  // The database has removed unsent messages: forgets what has been fetched.
  void fetch_again();
  // The database has cut the inbox, and moved the rest so that it ends at `next`.
  void note_moved(uint64_t cut, uint64_t next);
  // It fetches while it holds less than so many pages (store.hpp).
  void set_pages(uint32_t pages) { pages_ = pages; }
  uint32_t pages() const { return pages_; }
  uint32_t message_bytes() const { return std::max(message_bytes_, 1u); }  // a recent average

  // -- to the client --
  // The message waits for the positions before `end`. `when` is the `since` of a retained copy, and
  // the arrival of any other message.
  void add_qos0(core::delivery d, uint64_t end, const retained_replay::moment& when);
  // next() takes the place of unknown_position.
  void resolve_unknown_positions();
  // The connection has ended. Returns how many messages were waiting.
  size_t drop_waiting();
  struct policy {
    uint64_t now_ms = 0;
    size_t out_bytes_max = 0;
    uint64_t backlog_max = ~0ull;  // beyond it the oldest messages are dropped
    bool sends_inbox = true;
    bool qos0_waits = true;  // it never does while the client's window is full
    bool is_slow = false;    // the client loses QoS 0 messages while its output is full
    retained_replay* replay = nullptr;
    std::vector<uint32_t>* unsendable = nullptr;  // gets the share of a message that is dropped
  };
  // Sends what the client's window allows.
  void send(core::outgoing& to_client, const policy& p, std::string& out, core::tally& t);
  // Calls f(share) for each message of a group that is in flight. core::outgoing does not know
  // their shares, because the database returns them, and not the session.
  template <class F>
  void for_each_share_in_flight(const core::outgoing& to_client, const F& f) const {
    for (size_t i = 0; i < shares_.size(); ++i)
      if (is_in_flight(shares_[i].sequence, to_client)) f(shares_[i].share);
  }
  // Of the messages in the inbox now, only those pass for which it returns true.
  void keep_only(std::function<bool(const mqtt::message&)> filter);
  bool is_filtering() const { return filter_ && position() < filter_end_; }
  // A PUBREL waits for the PUBRECs of all earlier messages, which clients must send in order.
  // A PUBREC has come. Its PUBREL follows from committed().
  void note_pubrec() { has_pubrec_ = true; }

  // -- to the database --
  struct report_due {
    progress done = {};
    bool urgent = false;  // something waits for committed()
  };
  std::optional<report_due> report(const core::outgoing& to_client);
  // A report that adds nothing to the last one.
  progress no_progress() const { return {reported_.acked, reported_.acked, reported_.released}; }
  // The client has sent all its PUBRECs, and their PUBRELs wait for the database.
  bool owes_pubrels() const { return reported_.released > committed_.released && !has_pubrec_; }
  // Returns the number of PUBRELs that it has appended.
  size_t committed(const progress& done, const core::outgoing& to_client, std::string& out);
  positions at_release(const core::outgoing& to_client);
  // What is finished between at_release().acked and .sent. There is at most one range for each open
  // exchange.
  std::vector<position_range> finished_ranges(const core::outgoing& to_client) const;
  // A clean session ends: removes its unacknowledged messages, which the database returns to their
  // groups or counts as dropped. Returns how many.
  size_t withdraw(core::outgoing& to_client);
  // Messages that a former connection may have received are still to be sent again.
  bool has_retransmissions() const { return position() < loaded_.sent; }
  bool sent_is_estimate() const { return sent_is_estimate_ && has_retransmissions(); }

  uint64_t position() const { return buffer_.empty() ? fetched_ : buffer_[0].position; }
  uint64_t unsent_messages() const { return messages_from(position(), 0); }
  uint64_t last_popped() const { return last_popped_; }  // a position
  uint64_t first_unsent() const { return std::max(position(), loaded_.sent); }
  uint64_t acked() const { return reported_.acked; }
  uint64_t next() const { return next_; }
  bool has_unfinished() const { return reported_.acked < next_; }
  bool has_waiting() const { return !waiting_.empty(); }
  bool has_waiting_copies() const { return waiting_copies_ > 0; }
  bool has_fetched() const { return !buffer_.empty(); }

 private:
  struct entry {
    uint64_t position = 0;
    core::delivery what = {};  // without a message: it was damaged
  };
  struct extent {  // of a chunk that is not freed yet
    uint64_t last = 0;
    uint32_t count = 0, bytes = 0;
  };
  struct waiting {
    uint64_t end = 0;
    core::delivery what = {};
    retained_replay::moment when = {};
  };
  struct taken {  // by a clean session
    uint64_t position = 0, sequence = 0;
  };
  struct sent_share {
    uint64_t sequence = 0;
    uint32_t share = 0;
  };
  static constexpr uint64_t packet_ids = 65'535;
  static constexpr size_t copies_bytes_max = 1 << 20;

  void add(const chunk& c, int64_t offset_ms);
  bool has_room() const;
  void unpack_copies();
  entry pop();
  uint64_t messages_from(uint64_t first, uint64_t popped) const;
  uint64_t core::tally::*why_dropped(const entry& e, const core::outgoing& to_client,
                                     const policy& p) const;
  void send_one(entry e, core::outgoing& to_client, const policy& p, std::string& out,
                core::tally& t);
  static bool is_in_flight(uint64_t sequence, const core::outgoing& to_client) {
    return sequence < to_client.end_sequence() &&
           to_client.stage_of(sequence) != core::outgoing::stage::done;
  }
  void offer(core::delivery&& d, core::outgoing& to_client, const policy& p, std::string& out,
             core::tally& t);
  void note_share(uint32_t share, const core::outgoing& to_client);
  bool align(core::outgoing& to_client) const;
  void send_to_clean(entry e, core::outgoing& to_client, const policy& p, std::string& out,
                     core::tally& t);
  void send_waiting(uint64_t through, core::outgoing& to_client, const policy& p, std::string& out,
                    core::tally& t);
  bool was_finished(uint64_t position) const;
  uint64_t released_mark(const core::outgoing& to_client);
  uint64_t finished(const core::outgoing& to_client) const;

  const positions loaded_;
  const bool sent_is_estimate_, stored_;
  bool fetch_is_void_ = false;  // it began before fetch_again()
  std::vector<position_range> loaded_finished_;
  std::optional<uint64_t> loaded_messages_;
  uint64_t popped_ = 0, last_popped_ = 0;
  uint64_t acked_in_first_chunk_ = 0;      // at the load
  uint64_t next_;                          // as far as this node knows
  uint64_t fetched_;                       // the end of buffer_
  uint64_t fetch_end_;                     // no copy is awaited before it
  uint64_t moved_end_ = 0;                 // copies before it are outdated
  std::optional<uint64_t> next_at_fetch_;  // while one is under way
  core::ring<entry> buffer_;
  size_t buffer_bytes_ = 0;
  uint32_t pages_ = 1, message_bytes_ = 0;
  // Announced chunks beyond buffer_, with their offset_ms, by first position. Without them, a
  // session that has fallen behind once would have to fetch every later chunk.
  std::map<uint64_t, std::pair<chunk, int64_t>> copies_;
  size_t copies_bytes_ = 0;
  core::ring<extent> extents_;
  core::ring<waiting> waiting_;
  uint32_t waiting_bytes_ = 0, waiting_copies_ = 0;
  core::ring<taken> taken_;  // from the first unacknowledged one on
  core::ring<sent_share> shares_;
  progress reported_;
  uint64_t urgent_acked_;  // the last one that was reported as urgent
  progress committed_;
  bool has_pubrec_ = false;
  std::function<bool(const mqtt::message&)> filter_;
  uint64_t filter_end_ = 0, inherited_end_ = 0;
};

}  // namespace dunlin::inbox
