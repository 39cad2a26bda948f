// The consumer of one inbound rule. It stores, and so commits, only the prefix of each partition
// that the rule has acknowledged.
#include <algorithm>
#include <map>
#include <set>
#include <span>
#include <utility>

#include "base/crypto.hpp"
#include "rules/connector/source.hpp"
#include "rules/kafka/client.hpp"

namespace dunlin::rules {
namespace {

constexpr int consumer_request_timeout_ms = 5000;
// A pause discards what librdkafka has prefetched, so a window that is full for a moment only
// delays the next poll. A consumer that does not poll at all would lose its partitions.
constexpr std::chrono::seconds poll_delay_max{1};
constexpr std::chrono::seconds look_up_interval{2};
constexpr int look_up_timeout_ms = 500;

std::span<rd_kafka_topic_partition_t> entries_of(rd_kafka_topic_partition_list_t* list) {
  return {list->elems, static_cast<size_t>(list->cnt)};
}

bool resets_to_end(const kafka_settings& settings) {
  bool end = true;
  for (const auto& [name, value] : settings.properties)
    if (name.ends_with("auto.offset.reset"))
      end = value == "latest" || value == "largest" || value == "end";
  return end;
}

queue_message from_record(const rd_kafka_message_t& record, const std::string& topic) {
  queue_message m;
  if (record.len > 0) m.body.assign(static_cast<const char*>(record.payload), record.len);
  m.born_ms = std::max<int64_t>(0, rd_kafka_message_timestamp(&record, nullptr));
  m.message_id =
      topic + '-' + std::to_string(record.partition) + '@' + std::to_string(record.offset);
  rd_kafka_headers_t* headers = nullptr;
  if (rd_kafka_message_headers(&record, &headers) != RD_KAFKA_RESP_ERR_NO_ERROR) return m;
  const char* name = nullptr;
  const void* value = nullptr;
  size_t size = 0;
  for (size_t i = 0; !rd_kafka_header_get_all(headers, i, &name, &value, &size); ++i) {
    if (value == nullptr) continue;
    auto& added =
        m.properties.emplace_back(name, std::string(static_cast<const char*>(value), size));
    if (added.first == "mqtt5CorrelationData") added.second = crypto::to_base64(added.second);
  }
  return m;
}

class kafka_consumer final : public windowed_source {
 public:
  kafka_consumer(kafka_settings settings, std::string topic, std::string group)
      : topic_(std::move(topic)),
        group_(std::move(group)),
        starts_at_end_(resets_to_end(settings)),
        client_(std::move(settings), *this) {}

 private:
  // The opaque pointer of the callbacks.
  struct own_client : kafka_client {
    own_client(kafka_settings s, kafka_consumer& c) : kafka_client(std::move(s)), consumer(c) {}
    kafka_consumer& consumer;
  };

  sleep exchange() override;
  void disconnect() override;
  bool connect();
  void poll_records();
  void check_health();
  void store_offsets();
  void set_paused(bool paused);
  void assign(rd_kafka_topic_partition_list_t* partitions);
  void revoke(rd_kafka_topic_partition_list_t* partitions);
  void commit_start_positions(rd_kafka_topic_partition_list_t* partitions);
  static void on_rebalance(rd_kafka_t*, rd_kafka_resp_err_t what,
                           rd_kafka_topic_partition_list_t* partitions, void* client);

  const std::string topic_, group_;
  const bool starts_at_end_;
  own_client client_;
  std::set<int32_t> assigned_;
  queue_result group_error_;  // lasts until Kafka assigns partitions or delivers a record
  bool paused_ = false;
  clock::time_point polled_, looked_up_;
};

void kafka_consumer::on_rebalance(rd_kafka_t*, rd_kafka_resp_err_t what,
                                  rd_kafka_topic_partition_list_t* partitions, void* client) {
  auto& self = static_cast<own_client*>(static_cast<kafka_client*>(client))->consumer;
  what == RD_KAFKA_RESP_ERR__ASSIGN_PARTITIONS ? self.assign(partitions) : self.revoke(partitions);
}

bool kafka_consumer::connect() {
  const std::vector<property> own{{"group.id", group_},
                                  {"enable.auto.offset.store", "false"},
                                  {"partition.assignment.strategy", "cooperative-sticky"}};
  report(client_.open(RD_KAFKA_CONSUMER, own, [](rd_kafka_conf_t* conf) {
    rd_kafka_conf_set_rebalance_cb(conf, on_rebalance);
  }));
  if (client_.get() == nullptr) return false;
  client_.notify(wake_fd());
  const kafka_partitions topics(rd_kafka_topic_partition_list_new(1));
  rd_kafka_topic_partition_list_add(topics.get(), topic_.c_str(), RD_KAFKA_PARTITION_UA);
  if (const auto error = rd_kafka_subscribe(client_.get(), topics.get())) {
    report(client_.judge(error, topic_));
    client_.close();
  }
  return client_.get() != nullptr;
}

void kafka_consumer::disconnect() {
  if (client_.get() == nullptr) return;
  store_offsets();
  rd_kafka_consumer_close(client_.get());  // commits, and leaves the group
  client_.close();
  for (const int32_t partition : std::exchange(assigned_, {})) window().forget(partition);
  group_error_ = {};
  paused_ = false;
}

io_thread::sleep kafka_consumer::exchange() {
  if (client_.get() == nullptr && !connect()) return {std::chrono::seconds(10)};
  store_offsets();
  poll_records();
  check_health();
  report_standby(assigned_.empty());
  if (client_.failed_fatally()) disconnect();
  return {};
}

void kafka_consumer::poll_records() {
  const auto now = clock::now();
  if (window().full() && now - polled_ < poll_delay_max) return;
  polled_ = now;
  if (paused_ != window().full()) set_paused(window().full());
  while (paused_ || !window().full()) {
    const std::unique_ptr<rd_kafka_message_t, kafka_deleter<rd_kafka_message_destroy>> record(
        rd_kafka_consumer_poll(client_.get(), 0));
    if (!record) return;
    if (record->err == RD_KAFKA_RESP_ERR_NO_ERROR) {
      if (group_error_.what != outcome::ok) group_error_ = {};
      window().add(record->partition, record->offset, from_record(*record, topic_));
    } else if (record->err == RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART) {
      client_.connection_error = client_.judge(record->err, topic_);
    } else {
      auto error = client_.judge(record->err, topic_, rd_kafka_message_errstr(record.get()));
      (error.what == outcome::misconfigured ? group_error_ : client_.connection_error) = error;
    }
  }
}

// librdkafka reports errors but not their end, so Kafka is asked until it knows the topic again.
void kafka_consumer::check_health() {
  queue_result& error = client_.connection_error;
  if (error.what != outcome::ok && clock::now() - looked_up_ >= look_up_interval) {
    const auto found = client_.look_up(topic_, look_up_timeout_ms);
    error = found == RD_KAFKA_RESP_ERR_NO_ERROR ? queue_result{} : client_.explain(found, topic_);
    looked_up_ = clock::now();
  }
  report(group_error_.what != outcome::ok ? group_error_ : error);
}

void kafka_consumer::store_offsets() {
  std::map<int32_t, int64_t> last;
  for (const auto& p : window().take_confirmed()) last[p.stream] = p.position;
  if (last.empty()) return;
  const kafka_partitions offsets(rd_kafka_topic_partition_list_new(static_cast<int>(last.size())));
  for (const auto& [partition, offset] : last)
    rd_kafka_topic_partition_list_add(offsets.get(), topic_.c_str(), partition)->offset =
        offset + 1;
  rd_kafka_offsets_store(client_.get(), offsets.get());  // fails only for a revoked partition
}

void kafka_consumer::set_paused(bool paused) {
  paused_ = paused;
  const kafka_partitions all(rd_kafka_topic_partition_list_new(0));
  for (const int32_t p : assigned_) rd_kafka_topic_partition_list_add(all.get(), topic_.c_str(), p);
  if (paused)
    rd_kafka_pause_partitions(client_.get(), all.get());
  else
    rd_kafka_resume_partitions(client_.get(), all.get());
}

// Without a committed offset, a member that follows a crashed one would start at the end again, and
// skip what has arrived in between.
void kafka_consumer::commit_start_positions(rd_kafka_topic_partition_list_t* partitions) {
  const kafka_partitions known(rd_kafka_topic_partition_list_copy(partitions));
  if (rd_kafka_committed(client_.get(), known.get(), consumer_request_timeout_ms)) return;
  const kafka_partitions ends(rd_kafka_topic_partition_list_new(0));
  for (const auto& p : entries_of(known.get()))
    if (p.err == RD_KAFKA_RESP_ERR_NO_ERROR && p.offset < 0)
      rd_kafka_topic_partition_list_add(ends.get(), p.topic, p.partition)->offset =
          RD_KAFKA_OFFSET_END;
  if (ends->cnt == 0 ||
      rd_kafka_offsets_for_times(client_.get(), ends.get(), consumer_request_timeout_ms))
    return;
  for (const auto& p : entries_of(ends.get()))
    if (p.offset >= 0)
      rd_kafka_topic_partition_list_set_offset(partitions, p.topic, p.partition, p.offset);
  rd_kafka_commit(client_.get(), ends.get(), 0);
}

void kafka_consumer::assign(rd_kafka_topic_partition_list_t* partitions) {
  if (partitions->cnt > 0 && starts_at_end_) commit_start_positions(partitions);
  if (rd_kafka_error_t* error = rd_kafka_incremental_assign(client_.get(), partitions)) {
    group_error_ = client_.judge(rd_kafka_error_code(error), topic_);
    return rd_kafka_error_destroy(error);
  }
  const kafka_partitions starts(rd_kafka_topic_partition_list_new(0));
  for (const auto& p : entries_of(partitions)) {
    assigned_.insert(p.partition);
    if (p.offset >= 0)
      rd_kafka_topic_partition_list_add(starts.get(), p.topic, p.partition)->offset = p.offset;
  }
  rd_kafka_offsets_store(client_.get(), starts.get());  // in case their commit has failed
  group_error_ = {};
  set_paused(paused_);  // a partition that comes back may still be paused
}

// What the devices have not acknowledged yet goes to the next owner again.
void kafka_consumer::revoke(rd_kafka_topic_partition_list_t* partitions) {
  for (const auto& p : entries_of(partitions)) {
    assigned_.erase(p.partition);
    window().forget(p.partition);
  }
  if (rd_kafka_error_t* error = rd_kafka_incremental_unassign(client_.get(), partitions))
    rd_kafka_error_destroy(error);
}

}  // namespace

std::shared_ptr<message_queue> kafka_connector::receiver(std::string topic,
                                                         std::string group) const {
  return source_queue(
      std::make_shared<kafka_consumer>(settings_, std::move(topic), std::move(group)));
}

}  // namespace dunlin::rules
