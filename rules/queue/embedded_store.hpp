// The topics and consumer groups of the embedded queue, in memory and in their database. Used by
// the one thread of the embedded queue, and by tests, which have a clock of their own.
//
// Changes are in force in memory at once. commit() writes them to the disk.
#pragma once

#include <absl/status/status.h>
#include <absl/status/statusor.h>

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "proto/config.pb.h"
#include "rules/queue/message_queue.hpp"
#include "rules/queue/receipts.hpp"
#include "rules/queue/topic_status.hpp"
#include "storage/database.hpp"

namespace dunlin::rules {

class embedded_store {
 public:
  using time_point = std::chrono::steady_clock::time_point;

  embedded_store(std::string path, proto::EmbeddedQueue limits, proto::Store sync, time_point now);
  absl::Status open();

  // All of the batch or nothing. When the topic is full, the error says who is behind.
  absl::Status append(const std::string& topic, const std::vector<queue_message>& batch,
                      time_point now);
  // First the messages that were not acknowledged in time, then new ones.
  std::vector<queue_message> take(const receive_request& what, time_point now);
  // Both return false when the receipt is not of this topic and group, or when the message was
  // delivered again since. Receipts from before a restart are good until then.
  bool ack(const std::string& topic, const std::string& group, const std::string& receipt,
           time_point now);
  bool nack(const std::string& topic, const std::string& group, const std::string& receipt,
            time_point visible, bool counts = true);
  // When the next message is to be delivered again; max(): all are acknowledged.
  time_point next_visible(const std::string& topic, const std::string& group) const;

  // Removes messages that are too old, unless a group keeps them. Groups that nobody uses no longer
  // hold back a full topic. Those that keep nothing are forgotten when the messages are gone that
  // they have acknowledged.
  void clean_up(time_point now);
  bool remove_group(const std::string& topic, const std::string& group);
  // As embedded_queue::purge(). Nothing: there is no such topic.
  std::optional<uint64_t> purge(const std::string& topic, bool remove);
  std::vector<topic_status> describe(time_point now) const;
  // The number of messages that the group has not acknowledged, and the age of the oldest in ms.
  std::pair<uint64_t, int64_t> backlog_of(const std::string& topic, const std::string& group,
                                          time_point now) const;
  // As embedded_queue::peek(). It sees committed messages only.
  absl::StatusOr<std::vector<queue_message>> peek(const std::string& topic, uint64_t offset,
                                                  size_t max);

  // Writes the changes since the last commit. When that fails they stay for the next commit; append
  // nothing more until one succeeds.
  absl::Status commit(bool durable);
  time_point sync_when_due() { return db_.sync_when_due(); }
  bool has_changes() const { return batch_.Count() > 0; }
  bool faulty() const { return !db_.fault().ok(); }

 private:
  struct delivery {
    time_point visible;
    uint32_t attempt = 0;  // names the delivery in its receipt
    uint32_t counted = 0;  // the attempts that count toward attempts_max
    // Of the call that took it. While that says so, the message stays invisible.
    decltype(receive_request::renews) renews = {};
  };
  struct group_state {
    uint64_t low = 0;                  // the first message that is not acknowledged
    uint64_t cursor = 0;               // the first message that was never delivered
    std::map<uint64_t, delivery> out;  // not acknowledged
    std::set<std::pair<time_point, uint64_t>> by_time;  // of `out`
    std::set<uint64_t> acked;                           // above low
    // It has acknowledged a message. From then on it is on the disk, and it keeps messages.
    bool established = false;
    // It was not used for group_expiry_s. Nobody sees it, but when it comes back it goes on where
    // it was.
    bool away = false;
    time_point used;       // when it last asked for messages
    uint64_t damaged = 0;  // as in group_status
  };
  struct topic_state {
    uint64_t first = 0, next = 0;
    uint64_t bytes = 0, bytes_total = 0;  // kept; ever appended
    uint64_t expired = 0;                 // as in topic_status
    std::map<std::string, group_state, std::less<>> groups;
    // A deleted topic keeps its numbering, or an old receipt could acknowledge a new message.
    bool deleted = false;

    bool exists() const { return !deleted || first < next || !groups.empty(); }
  };
  struct taken {
    std::vector<queue_message> messages;
    size_t bytes = 0;
  };

  struct range {  // an iterator and the bound that it points to
    std::unique_ptr<std::string> to;
    std::unique_ptr<rocksdb::Slice> upper;
    std::unique_ptr<rocksdb::Iterator> it;
  };
  range iterate(std::string from, std::string to) const;

  absl::Status load();
  absl::Status load_groups();
  absl::Status load_acks();
  absl::Status load_messages();
  int64_t clock_ms(time_point now) const;

  absl::Status make_room(const std::string& topic, topic_state& t, size_t messages, size_t bytes,
                         time_point now);
  absl::Status full(const std::string& topic, const topic_state& t) const;
  void drop_before(const std::string& topic, topic_state& t, uint64_t before);
  void drop_old(const std::string& topic, topic_state& t, uint64_t end, time_point now);
  void drop_counted(const std::string& topic, topic_state& t, uint64_t before);  // if unread
  uint64_t unread(const topic_state& t, uint64_t before) const;
  // Whether the group's unread messages outlast the retention. A configured one has no exception.
  bool keeps_unread(const group_state& g) const {
    return g.established && !limits_.has_retention_s();
  }
  static bool holds_back(const group_state& g) { return g.established && !g.away; }
  static bool is_new(const topic_state& t, const group_state& g);
  void put_away(const std::string& topic, const std::string& group, group_state& g);

  group_state& group_of(const std::string& topic, topic_state& t, const std::string& group,
                        time_point now);
  void save(const std::string& topic, const std::string& group, const group_state& g);
  void take_again(const receive_request& what, group_state& g, time_point now, taken& to);
  // The message has been delivered too often: it goes to the queue "%DLQ%GROUP".
  bool bury(const receive_request& what, group_state& g, uint64_t sequence, const queue_message& m,
            time_point now);
  void take_new(const receive_request& what, topic_state& t, group_state& g, time_point now,
                taken& to);
  void deliver(const receive_request& what, group_state& g, delivery_id d, time_point now,
               queue_message& m);
  static void count_damaged(const receive_request& what, group_state& g, uint64_t messages);
  void save_low(const std::string& topic, const std::string& group, group_state& g);

  proto::EmbeddedQueue limits_;
  storage::database db_;
  receipts receipts_;
  std::map<std::string, topic_state, std::less<>> topics_;
  rocksdb::WriteBatch batch_;
  bool frees_much_ = false;  // the batch
  // The queue's clock goes on from the newest message and only while the node runs, so steps of the
  // wall clock make no message older.
  time_point opened_;
  int64_t opened_ms_ = 0;
  time_point log_expired_after_;
  uint64_t expired_unlogged_ = 0;
};

}  // namespace dunlin::rules
