// The interface of a message queue, which backends send to and receive from.
//
// Implemented by rules/rocketmq (RocketMQ 5), rules/queue/embedded_queue.hpp (inside the node),
// rules/webhook, rules/kafka, broker/bridge, and a fake in tests. Used by the rules and the HTTP
// API.
//
//   queue->send("reports", {{.body = "x"}}, [](queue_result r) { std::cout << r.error; });
//
// All functions are thread-safe and return at once. `done` runs exactly once, on a thread of the
// queue's own, and must not block. An actor's `done` sends the actor a message.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace dunlin::rules {

using property = std::pair<std::string, std::string>;

struct queue_message {
  std::string body;
  std::string tag;  // empty: none
  std::vector<std::string> keys;
  std::vector<property> properties;  // user properties, in order
  std::string message_group;  // FIFO topics: messages of one group keep their order; empty: none
  std::string message_id;     // set by the sender; the receiver sees the same
  int64_t born_ms = 0;        // since the epoch

  // Set on received messages only.
  std::string receipt;     // names this delivery to ack and nack
  uint32_t attempt = 0;    // 1 the first time
  std::string unreadable;  // why the body is not the one that was sent; empty: it is
  bool retained = false;   // the inbound rule publishes it with the retain flag
  bool is_letter = false;  // a dead letter that is being retried, and is still in the list
  // When it first became available in the queue, which for a delayed message is when it was due.
  // 0: the backend tells only born_ms.
  int64_t available_ms = 0;
};

// The result of a call, by what the caller should do.
enum class outcome {
  ok,
  // The queue is away, busy or slow: try again. The call may have succeeded without an answer.
  retry,
  // A topic or group is missing, or the credentials are wrong: inform the operator and try again
  // slowly.
  misconfigured,
  // The queue will never take this message: it is a dead letter.
  refused,
};

// One message of a batch that the backend will never take.
struct rejection {
  size_t index = 0;  // in the batch
  int code = 0;
  std::string reason = {};
};

struct queue_result {
  outcome what = outcome::ok;
  int code = 0;       // the server's status code; 0: none
  std::string error;  // for the operator: what happened and, where known, what to do
  // ack() and nack(), with outcome::refused: receipts that name no delivery any more. The others
  // are done. Empty where the queue does not tell which.
  std::vector<std::string> refused = {};
  // send(): the broker has not flushed or replicated the messages, so a failover can lose them.
  // Consumers can see them, and each retry adds a copy. The outcome is retry, or ok if the
  // connector accepts that risk; `error` is set either way.
  bool unreplicated = false;
  // nack(): the receipt that names the delivery from now on; empty: the former one still does.
  std::string receipt = {};
  // With outcome::retry: the server asks for no request before this time has passed.
  std::chrono::milliseconds retry_after{0};
  // send(): the messages that become dead letters, each once, and those that have expired before
  // they were sent, by their index. With outcome::ok the backend has the others.
  std::vector<rejection> rejected = {};
  std::vector<size_t> expired = {};
  // send(), with outcome::retry or misconfigured: the messages that the backend has nevertheless.
  // The rule repeats only those that are in none of the three lists.
  std::vector<size_t> delivered = {};
  // send(), with outcome::retry: a smaller batch might have been answered in time.
  bool timed_out = false;
  // send(), with outcome::retry: a message of the batch may be the cause, as with HTTP 500.
  bool suspect = false;
  // With `suspect`: how many requests of all rules the endpoint had accepted when this one was
  // sent, and when it failed.
  uint64_t accepted_at_start = 0, accepted_at_end = 0;
  // With any outcome: something that the operator should know, such as skipped messages. The rule
  // logs it, and shows it as its last error.
  std::string warning = {};
  // nack(): RocketMQ will not deliver the message again, and moves it to "%DLQ%GROUP" instead.
  bool was_last_attempt = false;
  // With `unreplicated`: the backend gives requests to so many queues of several brokers in turn,
  // so a few more attempts may reach another broker. 0: they would not.
  uint32_t queues_in_turn = 0;
};

// Whether an error of OpenSSL says that the server has rejected the client's certificate, or
// misses one. With TLS 1.3 that error comes only after the handshake.
inline bool is_certificate_alert(std::string_view error) {
  for (const std::string_view alert :
       {"alert certificate", "alert bad certificate", "alert unknown ca",
        "alert unsupported certificate", "alert handshake failure", "alert decrypt error"})
    if (error.find(alert) != std::string_view::npos) return true;
  return false;
}

// The last message that a consumer has committed in one partition or queue.
struct commit_mark {
  int64_t time_ms = 0;    // its timestamp at the backend; before the first one, the time of start
  int64_t position = -1;  // its offset; -1: there was none yet
  bool operator==(const commit_mark&) const = default;
};
using commit_marks = std::map<std::string, commit_mark>;  // by the consumer's name of a partition

// Keeps the commit marks of one rule, topic and group beside the rule's spool. If the backend has
// lost the group's offsets, the consumer resumes at these times, and warns. Thread-safe.
class commit_log {
 public:
  virtual ~commit_log() = default;
  // Blocks for up to some seconds. Empty: the rule has never run. Nothing: try again later.
  virtual std::optional<commit_marks> load() = 0;
  // Replaces the marks of these partitions. Returns at once; call it about once a second.
  virtual void save(commit_marks changed) = 0;
  // When the rule was created; 0: unknown. It blocks and fails as load() does.
  virtual std::optional<int64_t> created_ms() { return 0; }
};

// The earlier of two times, where 0 stands for none.
inline int64_t earlier_ms(int64_t a, int64_t b) { return a <= 0 || (b > 0 && b < a) ? b : a; }

// What waits for a rule in its backend. The queue updates it, also while the rule makes no calls.
struct backlog_gauge {
  static constexpr int64_t unknown = -1;
  std::atomic<uint64_t> messages{0};        // that the rule has not acknowledged
  std::atomic<int64_t> oldest_ms{unknown};  // when the oldest of them became available; 0: none
  std::atomic<int64_t> lost_ms{0};          // since when a part of the topic cannot be read
  int64_t begun_ms = 0;                     // the queue's own: its first call with this gauge
};

struct received {
  queue_result result;
  std::vector<queue_message> messages;
  // Not 0: the topic is in several places that must be asked at the same time. The caller should
  // run this many calls from now on.
  size_t calls = 0;
  bool standby = false;  // other nodes have all partitions, or run the bridge
};

struct receive_request {
  std::string topic;
  std::string group;
  size_t messages_max = 32;
  std::chrono::milliseconds wait{20000};  // for the first message, when there is none
  // A message that is not acknowledged within this time is delivered again.
  std::chrono::milliseconds invisible{60000};
  // How many calls the caller runs at the same time for this topic and group. If the queue needs
  // more, it answers at once with received::calls. 0: the caller does not want to know.
  size_t calls = 0;
  // After so many deliveries the queue puts a message into the queue "%DLQ%GROUP" instead. 0: as
  // the queue is configured.
  uint32_t attempts_max = 0;
  std::shared_ptr<commit_log> commits = {};   // null: the caller is no rule
  bool letters_only = false;                  // see message_queue::returns_letters()
  std::shared_ptr<backlog_gauge> gauge = {};  // null: the caller is no rule
  // While it exists and returns true, RocketMQ's gRPC client renews `invisible` for the messages
  // of this call until ack() or nack(). Their first receipts stay valid for the caller.
  // The function runs on the queue's thread.
  std::weak_ptr<const std::function<bool()>> renews = {};
  // The embedded queue calls it, on its thread, for each message that it moves to "%DLQ%GROUP".
  void (*on_dead_letter)(const std::string& topic, const queue_message& m) = nullptr;
};

class message_queue {
 public:
  virtual ~message_queue() = default;

  // What the backend needs so that messages keep their order.
  enum class ordering : uint8_t {
    message_groups,  // with order: device, each message goes alone and has a message group
    lanes,           // with order: device, a client's messages are in one open batch at most
    total,           // one open batch, whatever the rule says
  };
  // Of one send().
  struct send_limits {
    size_t messages_max = 1;
    size_t bytes_max = 4 << 20;       // bodies and properties together
    size_t body_bytes_max = 4 << 20;  // of one message
    // Whether messages of one batch may differ in tag, keys and properties. RocketMQ up to 5.3.3
    // gives all of them those of the first one.
    bool mixed_properties = false;
    bool empty_bodies = false;  // RocketMQ takes none
    bool records = false;       // each body is a whole message in the format of rules/record.hpp
    ordering order = ordering::message_groups;
    // After so many refused messages without an accepted one, the rule reports `misconfigured`.
    // 0: never.
    uint32_t refusals_max = 0;
    bool user_names = false;  // the backend gets the user name of each publisher
  };
  virtual send_limits limits() const = 0;
  // Of a bridge to another MQTT broker: its client ID there. Otherwise empty.
  virtual std::string bridge() const { return {}; }

  // Whether send() hands a dead letter of an inbound rule to receive() instead of the backend.
  virtual bool returns_letters() const { return false; }
  // Whether a new consumer group starts at commit_log::created_ms().
  virtual bool starts_at_creation() const { return false; }

  // With outcome::ok all messages are stored; otherwise send all of them again. The batch must keep
  // the limits, and a message with a message_group must be alone.
  virtual void send(const std::string& topic, std::vector<queue_message> batch,
                    std::function<void(queue_result)> done) = 0;
  virtual void receive(const receive_request& what, std::function<void(received)> done) = 0;
  // As receive(). The function that it returns ends the wait, where the queue can: `done` then gets
  // no message. The function must not outlive the queue.
  virtual std::function<void()> poll(const receive_request& what,
                                     std::function<void(received)> done) {
    receive(what, std::move(done));
    return [] {};
  }
  // Acknowledges deliveries of one topic and group by their receipts.
  virtual void ack(const std::string& topic, const std::string& group,
                   std::vector<queue_message> messages, std::function<void(queue_result)> done) = 0;
  // Gives one message back. The queue delivers it again after `delay`, unless it is acknowledged
  // before then. So this also extends the time for which a consumer may hold it.
  virtual void nack(const std::string& topic, const std::string& group, queue_message message,
                    std::chrono::milliseconds delay, std::function<void(queue_result)> done) = 0;
  // As nack() without a delay. Where possible, the delivery does not count as an attempt.
  virtual void requeue(const std::string& topic, const std::string& group, queue_message message,
                       std::function<void(queue_result)> done) {
    nack(topic, group, std::move(message), {}, std::move(done));
  }
  // The caller stops receiving, until its next receive(). A queue that holds partitions or a
  // connection for it gives them up once the open deliveries are acknowledged or given back.
  virtual void release() {}
  // Must be called once, at the end. Calls without an answer get outcome::retry.
  virtual void close() = 0;
};

}  // namespace dunlin::rules
