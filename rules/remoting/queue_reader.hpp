// Reads one queue of one broker into a rule's window, and commits what the rule has acknowledged.
//
// A broker can lose its latest messages, and give their offsets to new ones. So after an
// interruption the reader pulls its last message again. If that is gone or has been replaced, the
// reader continues by the time at which it was stored.
//
//   auto reader = std::make_shared<queue_reader>(context, about, requests, 3);
//   reader->advance(now);  // in each turn
//   reader->retire();      // another node reads the queue from now on
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "rules/connector/ack_window.hpp"
#include "rules/remoting/client.hpp"
#include "rules/remoting/group_start.hpp"
#include "rules/remoting/messages.hpp"
#include "rules/remoting/requests.hpp"

namespace dunlin::rules::remoting {

// What the readers of one rule share.
struct reader_context {
  client& calls;
  ack_window& window;
  std::function<void(const std::string&)> warn;
  int32_t next_stream = 0;
  bool with_retries = false;  // see retries.hpp
};

class queue_reader : public std::enable_shared_from_this<queue_reader> {
 public:
  // `last`: what the rule has stored of the queue.
  queue_reader(reader_context& context, call_subject about, group_requests ask, int32_t queue,
               commit_mark last = {});

  void advance(client::clock::time_point now);
  // When the first message that waits for room in the window was stored; nothing if none waits.
  std::optional<int64_t> waiting_since() const {
    return pulled_.empty() ? std::nullopt : std::optional(pulled_.front().stored_ms);
  }
  void feed();                                        // the window, as far as it has room
  int32_t stream() const { return streams_.back(); }  // in the window
  // The window has confirmed this offset of stream(). Returns its message's time, if it has one.
  std::optional<int64_t> confirm(int64_t offset);
  // The last message before a position that the reader has moved to, once.
  std::optional<commit_mark> take_passed() { return std::exchange(passed_, std::nullopt); }
  // An operator has moved the offset. Takes its messages out of the window.
  void reset(int64_t offset);
  // Commits, and takes its messages out of the window.
  void retire();

  // The messages that are not in the window yet, and about when the first was stored; 0: unknown.
  int64_t unread() const { return fed_ >= 0 && end_ > fed_ ? end_ - fed_ : 0; }
  int64_t unread_since_ms() const { return waiting_since().value_or(behind_ ? last_.time_ms : 0); }

  const queue_result& error() const {
    return pull_error_.what != outcome::ok ? pull_error_ : commit_error_;
  }

 private:
  using handler = void (queue_reader::*)(const frame&);
  void fetch(frame request, handler handle, std::chrono::milliseconds held = {});
  client::on_response begin_fetch(handler handle);
  void on_offset(const frame& response);
  void on_pulled(const frame& response);
  void on_moved(const frame& response, int64_t proposed);
  void on_messages(std::vector<pulled_message> messages, int64_t next);
  void on_located(const frame& response);
  void lose_position(const char* why);
  void probe(client::clock::time_point now);
  bool follows_reset(const frame& response);
  void warn(const std::string& text) const;
  void jump(int64_t offset);
  void commit(client::clock::time_point now);

  reader_context& context_;
  const call_subject about_;
  const group_requests ask_;
  const int32_t queue_;
  std::vector<int32_t> streams_;  // a new one after each jump, so that older offsets do not count
  std::deque<pulled_message> pulled_;                   // that the window has no room for yet
  std::deque<std::pair<int64_t, int64_t>> times_;       // offset and time of those in the window
  int64_t next_ = -1;                                   // to pull; -1: not known yet
  int64_t fed_ = -1, confirmed_ = -1, committed_ = -1;  // each is the offset behind a message
  int64_t end_ = 0;                                     // of the queue
  commit_mark last_;                                    // the last message that was pulled
  std::optional<commit_mark> passed_;
  commit_mark resume_after_;  // it skips the messages up to this one, below resume_end_
  int64_t resume_end_ = 0;
  bool verify_ = false;  // the next pull begins with the last message
  bool lost_ = false;    // next_ is not valid any more
  bool behind_ = false;  // the last pull did not reach the end
  // Set after a lost connection too, since another node may have read the queue meanwhile.
  bool needs_offset_ = true;
  bool fetching_ = false, committing_ = false, probing_ = false, retired_ = false;
  client::clock::time_point fetch_at_, fetched_at_, committed_at_, probe_at_, probe_until_;
  queue_result pull_error_, commit_error_;
};

}  // namespace dunlin::rules::remoting
