// Lists and deletes retained messages for operators.
#include <algorithm>
#include <ranges>
#include <utility>
#include <vector>

#include "broker/api/http/proto_json.hpp"
#include "broker/node/providers/local_topics.hpp"
#include "broker/routing/shard.hpp"

namespace dunlin {
namespace {

constexpr size_t topics_per_turn = 4096;
constexpr uint64_t shard_search_ms_max = 1000;

using retained_page = operate::page<api::RetainedMessage, std::string>;

api::RetainedMessage describe_retained(const mqtt::message& m, const api::retained_query& what,
                                       uint64_t now_ms) {
  api::RetainedMessage to;
  to.set_topic(api::clean(m.topic()));
  to.set_qos(m.qos());
  to.set_bytes(static_cast<double>(m.payload().size()));
  if (m.expires_ms() != mqtt::message::never)
    to.set_expires_s(static_cast<double>(m.expires_ms() - now_ms) / 1000);
  if (what.payload_bytes_max) api::set_body(m.payload().substr(0, *what.payload_bytes_max), to);
  return to;
}

api::task<retained_page> search_shard(node_topology& n, size_t index, api::retained_query what) {
  net::reactor& r = *n.reactors[index];
  retained_page found;
  co_await api::on_reactor(r);
  for (const uint64_t until_ms = r.now_ms() + shard_search_ms_max;;) {
    core::retained::budget b{.messages = what.most - found.items.size(), .topics = topics_per_turn};
    const auto at =
        shard_on(n, index).collect_retained(what.filter, what.from, b, [&](const mqtt::message& m) {
          found.items.push_back(describe_retained(m, what, r.now_ms()));
        });
    if (at.done) co_return found;
    what.from = at.next;
    if (found.items.size() >= what.most || r.now_ms() >= until_ms) break;
    co_await api::on_reactor(r);
  }
  found.next = what.from;
  co_return found;
}

// Stands in for a publisher, and calls `done` when all its batches are accepted.
class deletion : public pinned<publisher_actor::base> {
 public:
  deletion(caf::actor_config& c, size_t batches, std::function<void()> done)
      : pinned(c), due_(batches), done_(std::move(done)) {}

  behavior_type make_behavior() override {
    return {[this](const accepted&) {
      if (--due_ > 0) return;
      done_();
      quit();
    }};
  }

 private:
  size_t due_;
  std::function<void()> done_;
};

}  // namespace

api::task<api::RetainedMessages> list_retained(node_topology& n, api::retained_query what) {
  auto pages = co_await api::when_all(std::views::iota(0uz, n.shards.size()),
                                      [&](size_t i) { return search_shard(n, i, what); });
  retained_page all = operate::join(std::move(pages), what.most,
                                    [](const api::RetainedMessage& m) { return m.topic(); });
  api::RetainedMessages out;
  for (api::RetainedMessage& m : all.items) *out.add_messages() = std::move(m);
  out.set_next(api::clean(all.next.value_or("")));
  co_return out;
}

api::task<> delete_retained(node_topology& n, std::vector<std::string> topics) {
  std::vector<publish_batch> batches(n.shards.size());
  for (const std::string& topic : topics)
    batches[n.shard_of(topic)].items.push_back(
        {mqtt::message::make({.topic = topic, .payload = {}, .qos = 1, .retain = true}),
         core::incoming::no_slot,
         {}});
  co_await api::callback<>([&](auto& done) {
    publisher_actor waiting;
    if (n.inboxes)
      waiting =
          spawn_pinned<deletion>(n.shards[0].home_system(), *n.reactors[0], batches.size(), done);
    for (size_t i = 0; i < batches.size(); ++i) {
      batches[i].from.what = core::publisher::kind::rule;  // it also goes to the other nodes
      caf::send_as(waiting, n.shards[i], std::move(batches[i]));
    }
    if (!waiting) done();
  });
}

}  // namespace dunlin
