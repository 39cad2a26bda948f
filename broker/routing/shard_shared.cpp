// Messages for shared subscriptions: one member gets each, and another one when that member leaves.
#include <algorithm>
#include <utility>

#include "broker/core/route_table.hpp"
#include "broker/mqtt/topic.hpp"
#include "broker/routing/admission/admission.hpp"
#include "broker/routing/shard.hpp"
#include "runtime/spawn_function.hpp"

namespace dunlin {
namespace {

// Stands in for a publisher: the former member's copies go when another node has the new ones.
caf::strong_actor_ptr write_when_accepted(caf::actor_system& system, net::reactor& home,
                                          routing_context& n, const store::request& r) {
  return caf::actor_cast<caf::strong_actor_ptr>(
      spawn_function(system, [&home, &n, r](function_actor* self) -> caf::behavior {
        return {[&home, &n, r, self](const accepted&) {
          home.post([&n, r] { n.disk->write(r); });
          self->quit();
        }};
      }));
}

}  // namespace

void shard::route_to_group(group& g, const publish_item& item, const core::publisher& from,
                           size_t expected, bool again) {
  if (batch_routes_ && item.for_inboxes && batch_routes_->has_group(g.name.view(), g.filter.view()))
    return;  // its members take the message from the group's inbox
  if (g.queue) [[unlikely]] {
    if (item.msg->qos() > 0) return route_to_queue(g, item, from, expected, again);
    if (g.of.members().empty()) return nobody_subscribes(item, from);
  }
  group::member* m =
      groups_.pick(g, item.routed_to(), from, settings_->topics, node_.inboxes.get());
  if (!m) return;
  if (m->is_withheld) [[unlikely]] {
    auto& all = g.of.members();
    const auto other = std::ranges::find(all, false, &group::member::is_withheld);
    // Without another member, the group's queue takes the messages. Until this shard knows that
    // queue, the withheld member passes them on to the queue's shard.
    if (other != all.end())
      m = &*other;
    else if (item.msg->qos() == 0 ||
             group_name{g.filter, g.name}.home_shard(node_) == home().index())
      return nobody_subscribes(item, from);
  }
  // All are offline. One whose node is here can give the message to the first that comes back.
  const auto is_here = [](const group::member& i) { return !i.node || !i.node->is_away(); };
  if (auto& all = g.of.members(); !is_here(*m)) [[unlikely]]
    if (const auto other = std::find_if(all.begin(), all.end(), is_here); other != all.end())
      m = &*other;
  // Only the inbox delivers exactly once. Its route was missing, so this member had no SUBACK yet.
  if (m->uses_inbox && item.msg->qos() == 2 && !again) [[unlikely]] {
    auto& all = g.of.members();
    const auto other = std::ranges::find(all, false, &group::member::uses_inbox);
    if (other == all.end()) return nobody_subscribes(item, from);
    m = &*other;
  }
  give(g, *m, item, expected, again);
  const bool is_listed = g.is_listed();
  if (!is_listed)
    (m->node ? static_cast<destination&>(*m->node) : *m->to).is_unlisted_member = true;
  if (node_.admission.has_gates()) [[unlikely]] {
    constexpr uint64_t interval_ms = 50;
    const bool is_crowded =
        m->node ? m->told == core::readiness::congested : has_gate(m->to->status->last_flow());
    if ((is_listed || is_crowded) && home().now_ms() >= g.reported_ms + interval_ms)
      report_members(g);
  }
}

void shard::route_to_queue(group& g, const publish_item& item, const core::publisher& from,
                           size_t expected, bool again) {
  const mqtt::message_ptr& msg = item.msg;
  core::delivery& d =
      outbox_.add_apart(*g.queue, msg, msg->qos(), msg->retain() && !again, 0, expected);
  d.share = g.share;
  d.exempt = again;
  if (!from.client_id.empty() &&
      settings_->topics.strategy_of(g.name.view()) == core::share_strategy::hash_client)
    d.subscription_ids = publisher_key(from.client_id.view());
}

bool shard::has_keyed_queue(const group& g) const {
  return g.queue && node_.in_force().topics.queue_of(g.name.view());
}

bool shard::set_queue(const group_name& name, const std::shared_ptr<receiver_status>& status) {
  outbox_.flush();
  last_.valid = false;
  bool created = false;
  group& g = groups_.open(name.name, name.filter, created);
  if (created) index_.add(name.filter, {&g});
  if (g.queue) {
    outbox_.forget_if_unused(*g.queue);  // sends what waits for its chunk
    if (!status && !g.of.members().empty() &&
        core::keeps_order(node_.in_force().topics.strategy_of(g.name.view())) &&
        !group_queue::has_passed_on_all(*g.queue_status))
      return false;
    g.queue->uses = 0;
    outbox_.forget_if_unused(*std::exchange(g.queue, nullptr));
  }
  g.queue_status = status;
  if (!status) {
    remove_if_unused(g);
    return true;
  }
  g.queue = &outbox_.target_of(session_actor(), status.get());
  g.queue->uses = 1;
  g.queue->queue_shard = static_cast<uint16_t>(name.home_shard(node_));
  if (has_keyed_queue(g)) release_kept_messages(g, nullptr);
  return true;
}

// The admission actor knows which members have a gate, but not which others there are.
void shard::report_members(group& g) {
  if (!g.listed) g.listed = std::make_shared<std::atomic<bool>>(false);
  g.reported_ms = home().now_ms();
  node_.admission.post(
      [m = group_members{g.filter, g.name, node_.in_force().topics.strategy_of(g.name.view()),
                         g.candidates(), g.listed}](admission& a) { a.groups().set_members(m); });
}

void shard::give(group& g, group::member& m, const publish_item& item, size_t expected,
                 bool again) {
  if (m.node) return m.node->add_for_member(item, g.filter, g.name, g.text_of(m).to_text());
  const mqtt::message_ptr& msg = item.msg;
  core::delivery& d =
      outbox_.add_apart(*m.to, msg, std::min(m.options.qos, msg->qos()),
                        m.options.retain_as_published && msg->retain() && !again, m.id, expected);
  d.share = g.share;
  d.exempt = again;  // it had its place in a queue already
  if (m.readiness() == core::readiness::offline) d.kept_offline = m.keeps = true;
}

// The member may have left meanwhile: then any other gets the message.
void shard::publish_to_member(dunlin::publish_to_member& p) {
  use_present_settings();
  const auto chosen = member_text::parse(p.member);
  group* g = chosen ? groups_.find(chosen->group, chosen->filter) : nullptr;
  group::member* m = g ? g->find(chosen->client_hash, nullptr) : nullptr;
  if (m) {
    give(*g, *m, p.item, 1, false);
    // The first shard announces the members of filters that stand in every shard.
    if (m->readiness() < m->told)
      send(node_.shards[announces(g->filter) ? home().index() : 0],
           member_changed{g->filter, g->name, m->to->status});
  } else if (g) {
    route_to_group(*g, p.item, {}, 1, false);
  } else {
    nobody_subscribes(p.item, {});
  }
  outbox_.set_publisher({.is_admitted = p.is_admitted, .source = p.source, .report = p.report});
  outbox_.end_batch(current_sender(), p.read, {}, {&p.item, 1});
}

void shard::look_at(const member_changed& c) {
  group* g = groups_.find(c.group, c.filter);
  group::member* m = g ? g->find(c.status) : nullptr;
  if (!m) return;
  const auto is_offline = [](const group::member& i) {
    return i.readiness() == core::readiness::offline;
  };
  const bool has_left = is_offline(*m);
  if (has_left) {
    m->keeps = true;
    outbox_.forget_if_unused(*m->to);  // sends what waits for its chunk
  }
  queues_.join(*g, *m);
  announce_member(*g, *m);
  if (!has_left) release_kept_messages(*g, c.status);
  // The last member keeps its messages. They would come back to it behind newer ones.
  if (has_left && (has_keyed_queue(*g) || !std::ranges::all_of(g->of.members(), is_offline)))
    release_kept_messages(*g, nullptr);
}

void shard::leave(group& g, const group::member& m) {
  const receiver_status* status = m.to ? m.to->status : nullptr;
  g.of.remove(static_cast<size_t>(&m - g.of.members().data()));
  if (status) queues_.leave(g, status);
  remove_if_unused(g);
}

void shard::remove_if_unused(group& g) {
  if (!g.of.members().empty() || g.queue) return;
  index_.remove(g.filter.view(), &g);
  groups_.remove(g);
}

// A member of the group can take messages: offline members release those that they keep.
void shard::release_kept_messages(group& g, const receiver_status* to) {
  for (group::member& m : g.of.members()) {
    if (!m.keeps || m.node || m.to->status == to || m.readiness() != core::readiness::offline)
      continue;
    m.keeps = false;
    send(m.to->who, return_unsent{g.filter, g.name});
  }
}

// The group has got an inbox since the shards dispatched these messages, and its offline members
// are known only there. Removes the messages that go there.
void shard::return_to_inbox(dunlin::dispatch_again& d) {
  publish_batch b{.items = {}, .from = {}, .routes = node_.inboxes->routes.load()};
  if (!b.routes->has_group(d.group.view(), d.filter.view())) return;
  b.only_group = core::shared_text(mqtt::shared_filter{d.group.view(), d.filter.view()}.text());
  std::erase_if(d.messages, [&](const mqtt::message_ptr& m) {
    if (m->qos() == 0 || m->is_relabeled()) return false;  // the writer matches by the topic
    b.items.push_back({.msg = m, .for_inboxes = true});
    return true;
  });
  if (d.counted) home().count().published.sub(b.items.size());  // they count when they leave it
  if (!b.items.empty()) caf::anon_send(node_.inboxes->writer, std::move(b));
}

// The strategy selects the member, unless that one would not store the message. False: no connected
// member would.
bool shard::dispatch_to_stored(group& g, const std::vector<mqtt::message_ptr>& messages) {
  std::vector<group::member*> stored;
  for (group::member& m : g.of.members())
    if (m.stores_and_is_connected()) stored.push_back(&m);
  if (stored.empty()) return false;
  const bool keeps_order = core::keeps_order(settings_->topics.strategy_of(g.name.view()));
  uint64_t turn = 0;
  for (const auto& msg : messages) {
    group::member* m = groups_.pick(g, msg->topic(), {}, settings_->topics, nullptr);
    if (!m->stores_and_is_connected())
      m = stored[(keeps_order ? stable_hash(msg->topic()) : turn++) % stored.size()];
    give(g, *m, {msg->under(msg->topic()), core::incoming::no_slot, {}}, 1, true);
  }
  return true;
}

// Messages that were counted when they were published must not count twice.
void shard::dispatch_again(const dunlin::dispatch_again& d) {
  use_present_settings();
  store::request former{.queue = d.queue};
  const uint32_t share = core::share_of(d.group.view(), d.filter.view());
  const bool is_on_disk = d.queue != 0 && node_.disk;
  if (is_on_disk)
    for (const auto& m : d.messages) former.finished.push_back({m, share});
  group* g = groups_.find(d.group, d.filter);
  const bool needs_stored = d.keep_instead && !(g && g->queue);
  if (needs_stored && !(g && dispatch_to_stored(*g, d.messages))) return d.keep_instead();
  if (g) {
    if (!needs_stored)
      for (const auto& m : d.messages) {
        // The store may have the former member's copy, and knows it by the object.
        const auto item = node_.disk ? m->under(m->topic()) : m;
        route_to_group(*g, {item, core::incoming::no_slot, {}}, {}, 1, true);
      }
    if (d.counted) home().count().published.sub(d.messages.size());
    if (is_on_disk &&
        std::ranges::any_of(g->of.members(), [](const auto& m) { return m.node != nullptr; }))
      return outbox_.end_batch(write_when_accepted(system(), home(), node_, former), 0, {});
    // In one write, so that a crash leaves the message with exactly one member.
    outbox_.to_store().replace(former);
    outbox_.end_batch_with({});
  } else {
    home().count().dropped[metrics::drop_reason::no_subscriber].add(d.messages.size());
    if (!d.counted) home().count().published.add(d.messages.size());
    if (is_on_disk) node_.disk->write(std::move(former));
  }
  if (is_on_disk) outbox_.flush();
}

}  // namespace dunlin
