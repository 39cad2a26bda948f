// Puts published messages into the inboxes of stored sessions: match, then append, then `accepted`.
// A part of the coordinator.
//
// Everything else that has to commit in the order of a session's messages goes the same way. A
// message with many receivers is written in slices: other publishers pass it, its own do not.
#pragma once

#include <absl/container/flat_hash_map.h>

#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "broker/modes/postgresql/inbox/append_builder.hpp"
#include "broker/modes/postgresql/inbox/coordinator.hpp"
#include "broker/modes/postgresql/inbox/drops.hpp"
#include "broker/modes/postgresql/inbox/matcher.hpp"
#include "broker/modes/postgresql/inbox/paced_call.hpp"
#include "broker/modes/postgresql/inbox/progress_buffer.hpp"
#include "broker/modes/postgresql/inbox/rule_reports.hpp"

namespace dunlin::inbox {

class writer {
 public:
  explicit writer(coordinator& c) : co_(c), drops_(c) {}

  inbox::drops& drops() { return drops_; }

  void publish(publish_batch b, const caf::strong_actor_ptr& from);
  // Runs `done` when this and all earlier batches of the session have committed.
  void write(const session_actor& from, session_write w, std::function<void()> done);
  // `caught_up`: the client has acknowledged its whole inbox, so the write may be deferred.
  void report(const grant& of, const progress& done, bool caught_up);
  void report_urgent(const grant& of, const progress& done, std::function<void()> committed);
  void delete_mail(const std::vector<int64_t>& ids);

  // The messages with these receipts are not appended again.
  void add_publisher(const std::string& client_id, int64_t queue, const std::vector<receipt>& all);
  void remove_publisher(const std::string& client_id) { publishers_.erase(client_id); }

  void tick() { lazy_is_due_ = true; }
  void flush();

 private:
  // For one call; one job adds at most half of it.
  static constexpr size_t rows_max = 2000, bytes_max = 4 << 20, lookups_max = 4000;

  struct job {
    caf::strong_actor_ptr from = {};
    publish_batch batch = {};
    std::vector<subscribers_ptr> to = {};  // for each item
    size_t item = 0, subscriber = 0;       // where the next slice begins
    bool is_admitted = false;              // `item` was, in an earlier slice
    accepted response = {};
    session_write extra = {};
    std::function<void()> done = {};
    // False: it only awaits the earlier jobs.
    bool writes() const {
      return !batch.items.empty() || !extra.forget.empty() || !extra.own.empty();
    }
  };
  struct publisher {
    int64_t queue = 0;
    absl::flat_hash_map<uint16_t, key> inherited = {};  // receipt::through, from a former owner
  };
  struct slice_end {
    size_t rows = 0, bytes = 0;
    bool is_reached(const append_builder& b) const {
      return b.rows() >= rows || b.bytes() >= bytes;
    }
  };

  void add_unmatched(job j);
  bool may_match();
  void begin_match();
  void continue_match();
  bool add_job(job& j, append_builder& b);
  bool add_item(job& j, append_builder& b, const slice_end& end);
  void send_append();
  void appended(const append_request& request, const append_result& result);
  void throttle(std::vector<job>& jobs, const std::vector<int64_t>& crowded);
  void finish(std::vector<job> jobs);

  coordinator& co_;
  inbox::drops drops_;
  std::deque<job> unmatched_, matched_;
  std::vector<job> matching_;
  std::unique_ptr<matcher> matcher_;  // while a match is under way
  bool appending_ = false, lazy_is_due_ = false;
  size_t unmatched_messages_ = 0, unmatched_writes_ = 0;
  bool has_urgent_ = false;
  paced_call pace_{co_};
  absl::flat_hash_map<std::string, publisher, core::text_hash, core::text_equal> publishers_;
  progress_buffer progress_;
  rule_reports reports_{co_};
  std::vector<rule_reports::placement> placed_;  // in the append that is being built or sent
  std::vector<std::function<void()>> await_progress_;
  std::vector<int64_t> read_mail_;
};

}  // namespace dunlin::inbox
