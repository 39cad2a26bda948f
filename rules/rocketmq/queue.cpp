#include "rules/rocketmq/queue.hpp"

#include <google/protobuf/arena.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <map>
#include <string>
#include <utility>

#include "base/wall_clock.hpp"
#include "rules/rocketmq/answers.hpp"
#include "rules/rocketmq/broker_outages.hpp"
#include "rules/rocketmq/calls.hpp"
#include "rules/rocketmq/consumer.hpp"
#include "rules/rocketmq/convert.hpp"
#include "rules/rocketmq/held_messages.hpp"
#include "rules/rocketmq/message_limits.hpp"
#include "rules/rocketmq/receipt.hpp"
#include "rules/rocketmq/topic_routes.hpp"

namespace dunlin::rules {
namespace {

using std::chrono::milliseconds;
using result_function = std::function<void(queue_result)>;

// Most requests fit: no allocation but the messages' own.
constexpr size_t arena_block_bytes = 256 << 10;
constexpr size_t batch_messages_max = 1024;
// 3.5 MiB: the server's 4 MiB less what it adds to each message.
constexpr size_t batch_bytes_max = 3'670'016;
constexpr milliseconds nack_delay_min{1000}, nack_delay_max{12 * 3600 * 1000};
constexpr size_t returned_messages_max = 16384;

// Acknowledgements go to the proxy that the message came from: its number stands before the
// receipt.
std::string own_receipt(const rocketmq_server& from, const std::string& receipt) {
  return std::to_string(from.number) + ' ' + receipt;
}
size_t server_of(const std::string& own) { return std::strtoul(own.c_str(), nullptr, 10); }
std::string wire_receipt(const std::string& own) { return own.substr(own.find(' ') + 1); }

queue_result closed() { return {outcome::retry, 0, "the queue is closed"}; }

google::protobuf::ArenaOptions arena_options(char* block) {
  google::protobuf::ArenaOptions out;
  out.initial_block = block;
  out.initial_block_size = arena_block_bytes;
  out.max_block_size = arena_block_bytes;
  return out;
}

class rocketmq_queue final : public message_queue {
 public:
  explicit rocketmq_queue(const proto::Rocketmq& options) : client_(options) {}
  ~rocketmq_queue() override { close(); }

  send_limits limits() const override {
    return {.messages_max = batch_messages_max,
            .bytes_max = batch_bytes_max,
            .body_bytes_max = rocketmq_body_bytes_max,
            .mixed_properties = mixed_properties()};
  }

  void send(const std::string& topic, std::vector<queue_message> batch,
            result_function done) override;
  void receive(const receive_request& what, std::function<void(received)> done) override;
  void ack(const std::string& topic, const std::string& group, std::vector<queue_message> messages,
           result_function done) override;
  void nack(const std::string& topic, const std::string& group, queue_message message,
            milliseconds delay, result_function done) override;
  void close() override;

 private:
  bool mixed_properties() const { return client_.options().batch() == proto::Rocketmq::FULL; }

  // On the event loop's thread.
  void start_send(std::string topic, std::vector<queue_message> batch, result_function done);
  void send_elsewhere(const std::string& topic, std::vector<queue_message> batch,
                      const rocketmq_routes::servers& servers, result_function done);
  void send_to(rocketmq_server& server, std::string topic, std::vector<queue_message> batch,
               result_function done);
  std::string send_fault(const std::string& topic, const std::vector<queue_message>& batch,
                         outcome& what) const;
  void start_receive(const receive_request& what, std::function<void(received)> done);
  std::string report_lost_brokers(const receive_request& what,
                                  const rocketmq_routes::servers& servers,
                                  const rocketmq_routes::brokers& brokers);
  void restore_time(queue_message& m);
  void start_ack(const std::string& topic, const std::string& group,
                 const std::vector<queue_message>& messages, result_function done);
  void start_nack(const std::string& topic, const std::string& group, const queue_message& message,
                  milliseconds delay, result_function done);
  void renew_held();
  void change_invisible_time(const std::string& topic, const std::string& group,
                             const std::string& receipt, const std::string& message_id,
                             milliseconds time, result_function done);
  void send_acks(const std::string& topic, const std::string& group, size_t server,
                 const std::vector<queue_message>& messages, result_function done);
  rocketmq_consumer& consumer_of(rocketmq_server& server, const std::string& group);

  // By proxy and group. On the thread.
  std::map<std::pair<size_t, std::string>, std::unique_ptr<rocketmq_consumer>> consumers_;
  // By topic and group; entries stay. On the thread.
  std::map<std::pair<std::string, std::string>, held_messages> held_;
  // By ID, the available_ms of messages that were given back, which a redelivery lacks. Those that
  // return to other nodes stay, so it is emptied when it is full. On the thread.
  std::map<std::string, int64_t> returned_;
  broker_outages outages_;  // by the address of the proxy; on the thread
  std::unique_ptr<char[]> block_ = std::make_unique<char[]>(arena_block_bytes);
  google::protobuf::Arena arena_{
      arena_options(block_.get())};  // on the thread; one request at a time
  rocketmq_routes routes_{client_};  // on the thread
  rocketmq_client client_;           // last: its thread uses the others until it has ended
};

void rocketmq_queue::send(const std::string& topic, std::vector<queue_message> batch,
                          result_function done) {
  std::function<void()> task = [this, topic, batch = std::move(batch), done]() mutable {
    start_send(std::move(topic), std::move(batch), std::move(done));
  };
  if (!client_.loop().post(std::move(task))) done(closed());
}

std::string rocketmq_queue::send_fault(const std::string& topic,
                                       const std::vector<queue_message>& batch,
                                       outcome& what) const {
  what = outcome::misconfigured;
  if (auto why = topic_fault(topic); !why.empty()) return why;
  what = outcome::refused;
  for (const auto& m : batch)
    if (auto why = refusal(m); !why.empty()) return why;
  return batch_fault(batch, mixed_properties());
}

void rocketmq_queue::start_send(std::string topic, std::vector<queue_message> batch,
                                result_function done) {
  if (batch.empty()) return done({});
  outcome what{};
  if (auto why = send_fault(topic, batch, what); !why.empty())
    return done({what, 0, "send: " + why});
  if (!batch.front().message_group.empty() || !outages_.is_unreplicated(client_.home().address))
    return send_to(client_.home(), std::move(topic), std::move(batch), std::move(done));
  routes_.find(topic, [this, topic, batch = std::move(batch), done = std::move(done)](
                          const auto& servers, const auto&) mutable {
    if (client_.loop().closing()) return done(closed());
    send_elsewhere(topic, std::move(batch), servers, std::move(done));
  });
}

// A proxy inside a broker sends only to that broker, so another proxy gets the batch. Any other
// proxy picks the broker itself.
void rocketmq_queue::send_elsewhere(const std::string& topic, std::vector<queue_message> batch,
                                    const rocketmq_routes::servers& servers, result_function done) {
  std::vector<std::string_view> addresses;
  addresses.reserve(servers.size());
  for (const rocketmq_server* s : servers) addresses.emplace_back(s->address);
  const auto [target, probe] = outages_.choose(addresses, 0, std::chrono::steady_clock::now());
  if (probe) send_to(*servers[*probe], topic, {batch.front()}, [](const queue_result&) {});
  send_to(*servers[target], topic, std::move(batch),
          [queues = routes_.queues_in_turn(topic), done = std::move(done)](queue_result r) {
            if (r.unreplicated) r.queues_in_turn = queues;
            done(std::move(r));
          });
}

void rocketmq_queue::send_to(rocketmq_server& server, std::string topic,
                             std::vector<queue_message> batch, result_function done) {
  auto* request = google::protobuf::Arena::CreateMessage<wire::SendMessageRequest>(&arena_);
  auto* resource = google::protobuf::Arena::CreateMessage<wire::Resource>(&arena_);
  client_.name_resource(*resource, topic);
  const wire_batch shared{resource, client_.host(), wall_clock_ms()};
  request->mutable_messages()->Reserve(static_cast<int>(batch.size()));
  for (auto& m : batch) to_wire(std::move(m), shared, *request->add_messages());
  client_.unary<wire::SendMessageResponse>(
      client_.client_id(), client_.request_timeout(),
      [&](grpc::ClientContext* c) {
        return server.stub->AsyncSendMessage(c, *request, client_.queue());
      },
      [this, &server, topic = std::move(topic), done = std::move(done)](
          const grpc::Status& status, const wire::SendMessageResponse& response) {
        const wire::Status& said = response.status();
        queue_result r =
            status.ok()
                ? judge_unreplicated(classify(said.code(), said.message(), {"send", topic, {}}),
                                     client_.options().accept_unreplicated())
                : server.failed(status);
        outages_.note(server.address, r, std::chrono::steady_clock::now());
        done(std::move(r));
      });
  arena_.Reset();  // the call holds the request's bytes
}

rocketmq_consumer& rocketmq_queue::consumer_of(rocketmq_server& server, const std::string& group) {
  auto& consumer = consumers_[{server.number, group}];
  if (!consumer) {
    consumer = std::make_unique<rocketmq_consumer>(
        client_, server, group, client_.client_id() + "@" + std::to_string(consumers_.size()));
    client_.loop().start_ticking([this] {
      for (auto& [key, c] : consumers_) c->tick();
      renew_held();
    });
  }
  return *consumer;
}

void rocketmq_queue::receive(const receive_request& what, std::function<void(received)> done) {
  std::function<void()> task = [this, what, done]() mutable {
    if (auto why = topic_fault(what.topic); !why.empty())
      return done({{outcome::misconfigured, 0, "receive: " + why}, {}});
    start_receive(what, std::move(done));
  };
  if (!client_.loop().post(std::move(task))) done({closed(), {}});
}

// Asks the proxy that has the fewest calls for this topic and group.
void rocketmq_queue::start_receive(const receive_request& what,
                                   std::function<void(received)> done) {
  routes_.find(
      what.topic, [this, what, done = std::move(done)](const auto& servers, const auto& brokers) {
        if (client_.loop().closing()) return done({closed(), {}});
        // RocketMQ does not wake a long poll for a message that arrives while the poll is starting.
        // A second poll at the same broker takes that message.
        const size_t places = std::max(servers.size(), brokers.size());
        const size_t needed = places > 1 ? 2 * places : 1;
        if (what.calls > 0 && what.calls < needed) return done({{}, {}, needed});
        rocketmq_server* server = *std::ranges::min_element(
            servers, {}, [&](auto* s) { return consumer_of(*s, what.group).load(what.topic); });
        consumer_of(*server, what.group)
            .receive(what, brokers,
                     [this, server, what, done,
                      warning = report_lost_brokers(what, servers, brokers)](received r) {
                       held_messages& held = held_[{what.topic, what.group}];
                       const auto now = std::chrono::steady_clock::now();
                       for (auto& m : r.messages) {
                         m.receipt = own_receipt(*server, m.receipt);
                         if (m.attempt > 1) restore_time(m);
                         held.add(what, m, now);
                       }
                       r.result.warning = warning;
                       done(std::move(r));
                     });
      });
}

// Returns a warning, once. A broker that left before the rule was last changed counts as retired.
std::string rocketmq_queue::report_lost_brokers(const receive_request& what,
                                                const rocketmq_routes::servers& servers,
                                                const rocketmq_routes::brokers& brokers) {
  if (!what.gauge) return {};
  backlog_gauge& gauge = *what.gauge;
  if (gauge.begun_ms == 0) gauge.begun_ms = wall_clock_ms();
  int64_t since_ms = 0;
  for (rocketmq_server* s : servers)
    since_ms =
        earlier_ms(since_ms, consumer_of(*s, what.group).failing_since_ms(what.topic, brokers));
  std::string names;
  for (const auto& [name, left_ms] : routes_.lost(what.topic)) {
    if (left_ms < gauge.begun_ms) continue;
    since_ms = earlier_ms(since_ms, left_ms);
    names.append(" ").append(name);
  }
  if (gauge.lost_ms.exchange(since_ms) == since_ms || names.empty()) return {};
  return "RocketMQ topic \"" + what.topic + "\" has lost brokers:" + names +
         ". Hint: if they are retired, pause and resume the rule";
}

void rocketmq_queue::restore_time(queue_message& m) {
  if (const auto known = returned_.extract(m.message_id)) m.available_ms = known.mapped();
}

void rocketmq_queue::ack(const std::string& topic, const std::string& group,
                         std::vector<queue_message> messages, result_function done) {
  // Receipts are all that is needed; bodies are freed on the caller's thread.
  for (auto& m : messages) m.body = {};
  std::function<void()> task = [this, topic, group, messages = std::move(messages),
                                done]() mutable {
    start_ack(topic, group, messages, std::move(done));
  };
  if (!client_.loop().post(std::move(task))) done(closed());
}

void rocketmq_queue::start_ack(const std::string& topic, const std::string& group,
                               const std::vector<queue_message>& messages, result_function done) {
  if (messages.empty()) return done({});
  if (client_.loop().closing()) return done(closed());
  held_messages& held = held_[{topic, group}];
  for (const auto& m : messages)
    if (!held.stop_renewing(m.receipt))
      return held.after_renewal(m.receipt, [=, this] { start_ack(topic, group, messages, done); });

  std::map<size_t, std::vector<queue_message>> by_server;
  for (const auto& m : messages) by_server[server_of(m.receipt)].push_back(m);
  // The result is that of the last part that failed.
  struct joined {
    size_t due;
    queue_result result;
  };
  auto all = std::make_shared<joined>(joined{by_server.size(), {}});
  for (const auto& [server, part] : by_server)
    send_acks(topic, group, server, part, [all, done](queue_result r) {
      if (r.what != outcome::ok) all->result = std::move(r);
      if (--all->due == 0) done(std::move(all->result));
    });
}

void rocketmq_queue::send_acks(const std::string& topic, const std::string& group, size_t number,
                               const std::vector<queue_message>& messages, result_function done) {
  rocketmq_server& server = client_.server(number);
  wire::AckMessageRequest request;
  client_.name_resource(*request.mutable_group(), group);
  client_.name_resource(*request.mutable_topic(), topic);
  held_messages& held = held_[{topic, group}];
  for (const auto& m : messages) {
    auto* entry = request.add_entries();
    entry->set_message_id(m.message_id);
    const std::string& receipt = held.current(m.receipt);
    entry->set_receipt_handle(wire_receipt(receipt));
    // A replaced receipt stays until it expires, because the rule repeats a failed acknowledgement.
    if (receipt == m.receipt) held.forget(m.receipt);
  }
  client_.unary<wire::AckMessageResponse>(
      consumer_of(server, group).client_id(), client_.request_timeout(),
      [&](grpc::ClientContext* c) {
        return server.stub->AsyncAckMessage(c, request, client_.queue());
      },
      [&server, topic, group, done = std::move(done)](const grpc::Status& status,
                                                      const wire::AckMessageResponse& response) {
        if (!status.ok()) return done(server.failed(status));
        const rocketmq_call call{"ack", topic, group};
        auto result = classify(response.status().code(), response.status().message(), call);
        if (response.status().code() != rocketmq_multiple) return done(std::move(result));
        // When one entry may succeed later, all are sent again: acknowledging twice does no harm.
        // Otherwise the result is that of the first refused entry.
        result = {};
        for (const auto& entry : response.entries()) {
          auto one = classify(entry.status().code(), entry.status().message(), call);
          if (one.what == outcome::ok) continue;
          if (result.what == outcome::ok || one.what == outcome::retry) result = std::move(one);
          if (result.what == outcome::retry) break;
        }
        done(std::move(result));
      });
}

void rocketmq_queue::nack(const std::string& topic, const std::string& group, queue_message message,
                          milliseconds delay, result_function done) {
  message.body = {};
  std::function<void()> task = [this, topic, group, message = std::move(message), delay,
                                done]() mutable {
    start_nack(topic, group, message, delay, std::move(done));
  };
  if (!client_.loop().post(std::move(task))) done(closed());
}

void rocketmq_queue::start_nack(const std::string& topic, const std::string& group,
                                const queue_message& message, milliseconds delay,
                                result_function done) {
  if (client_.loop().closing()) return done(closed());
  held_messages& held = held_[{topic, group}];
  if (!held.stop_renewing(message.receipt))
    return held.after_renewal(message.receipt,
                              [=, this] { start_nack(topic, group, message, delay, done); });

  if (returned_.size() >= returned_messages_max) returned_.clear();
  returned_[message.message_id] = message.available_ms;
  if (consumer_of(client_.server(server_of(message.receipt)), group)
          .is_last_attempt(message.attempt))
    done = [told = std::move(done)](queue_result r) {
      r.was_last_attempt = true;  // also after an error: then its invisible time ends
      told(std::move(r));
    };
  change_invisible_time(topic, group, held.current(message.receipt), message.message_id,
                        std::clamp(delay, nack_delay_min, nack_delay_max), std::move(done));
  held.forget(message.receipt);
}

// If all attempts fail, RocketMQ redelivers the message, and the rule reports its expired receipt.
void rocketmq_queue::renew_held() {
  for (auto& [names, held] : held_)
    for (const auto& r : held.take_due(std::chrono::steady_clock::now()))
      change_invisible_time(names.first, names.second, held.current(r.receipt), r.message_id,
                            r.invisible, [table = &held, r](const queue_result& result) {
                              table->renewed(r, result, std::chrono::steady_clock::now());
                            });
}

void rocketmq_queue::change_invisible_time(const std::string& topic, const std::string& group,
                                           const std::string& receipt,
                                           const std::string& message_id, milliseconds time,
                                           result_function done) {
  rocketmq_server& server = client_.server(server_of(receipt));
  wire::ChangeInvisibleDurationRequest request;
  client_.name_resource(*request.mutable_group(), group);
  client_.name_resource(*request.mutable_topic(), topic);
  request.set_receipt_handle(wire_receipt(receipt));
  request.set_message_id(message_id);
  request.mutable_invisible_duration()->set_seconds(time.count() / 1000);
  request.mutable_invisible_duration()->set_nanos(static_cast<int32_t>(time.count() % 1000) *
                                                  1'000'000);
  client_.unary<wire::ChangeInvisibleDurationResponse>(
      consumer_of(server, group).client_id(), client_.request_timeout(),
      [&](grpc::ClientContext* c) {
        return server.stub->AsyncChangeInvisibleDuration(c, request, client_.queue());
      },
      [&server, topic, group, done = std::move(done)](
          const grpc::Status& status, const wire::ChangeInvisibleDurationResponse& response) {
        if (!status.ok()) return done(server.failed(status));
        queue_result r =
            classify(response.status().code(), response.status().message(), {"nack", topic, group});
        if (r.what == outcome::ok && !response.receipt_handle().empty())
          r.receipt = own_receipt(server, renewed_receipt(response.receipt_handle()));
        done(std::move(r));
      });
}

void rocketmq_queue::close() {
  client_.loop().close([this] {
    for (auto& [key, c] : consumers_) c->close();
  });
}

}  // namespace

std::shared_ptr<message_queue> make_rocketmq_queue(const proto::Rocketmq& options) {
  return std::make_shared<rocketmq_queue>(options);
}

}  // namespace dunlin::rules
