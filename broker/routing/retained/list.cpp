#include "broker/routing/retained/list.hpp"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "broker/routing/shard.hpp"

namespace dunlin {
namespace {

constexpr size_t topics_per_turn = 4096;
constexpr uint64_t shard_search_ms_max = 1000;

// The pages of all shards; on the first reactor.
struct retained_result {
  operate::retained_query what;
  std::function<void(operate::retained_page)> done;
  size_t due = 0;
  std::vector<operate::retained_page> pages = {};

  void add(operate::retained_page p) {
    pages.push_back(std::move(p));
    if (--due == 0)
      done(operate::join<operate::retained_facts, std::string>(
          std::move(pages), what.most, [](const operate::retained_facts& m) { return m.topic; }));
  }
};

// The search in one shard, on its reactor. The function that waits keeps it alive.
struct shard_search : std::enable_shared_from_this<shard_search> {
  shard_search(node_topology& n, size_t which, std::shared_ptr<retained_result> a)
      : node(n), reactor(*n.reactors[which]), index(which), to(std::move(a)), from(to->what.from) {}

  void go_on() {
    reactor.post([me = shared_from_this()] { me->look(); });
  }
  void look() {
    const uint64_t now = reactor.now_ms();
    if (until_ms == 0) until_ms = now + shard_search_ms_max;
    auto* s = static_cast<shard*>(caf::actor_cast<caf::abstract_actor*>(node.shards[index]));
    core::retained::budget b{.messages = to->what.most - found.items.size(),
                             .topics = topics_per_turn};
    const auto at = s->collect_retained(to->what.filter, from, b, [&](const mqtt::message& m) {
      operate::retained_facts f{std::string(m.topic()), m.qos(), m.payload().size()};
      if (m.expires_ms() != mqtt::message::never) f.expires_ms = m.expires_ms() - now;
      f.payload = m.payload().substr(0, to->what.payload_bytes_max);
      found.items.push_back(std::move(f));
    });
    from = at.next;
    if (!at.done && found.items.size() < to->what.most && now < until_ms) return go_on();
    if (!at.done) found.next = at.next;
    node.reactors[0]->post([me = shared_from_this()] { me->to->add(std::move(me->found)); });
  }

  node_topology& node;
  net::reactor& reactor;
  const size_t index;
  const std::shared_ptr<retained_result> to;
  std::string from;
  uint64_t until_ms = 0;
  operate::retained_page found;
};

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

void list_retained(node_topology& n, operate::retained_query what,
                   std::function<void(operate::retained_page)> done) {
  const auto a = std::make_shared<retained_result>(
      retained_result{std::move(what), std::move(done), n.shards.size()});
  for (size_t i = 0; i < n.shards.size(); ++i) std::make_shared<shard_search>(n, i, a)->go_on();
}

void delete_retained(node_topology& n, const operate::retained_page& p,
                     std::function<void()> done) {
  std::vector<publish_batch> batches(n.shards.size());
  for (const auto& m : p.items)
    batches[n.shard_of(m.topic)].items.push_back(
        {mqtt::message::make({.topic = m.topic, .payload = {}, .qos = 1, .retain = true}),
         core::incoming::no_slot,
         {}});
  publisher_actor waiting;
  if (n.inboxes)
    waiting =
        spawn_pinned<deletion>(n.shards[0].home_system(), *n.reactors[0], batches.size(), done);
  for (size_t i = 0; i < batches.size(); ++i) {
    batches[i].from.what = core::publisher::kind::rule;  // it also goes to the other nodes
    caf::send_as(waiting, n.shards[i], std::move(batches[i]));
  }
  if (!waiting) done();
}

}  // namespace dunlin
