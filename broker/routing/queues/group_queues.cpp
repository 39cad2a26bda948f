#include "broker/routing/queues/group_queues.hpp"

#include <algorithm>
#include <atomic>
#include <utility>

#include "base/log.hpp"
#include "runtime/counters.hpp"

namespace dunlin {
namespace {

void run_in_all_shards(routing_context& n, const std::function<void(group_queues&)>& f,
                       std::function<void()> done) {
  const auto left = std::make_shared<std::atomic<size_t>>(n.shards.size());
  const queue_task task{[f, left, done = std::move(done)](group_queues& q) {
    f(q);
    if (--*left == 0) done();
  }};
  for (const shard_actor& s : n.shards) caf::anon_send(s, task);
}

}  // namespace

// The second round follows what the shards have told each other in the first.
void apply_queue_settings(routing_context& n, std::function<void()> done) {
  if (!n.queues) return done();
  run_in_all_shards(n, &group_queues::apply_settings, [&n, done = std::move(done)] {
    run_in_all_shards(
        n, [](group_queues&) {}, done);
  });
}

group_queues::entry* group_queues::find(const group_name& g) {
  if (all_.empty()) return nullptr;
  const auto found = all_.find(g.share());
  if (found == all_.end()) return nullptr;
  const group_name& known = found->second.queue->name();
  const bool is_same = known.name.view() == g.name.view() && known.filter.view() == g.filter.view();
  return is_same ? &found->second : nullptr;
}

// Null: the queue is in another shard, or cannot exist.
group_queues::entry* group_queues::open(const group_name& g) {
  if (entry* e = find(g)) return e;
  if (g.home_shard(node_) != home_.index()) return nullptr;
  if (!node_.queues->open(g)) {
    log::error("share_has_no_queue",
               {{"share", g.text()},
                {"hint", "its hash equals that of another shared subscription. Rename the group"}});
    return nullptr;
  }
  const uint32_t share = g.share();
  entry& e = all_[share];
  e.queue = std::make_unique<group_queue>(home_, node_, g, [this, share] {
    mark(share);
    next_run_.ask();
  });
  if (group* known = groups_.find(g.name, g.filter)) {
    // The member that has got the messages so far joins first, and so gets the next ones.
    const bool is_sticky =
        node_.in_force().topics.strategy_of(g.name.view()) == core::share_strategy::sticky;
    const group::member* first =
        is_sticky ? known->of.pick(core::share_strategy::sticky, 0) : nullptr;
    if (first) e.queue->members().join(*first);
    for (const group::member& m : known->of.members())
      if (&m != first) e.queue->members().join(m);
  }
  mark(share);
  return &e;
}

void group_queues::mark(uint32_t share) {
  if (!std::exchange(all_.at(share).is_due, true)) due_.push_back(share);
}

// -- from the shard -----------------------------------------------------------

void group_queues::join(group& g, const group::member& m) {
  if (!node_.queues) return;
  if (m.is_withheld) return leave(g, m.to->status);
  const group_name name{g.filter, g.name};
  entry* e = node_.in_force().topics.queue_of(g.name.view()) ? open(name) : find(name);
  if (!e) return;
  e->queue->members().join(m);
  e->queue->set_withheld(false);
  mark(g.share);
  if (has_started_ && !e->gets_messages && e->queue->wants_new_messages(false)) set_route(*e, true);
}

void group_queues::leave(group& g, const receiver_status* member) {
  const auto& left = g.of.members();
  const bool is_withheld = !left.empty() && std::ranges::all_of(left, &group::member::is_withheld);
  const group_name name{g.filter, g.name};
  entry* e = is_withheld ? open(name) : find(name);
  if (!e) return;
  e->queue->members().leave(member);
  e->queue->set_withheld(is_withheld);
  mark(g.share);
  if (is_withheld && !e->gets_messages) set_route(*e, true);
}

// A queue outlives all that the shards send to it.
void group_queues::take(deliver& d) {
  const uint32_t share = d.items.front().share;
  all_.at(share).queue->take(d);
  mark(share);
}

// -- in a queue_task ----------------------------------------------------------

void group_queues::add(std::shared_ptr<backlog_part> part) {
  const uint32_t share = part->group.share();
  entry& e = *open(part->group);
  node_.queues->close(share);
  e.queue->add(std::move(part));
  mark(share);
}

void group_queues::restore(std::shared_ptr<backlog_part> part) {
  home_.count().published.add(part->first.size() + part->rest->length().messages);
  const uint32_t share = part->group.share();
  const bool sets_rate = part->sets_rate;
  add(std::move(part));
  if (sets_rate) all_.at(share).queue->resume_pacing();
}

void group_queues::take(uint32_t share, const member_report& r) {
  const auto found = all_.find(share);
  if (found == all_.end()) return;
  found->second.queue->members().take(r);
  mark(share);
}

void group_queues::apply_settings() {
  has_started_ = true;
  const topic_settings& topics = node_.in_force().topics;
  for (const auto& [name, keys] : topics.shared_queues)
    for (const std::string& filter : keys.filters)
      open({core::filter_ptr(filter), core::shared_text(name)});
  for (const auto& [key, g] : groups_.by_key())
    if (topics.queue_of(g->name.view())) open({g->filter, g->name});
  for (const auto& [share, e] : all_) mark(share);
  run();
}

void group_queues::discard(const group_name& g) {
  entry* e = find(g);
  if (!e || e->queue->is_declared()) return;
  e->queue->discard();
  mark(g.share());
}

// -- at the end of a turn -----------------------------------------------------

void group_queues::run() {
  for (const uint32_t share : std::exchange(due_, {})) run(share);
}

void group_queues::run(uint32_t share) {
  const auto found = all_.find(share);
  if (found == all_.end()) return;
  entry& e = found->second;
  e.is_due = false;
  if (!has_started_) return;
  group_queue& q = *e.queue;
  q.run();
  const bool wants = q.wants_new_messages(e.gets_messages);
  if (wants != e.gets_messages && (wants || e.unconfirmed == 0)) set_route(e, wants);
  if (e.gets_messages || e.unconfirmed > 0 || !q.is_unused()) return;
  q.end();
  all_.erase(found);
  node_.queues->close(share);
}

// A shard confirms the end of a route after the last messages that it has sent to the queue.
void group_queues::set_route(entry& e, bool gets_messages) {
  e.gets_messages = gets_messages;
  const group_name& name = e.queue->name();
  const auto status = gets_messages ? e.queue->status() : nullptr;
  const auto set = [name, status, owner = home_.index()](group_queues& in) {
    const bool is_set = in.route_(name, status);
    if (status) return;
    caf::anon_send(
        in.node_.shards[owner],
        queue_task{[share = name.share(), is_set](group_queues& q) { q.confirm(share, is_set); }});
  };
  const bool is_everywhere = node_topology::in_every_shard(name.filter.view());
  if (!gets_messages) e.unconfirmed += is_everywhere ? node_.shards.size() : 1;
  for (size_t i = 0; is_everywhere && i < node_.shards.size(); ++i)
    if (i != home_.index()) caf::anon_send(node_.shards[i], queue_task{set});
  set(*this);
}

void group_queues::confirm(uint32_t share, bool has_ended) {
  entry& e = all_.at(share);
  --e.unconfirmed;
  if (!has_ended && !e.gets_messages) set_route(e, true);
  mark(share);
}

}  // namespace dunlin
