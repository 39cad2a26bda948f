// The messages on their way to a session's client.
//
// A part of the session, online or not. Which message is sent when is decided by core::outgoing;
// this class joins it to the connection and to the shards. queue_watch.hpp has the effect of a slow
// client on its publishers, and shared_return.hpp what goes to other members of a group.
#pragma once

#include <memory>
#include <string_view>
#include <vector>

#include "broker/core/client_pace.hpp"
#include "broker/operate/lag.hpp"
#include "broker/routing/actors.hpp"
#include "broker/session/storage/session_storage.hpp"

namespace dunlin {

class client_host;
class gate_listing;
class queue_watch;

class deliveries {
 public:
  explicit deliveries(client_host& s);
  ~deliveries();

  // A client has connected: its messages in flight are sent again, then those that wait.
  void connect(const connect_request& r);
  void disconnect();
  // The session ends here, or begins anew.
  void end();

  // `ended`: the session has, and only other members of its shared subscriptions want them.
  void receive(deliver& d, bool ended);
  // The same for messages that do not wait for room: the limits of the queue apply.
  void enqueue(deliver& d, bool ended) {
    d.reports.empty() ? take(d, ended) : take_reported(d, ended);
  }
  // Sends what waits and has room.
  void pump();
  // The client's acknowledgements of one read made room.
  void acknowledged(core::tally& t);
  // Adds to the counters what has become of messages, and tells the store.
  void count(core::tally& t);

  // -- back-pressure --
  // Null: the output has not been full, nor the queue a quarter full.
  queue_watch* watch() const { return watch_.get(); }
  // Null: the queue has none.
  gate_listing* gate() const;
  // The part of the queue that its capacity does not count.
  core::amount base() const;
  void begin_base();  // for a long queue that has not grown under back-pressure
  // To be called when the output or the queue has changed.
  void update_flow();
  void note_holding();                 // its publishers begin to wait
  void note_response(bool was_paced);  // as in core::client_pace
  // The client publishes to this topic at QoS 1 or 2, and has subscriptions.
  void note_published(std::string_view topic);
  // Fills in what does not depend on where the queue is.
  core::client_pace::sample complete(core::client_pace::sample s) const;
  // At startup, for a session with receiver_status::sets_rate: it has its gate again.
  void resume_pacing();
  // The offline session no longer keeps its gate, nor the messages in front of its queue.
  void end_offline_pacing();

  // -- retained messages for new subscriptions --
  // The node ended while some were on their way to the client.
  void note_lost_retained();
  bool awaits_retained() const { return pages_due_ != nullptr; }
  // Whether that was so. The caller asks the shards for them again.
  bool take_lost_retained();
  void forget_retained() { pages_due_.reset(); }

  // -- for operators --
  // Looks at a client that did not acknowledge anything for a keep-alive time.
  void look_at_silent_client();
  void describe(operate::session_facts& f) const;

 private:
  struct page_due {
    uint32_t shard;
    uint64_t page;  // 0: see note_lost_retained()
  };

  void take(deliver& d, bool ended);
  // The same if it has messages of inbound rules or of the API.
  void take_reported(deliver& d, bool ended);
  void note_page(const deliver& d);
  void ask_retained();

  queue_watch& use_watch();
  bool must_wait(const deliver& d) const;
  void update_status();
  void release_publishers();
  bool pauses_rules() const;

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
