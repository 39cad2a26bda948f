// The producer of a Kafka connector. A batch is answered after the last of its delivery reports.
//
// librdkafka merges records into requests, and one record that Kafka refuses fails its neighbors.
// So such records are only suspects. New batches for their topic wait while the suspects are sent
// again in ever smaller rounds, and a record is rejected when it has failed in a round of its own.
#include <strings.h>

#include <algorithm>
#include <deque>
#include <list>
#include <map>
#include <utility>

#include "base/wall_clock.hpp"
#include "rules/connector/source.hpp"
#include "rules/kafka/client.hpp"
#include "rules/kafka/headers.hpp"
#include "rules/mapping.hpp"

namespace dunlin::rules {

class kafka_producer final : public io_thread {
 public:
  struct job {
    std::string topic;
    bool events = false;
    proto::Rule::RecordKey key = proto::Rule::CLIENT_ID;
    std::vector<queue_message> messages;  // librdkafka points into them until it has reported
    std::function<void(queue_result)> done;
  };

  explicit kafka_producer(kafka_settings settings) : client_(std::move(settings)) {}
  void take(job j);

 private:
  struct batch;
  struct record {
    batch* of = nullptr;
    size_t index = 0;
    uint64_t number = 0;  // rises in the order in which the rules gave the records
  };
  struct topic_state {
    kafka_topic handle;
    size_t in_flight = 0;
    std::map<uint64_t, record*> suspects;
    size_t round = 0;  // how many suspects are in flight together; 0: none is
    bool round_failed = false;
    std::deque<batch*> held;
  };
  struct batch {
    kafka_producer* owner = nullptr;
    topic_state* topic = nullptr;
    job work = {};
    std::vector<record> records = {};
    size_t open = 0;
    queue_result result = {};
  };

  sleep turn() override;
  void finish() override { reset(connector_closed()); }
  queue_result open();
  void reset(const queue_result& why);
  void advance(topic_state& t);
  void produce(record& r);
  void reported(record& r, rd_kafka_resp_err_t error);
  void reject(record& r, int code, std::string reason);
  void fail(record& r, rd_kafka_resp_err_t error);

  std::list<batch> batches_;
  kafka_client client_;
  std::map<std::string, topic_state> topics_;
  device_message message_;
  uint64_t next_number_ = 0;
  int64_t now_ms_ = 0;
  clock::time_point used_;
  bool has_delivered_ = false;
};

queue_result kafka_producer::open() {
  has_delivered_ = false;
  std::vector<property> own{{"acks", "all"}};
  const std::string given(client_.settings().value_of("enable.idempotence"));
  if (strcasecmp(given.c_str(), "false") == 0 || strcasecmp(given.c_str(), "f") == 0 ||
      given == "0")
    own.emplace_back("max.in.flight.requests.per.connection", "1");  // or a retry could reorder
  else
    own.emplace_back("enable.idempotence", "true");
  auto opened = client_.open(RD_KAFKA_PRODUCER, own, [](rd_kafka_conf_t* c) {
    rd_kafka_conf_set_dr_msg_cb(c, [](rd_kafka_t*, const rd_kafka_message_t* m, void*) {
      auto& r = *static_cast<record*>(m->_private);
      r.of->owner->reported(r, m->err);
    });
  });
  if (opened.what == outcome::ok) client_.notify(wake_fd());
  return opened;
}

void kafka_producer::reset(const queue_result& why) {
  for (const batch& b : batches_) b.work.done(why);
  topics_.clear();
  client_.close();
  batches_.clear();
}

void kafka_producer::take(job j) {
  if (client_.get() == nullptr)
    if (auto opened = open(); opened.what != outcome::ok) return j.done(std::move(opened));
  used_ = clock::now();
  topic_state& t = topics_[j.topic];
  if (!t.handle) t.handle.reset(rd_kafka_topic_new(client_.get(), j.topic.c_str(), nullptr));
  if (!t.handle) return j.done(client_.judge(rd_kafka_last_error(), j.topic));
  batch& b = batches_.emplace_back(batch{this, &t, std::move(j)});
  b.open = b.work.messages.size();
  b.records.reserve(b.open);
  for (size_t i = 0; i < b.open; ++i) b.records.push_back({&b, i, next_number_++});
  t.held.push_back(&b);
}

io_thread::sleep kafka_producer::turn() {
  if (client_.get() == nullptr) return {std::chrono::hours(1)};
  rd_kafka_poll(client_.get(), 0);
  client_.check_protocol();
  now_ms_ = wall_clock_ms();
  for (auto& [name, t] : topics_) advance(t);
  batches_.remove_if([](batch& b) {
    if (b.open == 0) b.work.done(std::move(b.result));
    return b.open == 0;
  });
  // After a refused login the messages would only time out. But once Kafka has taken one, the error
  // may be that of a single broker.
  if (!has_delivered_ && client_.connection_error.what == outcome::misconfigured)
    reset(client_.connection_error);
  else if (client_.failed_fatally())
    reset(client_.explain(RD_KAFKA_RESP_ERR__FATAL, {}));
  else if (batches_.empty() && clock::now() - used_ > sender_idle_max)
    reset({});
  return {std::chrono::seconds(1)};
}

void kafka_producer::advance(topic_state& t) {
  while (t.in_flight == 0 && !t.suspects.empty()) {
    const size_t wanted = t.round == 0     ? t.suspects.size() / 2
                          : t.round_failed ? t.round / 2
                                           : t.round * 2;
    t.round = std::clamp<size_t>(wanted, 1, t.suspects.size());
    t.round_failed = false;
    for (size_t n = t.round; n > 0; --n) produce(*t.suspects.extract(t.suspects.begin()).mapped());
  }
  if (t.in_flight == 0) t.round = 0;
  if (t.round > 0 || !t.suspects.empty()) return;
  for (batch* b : std::exchange(t.held, {}))
    for (record& r : b->records) produce(r);
}

void kafka_producer::produce(record& r) {
  batch& b = *r.of;
  if (b.result.what != outcome::ok) {  // it must not overtake the record that has failed
    --b.open;
    return;
  }
  const queue_message& given = b.work.messages[r.index];
  std::string_view bytes = given.body;
  device_message& m = message_;
  if (next_record(bytes, m) != record_walk::record)
    return reject(r, 0, "the spool holds a record that this rule cannot send");
  if (!b.work.events && expired(m.expiry_s, m.born_ms, now_ms_)) {
    b.result.expired.push_back(r.index);
    --b.open;
    return;
  }
  const std::string_view key = b.work.key == proto::Rule::CLIENT_ID ? m.client_id
                               : b.work.key == proto::Rule::TOPIC   ? m.topic
                                                                    : std::string_view();
  rd_kafka_headers_t* headers = rd_kafka_headers_new(8);
  const auto add = [headers](std::string_view name, std::string_view value) {
    rd_kafka_header_add(headers, name.data(), static_cast<ssize_t>(name.size()),
                        value.empty() ? "" : value.data(), static_cast<ssize_t>(value.size()));
  };
  add("messageId", given.message_id);
  if (b.work.events)
    add("eventType", m.topic);
  else
    for_each_kafka_header(m, now_ms_, add);
  const auto error = rd_kafka_producev(
      client_.get(), RD_KAFKA_VTYPE_RKT, b.topic->handle.get(), RD_KAFKA_VTYPE_VALUE,
      m.payload.data(), m.payload.size(), RD_KAFKA_VTYPE_KEY, key.empty() ? nullptr : key.data(),
      key.size(), RD_KAFKA_VTYPE_TIMESTAMP, m.born_ms, RD_KAFKA_VTYPE_HEADERS, headers,
      RD_KAFKA_VTYPE_OPAQUE, &r, RD_KAFKA_VTYPE_END);
  if (error == RD_KAFKA_RESP_ERR_NO_ERROR) {
    ++b.topic->in_flight;
    return;
  }
  rd_kafka_headers_destroy(headers);
  if (error == RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE)
    return reject(r, error, "the message is larger than message.max.bytes of kafka.properties");
  fail(r, error);
}

static bool may_be_of_one_record(rd_kafka_resp_err_t error) {
  // Since librdkafka 2.4, the neighbors of several invalid records get this.
  constexpr std::string_view neighbor = "_INVALID_DIFFERENT_RECORD";
  return error == RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE ||
         error == RD_KAFKA_RESP_ERR_RECORD_LIST_TOO_LARGE ||
         error == RD_KAFKA_RESP_ERR_INVALID_RECORD ||
         error == RD_KAFKA_RESP_ERR_INVALID_TIMESTAMP || rd_kafka_err2name(error) == neighbor;
}

void kafka_producer::reported(record& r, rd_kafka_resp_err_t error) {
  topic_state& t = *r.of->topic;
  --t.in_flight;
  if (error == RD_KAFKA_RESP_ERR_NO_ERROR) {
    has_delivered_ = client_.has_worked = true;
    if (client_.connection_error.what != outcome::ok) client_.connection_error = {};
    r.of->result.delivered.push_back(r.index);
    --r.of->open;
  } else if (!may_be_of_one_record(error)) {
    fail(r, error);
  } else if (t.round == 1) {
    reject(r, error, client_.judge(error, r.of->work.topic).error);
  } else {
    t.round_failed = true;
    t.suspects.emplace(r.number, &r);
  }
}

void kafka_producer::reject(record& r, int code, std::string reason) {
  r.of->result.rejected.push_back({r.index, code, std::move(reason)});
  --r.of->open;
}

void kafka_producer::fail(record& r, rd_kafka_resp_err_t error) {
  batch& b = *r.of;
  if (b.result.what == outcome::ok) {
    queue_result why = client_.explain(error, b.work.topic);
    b.result.what = why.what;
    b.result.code = why.code;
    b.result.error = std::move(why.error);
    // With a working connection, the records have waited behind others or for a quota.
    b.result.timed_out = why.code == RD_KAFKA_RESP_ERR__MSG_TIMED_OUT;
  }
  --b.open;
}

namespace {

class kafka_sender final : public sink_queue {
 public:
  kafka_sender(std::shared_ptr<kafka_producer> producer, bool events, proto::Rule::RecordKey key)
      : producer_(std::move(producer)), events_(events), key_(key) {}

  send_limits limits() const override {
    return {.messages_max = 1000,
            .bytes_max = size_t{1} << 20,
            .body_bytes_max = SIZE_MAX,  // Kafka decides
            .mixed_properties = true,
            .empty_bodies = true,
            .records = true,
            .order = ordering::lanes,
            .refusals_max = 100};
  }
  void send(const std::string& topic, std::vector<queue_message> batch,
            std::function<void(queue_result)> done) override {
    kafka_producer::job j{topic, events_, key_, std::move(batch), std::move(done)};
    producer_->post([p = producer_.get(), j = std::move(j)](bool open) mutable {
      open ? p->take(std::move(j)) : j.done(connector_closed());
    });
  }
  void close() override { producer_->stop(); }

 private:
  const std::shared_ptr<kafka_producer> producer_;
  const bool events_;
  const proto::Rule::RecordKey key_;
};

}  // namespace

kafka_connector::kafka_connector(kafka_settings settings) : settings_(std::move(settings)) {
  // The thread has a reference of its own, so the last user has to stop it.
  const auto producer = std::make_shared<kafka_producer>(settings_);
  producer_ = {producer.get(), [producer](kafka_producer*) { producer->stop(); }};
}

std::shared_ptr<message_queue> kafka_connector::sender(bool events,
                                                       proto::Rule::RecordKey key) const {
  return std::make_shared<kafka_sender>(producer_, events, key);
}

}  // namespace dunlin::rules
