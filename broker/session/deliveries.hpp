// The messages on their way to a session's client, and the effect that a slow client has on its
// publishers.
//
// A part of the session, online or not. Which message is sent when is decided by core::outgoing;
// this class joins it to the connection and to the shards.
//
// While a client's output is full, its publishers wait for their acknowledgements. While its queue
// is half full, it has a gate (routing/admission/admission.hpp). What does not fit waits in front
// of the queue. So a client that keeps up loses nothing, however many publishers it has.
// core/flow_state.hpp has the states, and publisher_flow.cpp the logic. All this applies to what a
// stored queue has above its base (core/queue_room.hpp).
//
// A client keeps up if it takes limits.output_low_bytes in every limits.slow_grace_ms. With a long
// queue, core::client_pace is enough, and it alone decides for a client that limits.back_pressure
// excludes. Any other client is slow: nobody waits for it, and the loss is its own.
#pragma once

#include <memory>
#include <string_view>
#include <vector>

#include "broker/core/client_pace.hpp"
#include "broker/core/flow_state.hpp"
#include "broker/operate/lag.hpp"
#include "broker/routing/actors.hpp"
#include "broker/session/storage/session_storage.hpp"

namespace dunlin {

class client_host;
class gate_listing;

class deliveries {
 public:
  explicit deliveries(client_host& s);
  ~deliveries();

  // A client has connected: its messages in flight are sent again, then those that wait.
  void connect(const connect_request& r);
  void disconnect();

  // `ended`: the session has, and only other members of its shared subscriptions want them.
  void receive(deliver& d, bool ended);
  // Sends what waits and has room.
  void pump();
  // The client's acknowledgements of one read made room.
  void acknowledged(core::tally& t);
  // How much may wait for the client to read it. It is less when the node is short of memory.
  size_t output_max() const;
  // To be called when the output or the queue has changed.
  void update_flow();
  // How many messages of a long queue the client will soon need; 0: not known.
  size_t read_ahead() const;
  void note_response(bool was_paced);  // as in core::client_pace
  // The client publishes to this topic at QoS 1 or 2, and has subscriptions.
  void note_published(std::string_view topic);
  // So many PUBLISH and PUBREL packets in the output wait for the node's disk.
  void note_held_packets(size_t count);
  // Fills in what does not depend on where the queue is.
  core::client_pace::sample complete(core::client_pace::sample s) const;
  // The part of the queue that its capacity does not count.
  core::amount base() const;
  // Null: the queue has none.
  gate_listing* gate() const;
  // At startup, for a session with receiver_status::sets_rate: it has its gate again.
  void resume_pacing();
  // The offline session no longer keeps its gate, nor the messages in front of its queue.
  void end_offline_pacing();
  // Adds to the counters what has become of messages, and tells the store.
  void count(core::tally& t);

  // The node ended while retained messages were on their way to the client.
  void note_lost_retained();
  bool awaits_retained() const { return pages_due_ != nullptr; }
  // Whether that was so. The caller asks the shards for them again.
  bool take_lost_retained();

  // -- shared subscriptions: what this client will not get goes to other members --
  // The session ends: `shared` are the subscriptions that it had.
  void return_all(const std::vector<core::filter_parts>& shared);
  // The messages that were never sent, of one shared subscription (core::share_of) or of all (0).
  void return_unsent(uint32_t share);
  // The same at a shard's request. The client may have unsubscribed since the shard sent them.
  void return_unsent(const dunlin::return_unsent& request);
  // The unsent messages that the queue of a group (core::share_of) has lent.
  void return_loans(uint32_t share);
  // Takes a group's unsent messages if at least `paged_min` of them are paged out; else null.
  std::shared_ptr<backlog_part> take_backlog(const core::filter_parts& of, size_t paged_min = 1);
  // Of those that it has left (past_subscriptions.hpp).
  void forget_finished_groups();

  // -- for operators --
  // Looks at a client that did not acknowledge anything for a keep-alive time.
  void look_at_silent_client();
  void describe(operate::session_facts& f) const;
  // The session ends here, or begins anew.
  void end();

 private:
  struct page_due {
    uint32_t shard;
    uint64_t page;  // 0: see note_lost_retained()
  };
  struct queue_watch;
  struct pacing;
  using amount = session_storage::amount;

  amount backlog() const;
  void take(deliver& d, bool ended);
  // The same if it has messages of inbound rules (rule_deliveries.cpp).
  void take_reported(deliver& d, bool ended);
  void take_dropping_oldest(std::vector<core::delivery>& items, const core::outgoing::limits& l,
                            core::tally& t);
  void note_page(const deliver& d);
  void ask_retained();

  // -- publisher_flow.cpp --
  bool has_local_queue() const;
  amount queued() const;
  amount growth() const { return queued() - base(); }
  amount capacity() const;
  void begin_base();
  void update_base();
  queue_watch& watch();
  bool has_waiting() const;
  bool keeps_up() const;
  bool may_set_pace() const;
  uint64_t acknowledged_so_far() const;
  bool must_wait(const deliver& d) const;
  void set_aside(deliver& d);
  void admit_waiting();
  void take_waiting_shared(uint32_t share, std::vector<core::delivery>& to);
  void update_status();
  void update_congestion(size_t unsent, amount now);
  void enter(core::flow_state next);
  void measure_pace(amount now);
  void begin_grace_period();
  void end_grace_period();
  void mark_slow();
  void release_publishers();
  bool keeps_waiting_offline() const;

  // -- queue_reports.cpp --
  amount length() const;  // with the messages in front of the queue
  bool is_flooded() const;
  void begin_gate();
  void report_to_gate();
  void report_interests();
  bool may_pace_offline() const;
  void store_sets_rate(bool sets_rate);
  void on_pacing_timer();

  bool pauses_rules() const;
  void resume_rules_if_drained();
  std::vector<core::delivery> take_unsent(uint32_t share);
  void dispatch_again(std::vector<core::delivery> messages,
                      const std::vector<core::filter_parts>& shared);
  void return_past(std::vector<core::delivery>& items);
  void return_late(std::vector<core::delivery>& items);
  void note_lost(const core::tally& t);
  void update_lag(size_t unsent, size_t queued);
  static operate::slow_subscriber describe_lag(const void* owner, uint64_t now_ms);

  client_host& session_;
  // Of retained messages, to be asked for. A stored session keeps the list, and a mark on the disk,
  // until its client has acknowledged those that came.
  std::unique_ptr<std::vector<page_due>> pages_due_;
  std::unique_ptr<queue_watch> watch_;
  // Since the client first fell behind, or lost a message.
  std::unique_ptr<operate::lag> lag_;
};

}  // namespace dunlin
