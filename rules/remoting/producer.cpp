// The producer of a connector. A batch goes to one queue, or with `order: device` to the queues of
// its devices, and is answered when all of them have responded.
#include <algorithm>
#include <map>
#include <utility>

#include "base/wall_clock.hpp"
#include "rules/connector/source.hpp"
#include "rules/mapping.hpp"
#include "rules/remoting/client.hpp"
#include "rules/remoting/connector.hpp"
#include "rules/remoting/messages.hpp"
#include "rules/rocketmq/answers.hpp"
#include "rules/rocketmq/broker_outages.hpp"
#include "rules/rocketmq/message_limits.hpp"

namespace dunlin::rules::remoting {
namespace {

std::string_view client_id_in(const queue_message& m) {
  const auto at = std::ranges::find(m.properties, "clientId", &property::first);
  return at == m.properties.end() ? std::string_view() : at->second;
}

}  // namespace

class producer final : public io_thread {
 public:
  struct job {
    std::string topic;
    bool ordered = false;
    std::vector<queue_message> messages;
    std::function<void(queue_result)> done;
  };

  explicit producer(proto::Rocketmq options)
      : accepts_unreplicated_(options.accept_unreplicated()),
        client_(std::move(options)),
        group_(client_.wire_name("GID_dunlin")) {}
  void take(job j);

 private:
  struct topic_state {
    // The last one that was found. A name server forgets a topic while its only broker is down.
    topic_route route;
    clock::time_point asked, used;
    bool asking = false, suspect = false;
    std::vector<job> waiting;  // for the first route
    size_t next_queue = 0;
  };
  struct open_batch {
    std::function<void(queue_result)> done;
    std::vector<rejection> rejected = {};
    std::vector<size_t> delivered = {};
    size_t parts = 0;
    queue_result result = {};

    void answer() {
      result.rejected = std::move(rejected);
      if (result.what != outcome::ok) result.delivered = std::move(delivered);
      done(std::move(result));
    }
  };

  sleep turn() override;
  void finish() override { client_.close(); }
  void refresh(const std::string& topic, topic_state& t);
  void send(topic_state& t, job& j);
  void send_to(topic_state& t, const std::string& topic, size_t queue_index,
               const std::vector<const queue_message*>& messages,
               std::function<void(queue_result)> done);
  broker_outages::choice rotate(topic_state& t);

  const bool accepts_unreplicated_;
  client client_;
  const std::string group_;
  std::map<std::string, topic_state> topics_;
  broker_outages outages_;
  clock::time_point used_;
};

void producer::take(job j) {
  j.topic = client_.wire_name(j.topic);
  if (auto why = topic_fault(j.topic); !why.empty())
    return j.done({outcome::misconfigured, 0, std::move(why)});
  used_ = clock::now();
  auto& [topic, t] = *topics_.try_emplace(j.topic).first;
  t.used = used_;
  if (!t.route.writable.empty()) return send(t, j);
  t.waiting.push_back(std::move(j));
  refresh(topic, t);
}

void producer::refresh(const std::string& topic, topic_state& t) {
  if (std::exchange(t.asking, true)) return;
  t.suspect = false;
  client_.route(topic, [this, &t](const queue_result& r, topic_route route) {
    t.asking = false;
    t.asked = clock::now();
    if (r.what == outcome::ok) t.route = std::move(route);
    for (job& j : std::exchange(t.waiting, {})) {
      if (!t.route.writable.empty())
        send(t, j);
      else
        j.done(r.what == outcome::ok ? topic_closed(j.topic, false) : r);
    }
  });
}

broker_outages::choice producer::rotate(topic_state& t) {
  const auto& queues = t.route.writable;
  t.next_queue = (t.next_queue + 1) % queues.size();
  if (outages_.empty()) return {t.next_queue, std::nullopt};
  std::vector<std::string_view> addresses;
  addresses.reserve(queues.size());
  for (const write_queue& q : queues) addresses.emplace_back(t.route.brokers[q.broker].address);
  const auto chosen = outages_.choose(addresses, t.next_queue, clock::now());
  t.next_queue = chosen.target;
  return chosen;
}

void producer::send(topic_state& t, job& j) {
  const auto batch = std::make_shared<open_batch>(open_batch{std::move(j.done)});
  std::map<size_t, std::vector<const queue_message*>> parts;
  const auto [any_queue, probe] = j.ordered ? broker_outages::choice{} : rotate(t);
  for (size_t i = 0; i < j.messages.size(); ++i) {
    queue_message& m = j.messages[i];
    if (auto why = refusal(m); !why.empty()) {
      batch->rejected.push_back({i, 0, "send: " + why});
      continue;
    }
    if (j.ordered) m.message_group = wire_group(message_group_of(client_id_in(m)));
    parts[j.ordered ? queue_of_key(t.route, m.message_group) : any_queue].push_back(&m);
  }
  if (parts.empty()) return batch->answer();
  batch->parts = parts.size();
  for (const auto& [index, messages] : parts) {
    std::vector<size_t> indexes;
    indexes.reserve(messages.size());
    for (const queue_message* m : messages)
      indexes.push_back(static_cast<size_t>(m - j.messages.data()));
    send_to(t, j.topic, index, messages, [batch, indexes = std::move(indexes)](queue_result r) {
      if (r.what == outcome::ok)
        batch->delivered.insert(batch->delivered.end(), indexes.begin(), indexes.end());
      batch->result = worse_result(std::move(batch->result), std::move(r));
      if (--batch->parts == 0) batch->answer();
    });
  }
  if (probe) send_to(t, j.topic, *probe, {parts[any_queue].front()}, [](const queue_result&) {});
}

void producer::send_to(topic_state& t, const std::string& topic, size_t queue_index,
                       const std::vector<const queue_message*>& messages,
                       std::function<void(queue_result)> done) {
  const write_queue& queue = t.route.writable[queue_index];
  const broker_route& broker = t.route.brokers[queue.broker];
  client_.call(
      {broker.address, topic, group_},
      send_request({group_, topic, broker.name, queue.id}, messages, wall_clock_ms()),
      [this, &t, address = broker.address, done = std::move(done)](queue_result r, const frame&) {
        r = judge_unreplicated(std::move(r), accepts_unreplicated_);
        if (r.what != outcome::ok && r.what != outcome::refused) t.suspect = true;
        outages_.note(address, r, clock::now());
        done(std::move(r));
      });
}

io_thread::sleep producer::turn() {
  const auto now = clock::now();
  if (now - used_ > sender_idle_max) {
    client_.close();
    topics_.clear();
    return {std::chrono::hours(1)};
  }
  // Brokers accept messages for a topic that is closed for writing, so only the route tells.
  for (auto& [topic, t] : topics_) {
    if (now - t.used > sender_idle_max)
      t.route = {};
    else if (now - t.asked >= (t.suspect ? retry_pause : route_age_max))
      refresh(topic, t);
  }
  const auto wait = client_.turn();
  return {wait, {client_.fd(), POLLIN, 0}};
}

namespace {

class sender_queue final : public sink_queue {
 public:
  sender_queue(std::shared_ptr<producer> p, bool ordered)
      : producer_(std::move(p)), ordered_(ordered) {}

  send_limits limits() const override {
    // A broker takes 4 MiB, including up to 256 bytes that it adds to each message.
    return {.messages_max = 1024,
            .bytes_max = size_t{7} << 19,
            .body_bytes_max = rocketmq_body_bytes_max,
            .mixed_properties = true,
            .order = ordering::lanes};
  }
  void send(const std::string& topic, std::vector<queue_message> batch,
            std::function<void(queue_result)> done) override {
    producer::job j{topic, ordered_, std::move(batch), std::move(done)};
    producer_->post([p = producer_.get(), j = std::move(j)](bool open) mutable {
      open ? p->take(std::move(j)) : j.done(connector_closed());
    });
  }
  void close() override { producer_->stop_and_wait(); }

 private:
  const std::shared_ptr<producer> producer_;
  const bool ordered_;
};

}  // namespace

connector::connector(proto::Rocketmq options) : options_(std::move(options)) {
  // The thread has a reference of its own, so the last user has to stop it.
  const auto made = std::make_shared<producer>(options_);
  producer_ = {made.get(), [made](producer*) { made->stop(); }};
}

std::shared_ptr<message_queue> connector::sender(bool ordered) const {
  return std::make_shared<sender_queue>(producer_, ordered);
}

}  // namespace dunlin::rules::remoting
