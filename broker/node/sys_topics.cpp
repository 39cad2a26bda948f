#include "broker/node/sys_topics.hpp"

namespace dunlin {

void sys_topics::start() {
  started_at_ = std::chrono::steady_clock::now();
  interval_changed();
}

void sys_topics::interval_changed() {
  node_.reactors[0]->post([this] { publish(); });
}

void sys_topics::publish_one(const std::string& name, const std::string& value) {
  const std::string topic = "$SYS/broker/" + name;
  publish_batch b;
  b.items.push_back(
      {mqtt::message::make({.topic = topic, .payload = value, .qos = 0, .retain = true}),
       core::incoming::no_slot,
       {}});
  caf::anon_send(node_.shards[node_.shard_of(topic)], std::move(b));
}

void sys_topics::publish() {
  timer_.cancel();
  if (node_.limits().sys_interval_s() == 0) return;
  using std::to_string;
  auto sum = [this](auto of) {
    uint64_t n = of(database_counts_);
    for (const auto& r : node_.reactors) n += of(r->count());
    return to_string(n);
  };
  using counters = metrics::counters;
  const auto uptime = std::chrono::steady_clock::now() - started_at_;
  publish_one("version", "dunlin " + version_);
  publish_one(
      "uptime",
      to_string(std::chrono::duration_cast<std::chrono::seconds>(uptime).count()) + " seconds");
  publish_one("clients/connected", sum([](counters& c) { return c.connections.value(); }));
  publish_one("clients/total", sum([](counters& c) { return c.sessions.value(); }));
  publish_one("subscriptions/count", sum([](counters& c) { return c.subscriptions.value(); }));
  publish_one("retained messages/count",
              sum([](counters& c) { return c.retained_messages.value(); }));
  publish_one("messages/received", sum([](counters& c) {
                return c.received[0].value() + c.received[1].value() + c.received[2].value();
              }));
  publish_one("messages/sent", sum([](counters& c) {
                return c.sent[0].value() + c.sent[1].value() + c.sent[2].value();
              }));
  publish_one("messages/queued", sum([](counters& c) { return c.queued.value(); }));
  publish_one("messages/delayed", sum([](counters& c) { return c.delayed.value(); }));
  publish_one("bytes/received", sum([](counters& c) { return c.bytes_received.value(); }));
  publish_one("bytes/sent", sum([](counters& c) { return c.bytes_sent.value(); }));
  node_.reactors[0]->timers().set(
      timer_, node_.reactors[0]->now_ms() + node_.limits().sys_interval_s() * 1000ull);
}

}  // namespace dunlin
