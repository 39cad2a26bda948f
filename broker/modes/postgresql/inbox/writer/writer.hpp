// Puts published messages into the inboxes of stored sessions: match, then append, then `accepted`.
// A part of the coordinator.
//
// Everything else that has to commit in the order of a session's messages goes the same way.
//
// Publishers take turns, and each turn adds one slice to an append (writer_turns.cpp). Others pass
// a publisher that has many receivers or waits for one (back_pressure.hpp).
#pragma once

#include <absl/container/flat_hash_map.h>
#include <absl/container/node_hash_map.h>

#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "broker/modes/postgresql/inbox/coordinator.hpp"
#include "broker/modes/postgresql/inbox/paced_call.hpp"
#include "broker/modes/postgresql/inbox/writer/append_builder.hpp"
#include "broker/modes/postgresql/inbox/writer/back_pressure.hpp"
#include "broker/modes/postgresql/inbox/writer/drops.hpp"
#include "broker/modes/postgresql/inbox/writer/group_gates.hpp"
#include "broker/modes/postgresql/inbox/writer/matcher.hpp"
#include "broker/modes/postgresql/inbox/writer/progress_buffer.hpp"
#include "broker/modes/postgresql/inbox/writer/returning_publishers.hpp"
#include "broker/modes/postgresql/inbox/writer/rule_reports.hpp"
#include "broker/modes/postgresql/inbox/writer/turn_order.hpp"

namespace dunlin::inbox {

class writer {
 public:
  explicit writer(coordinator& c) : co_(c), drops_(c) {}

  inbox::drops& drops() { return drops_; }
  queue_limits limits() const;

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

  // Neither a CONNECT nor the session's own queue may wait for room in a queue.
  void note_leaving(const session_actor& who, const requests::note_leaving& r);
  void note_released(const session_actor& who);

  void tick() { lazy_is_due_ = true; }
  void flush();

 private:
  // For one call; one turn adds about half of it.
  static constexpr size_t rows_max = 2000, bytes_max = 4 << 20, lookups_max = 4000;
  static constexpr size_t fan_out_min = 16;  // receivers

  // How far one message has been written.
  struct placing {
    std::shared_ptr<const receivers> to = {};  // null: nobody
    key through{};                             // the receivers up to this one have it
    bool is_admitted = false, is_done = false;
  };
  struct job {
    caf::strong_actor_ptr from = {};
    publish_batch batch = {};
    std::vector<placing> items = {};  // as in `batch`
    size_t first_open = 0;            // of `items`
    accepted response = {};
    session_write extra = {};
    std::function<void()> done = {};
    uint64_t since_ms = 0;
    std::map<key, core::amount> unpaid = {};  // at lagging queues, if it was not admitted
    source_key sender() const { return {from.get(), batch.from.source}; }
    // False: it only awaits the earlier jobs.
    bool writes() const {
      return !batch.items.empty() || !extra.forget.empty() || !extra.own.empty();
    }
  };
  struct publisher {
    int64_t queue = 0;
    absl::flat_hash_map<uint16_t, key> inherited = {};  // receipt::through, from a former owner
  };
  // The matched jobs of one publisher. It is in turns_, or waits in pressure_.
  struct source {
    std::list<job> jobs = {};
    // While it waits or broadcasts, its later jobs collect here. They are then matched together,
    // and share their lists and rows.
    std::list<job> deferred = {};
    bool defers = false, is_broadcasting = false;
    // Of its next message: it has many receivers, and the queue of the first one (0: none).
    bool fans_out = false;
    int64_t first_queue = 0;
    key waits_for{};  // the last lagging queue in which it has lacked room
  };
  struct leaving_session {
    requests::note_leaving said = {};
    uint64_t ended_ms = 0;     // 0: it still has its connection
    bool retransmits = false;  // its client will, so its QoS 1 messages are not written
  };
  enum class passage : uint8_t { passes, waits, omitted };
  struct turn;

  queue_limits limits_within_room() const;
  void add_unmatched(job j);
  void count_unmatched(const job& j);
  bool may_match();
  bool may_read_later_pages() const;
  void begin_match();
  void send_match(match_request r);
  void matched(match_result r);

  // -- writer_turns.cpp --
  static void note_next_message(source& s);
  std::vector<job> take_turns(append_builder& b);  // returns the jobs that the append completes
  void take_turn(source& s, turn& t, std::vector<job>& complete);
  turn_result end_turn(source& s, const source_key& sender, const turn& t);
  bool add_items(job& j, turn& t);
  bool admit(job& j, const publish_item& item, size_t receiver_count);
  void add_item(job& j, size_t index, turn& t);
  passage may_add(const job& j, const publish_item& item, const subscriber& s, turn& t);
  void add_delivery(const job& j, const publish_item& item, const subscriber& s,
                    const core::delivery& d, turn& t);
  void add_session_write(const session_write& w, append_builder& b);

  // -- writer_pacing.cpp --
  leaving_session* find_leaving(const job& j);
  bool is_left_to_client(const job& j, const publish_item& item);
  passage ask_for_room(const job& j, const publish_item& item, const subscriber& to);
  void wait_for_room(source& s, const key& id);
  void charge(std::vector<job>& jobs);

  void send_append();
  void send_part(std::shared_ptr<const append_request> request, append_request second,
                 append_result earlier, std::vector<job> jobs);
  void announce(const append_request& request, const append_result& result);
  void wake_members(const std::vector<append_result::turn>& turns);
  void appended(const append_result& result, std::vector<job> jobs);
  void throttle(std::vector<job>& jobs, const std::vector<int64_t>& crowded);
  void finish(std::vector<job> jobs);

  coordinator& co_;
  inbox::drops drops_;
  std::list<job> unmatched_, matching_;
  matcher matcher_;
  absl::node_hash_map<source_key, source> sources_;
  turn_order<source> turns_;
  back_pressure pressure_{co_};
  group_gates group_gates_{co_, pressure_};
  absl::flat_hash_map<const void*, leaving_session> leaving_;
  bool is_matching_ = false, pages_are_next_ = false;
  bool appending_ = false, append_is_due_ = false, lazy_is_due_ = false;
  size_t unmatched_messages_ = 0, unmatched_writes_ = 0;
  bool has_urgent_ = false;
  paced_call pace_{co_};
  returning_publishers returning_;
  absl::flat_hash_map<std::string, publisher, core::text_hash, core::text_equal> publishers_;
  progress_buffer progress_;
  rule_reports reports_{co_, pressure_};
  std::vector<rule_reports::placement> placed_;  // in the append that is being built or sent
  std::vector<std::function<void()>> await_progress_;
  std::vector<int64_t> read_mail_;
  absl::flat_hash_map<key, key> last_members_;  // by group; see queue_change::last_member
};

}  // namespace dunlin::inbox
