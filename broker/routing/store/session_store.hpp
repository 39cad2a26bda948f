// The store of a node's sessions: what outlives the process, on the node's own disk.
//
// A session whose client asked for an expiry above 0 has a queue in the store. Shards and
// registries write the messages for it (routing/store_target.hpp), and the session writes the rest:
// its head, its subscriptions, and which messages are finished.
//
//   disk->write({.add = {{queue, delivery}}}, [](bool stored) { ... });  // PUBACK may leave
//   disk->write({.queue = queue, .finished = {{msg, share}}});           // PUBACK has come
//
// What is finished before its write begins is never written.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "broker/core/delivery.hpp"
#include "broker/core/long_queue.hpp"
#include "broker/core/session_state.hpp"

namespace dunlin::store {

// One message for one stored session.
struct entry {
  uint64_t queue = 0;
  core::delivery what;
  // No publisher waits who could hear of a refusal, so the store takes it whatever its disk says.
  bool owed = false;
};

// A key of the database and its new value.
enum class family : uint8_t { meta, sessions, segments };
struct change {
  family in = family::meta;
  std::string key;
  std::string value = {};
  bool removes = false;
};

// A step in the QoS 2 exchanges of a stored session.
struct exchange_step {
  enum class kind : uint8_t {
    received,   // a message from the client; `index` is its packet identifier
    released,   // that identifier is free
    sent,       // a message to the client; `index` is its sequence number
    completed,  // no message below the sequence number `index` is in flight
    forgotten,  // the client is told that it has no session
  };
  kind what = kind::received;
  uint8_t qos = 0;     // sent; 0: it is acknowledged already
  uint32_t share = 0;  // sent
  uint64_t queue = 0, index = 0;
  uint64_t digest = 0;         // received: digest_of() the message
  mqtt::message_ptr msg = {};  // sent; null: the store does not have it
};
inline uint64_t digest_of(std::string_view topic, std::string_view payload) {
  return stable_hash(topic) * 31 + stable_hash(payload);
}

// By default, a request is synced if it has changes or unfinished messages.
enum class sync_need : uint8_t { by_content, always, not_for_changes };

// Of one queue (broker/modes/disk/store/pages.hpp). The store does this in steps, after its answer.
struct page_request {
  using lists = std::vector<std::vector<core::long_queue::stored>>;
  using listed_pages = std::function<void(lists)>;

  std::vector<core::long_queue::page_part> appends = {};
  uint64_t closes = 0;  // an open page, of which nothing was sent
  std::vector<uint64_t> opens = {};
  bool only_looks = false;  // they stay closed
  listed_pages done = {};   // gets their entries on a thread of the store, unless that ends before
  // Messages and pages of a queue that ends. Some of them may be back after a crash before its end.
  std::vector<core::long_queue::name> discards = {};
};

struct request {
  // In the order in which the messages were published. All entries of a message are in one request,
  // and no message object is in two requests.
  std::vector<entry> add = {};
  uint64_t queue = 0;  // of `finished` and `pages`
  std::vector<core::finished> finished = {};
  std::vector<change> changes = {};  // of heads and subscriptions: records.hpp makes them
  bool may_wait = false;             // for store.batch_interval_ms
  sync_need sync = sync_need::by_content;
  std::vector<exchange_step> steps = {};
  std::shared_ptr<page_request> pages = {};

  // Takes out the entries that may be refused, and returns how many.
  size_t refuse() {
    std::erase_if(steps, [](const auto& s) { return s.what == exchange_step::kind::received; });
    return std::erase_if(add, [](const entry& e) { return !e.owed; });
  }
};

struct head {
  std::string client_id, user_name;
  uint32_t expiry_s = 0;
  uint32_t epoch = 0;              // of the last CONNECT
  int64_t offline_since_ms = 0;    // wall clock; 0: the client was connected
  uint64_t sequence_reserved = 0;  // messages below may have been sent, each with its identifier
  bool will_waits = false;         // the connection was lost, and its will is not published yet
  bool out_of_step = false;        // the next CONNACK has Session Present 0
  bool sets_rate = false;          // publishers wait at its gate, which the next start restores
  bool purges_p2p = false;         // see core::connect_history
};
struct checkpoint;
struct stored_session {
  uint64_t queue = 0;
  store::head head;
  std::vector<std::pair<std::string, core::subscription>> subscriptions;
  // In the order in which they were published. Only some of shared subscriptions are read:
  // see start_options::reads_shared.
  std::vector<core::delivery> messages;
  std::span<core::long_queue::stored> waiting;  // the others, in kept_messages::waiting
  bool awaits_retained = false;                 // retained messages were on their way to its client
  bool stopped_in_order = false;                // so `exchanges` says what was in flight
  std::shared_ptr<checkpoint> exchanges;        // null: nothing
};

class session_store {
 public:
  // Called once, on a thread of the store. false: the disk fails, and the messages are refused.
  // Changes, finished and owed messages are kept until it works again, and so are the messages of
  // the write that has failed, because it may be on the disk already.
  using answer = std::function<void(bool stored)>;

  // For operators, from any thread.
  struct numbers {
    std::atomic<uint64_t> taken{0};      // messages, each for one session
    std::atomic<uint64_t> written{0};    // of them; the others were finished before
    std::atomic<uint64_t> waiting{0};    // not finished
    std::atomic<uint64_t> paged{0};      // of them
    std::atomic<uint64_t> indexed{0};    // of them: memory has an entry for each
    std::atomic<uint64_t> unindexed{0};  // the others
    std::atomic<uint64_t> sessions{0};
    std::atomic<uint64_t> waiting_bytes{0};
    std::atomic<uint64_t> disk_bytes{0};  // also of finished messages, until they are removed
    std::atomic<uint64_t> refused{0};     // messages, each for one session
    std::atomic<uint64_t> requests{0};    // that wait for the store's thread
    std::atomic<bool> refuses{false};     // the disk is full or fails
  };

  virtual ~session_store() = default;

  // Every session that was stored when the process began. Call it once, before anything else.
  virtual std::vector<stored_session> load() = 0;
  // What the store's clock shows, in milliseconds, when the broker's clock shows 0. It begins as
  // the wall clock, but does not follow a correction of it, and never goes back.
  virtual int64_t clock_ms() const = 0;
  // From any thread. Never the same again, also after a restart.
  virtual uint64_t new_queue() = 0;
  // From any thread. Requests are written in the order of the calls, each as a whole. One that only
  // has finished messages may wait for the next one, and is not synced even if it is answered.
  virtual void write(request r, answer done = {}) = 0;

  const numbers& count() const { return count_; }
  // Whether QoS 2 exchanges survive a crash. Otherwise requests have no `steps`.
  bool keeps_exchanges() const { return keeps_exchanges_; }

 protected:
  numbers count_;
  bool keeps_exchanges_ = false;
};

}  // namespace dunlin::store
