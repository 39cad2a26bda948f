#include "broker/modes/disk/session/orderly_stop.hpp"

#include <algorithm>
#include <future>
#include <mutex>
#include <set>
#include <utility>
#include <vector>

#include "broker/modes/disk/session/storage.hpp"
#include "broker/modes/disk/session/stored_wills.hpp"
#include "broker/routing/queues/backlog.hpp"
#include "broker/routing/shard.hpp"
#include "broker/session/ownership/registry.hpp"

namespace dunlin {
namespace {

using flight_stage = core::outgoing::stage;

template <class Actor, class Handle>
Actor& stopped_actor(const Handle& h) {
  return *static_cast<Actor*>(caf::actor_cast<caf::abstract_actor*>(h));
}

bool has_received_all_retained(const node_context& n, session& s) {
  if (!s.deliveries().awaits_retained() || s.deliveries().take_lost_retained() ||
      s.status().arriving.load() > 0)
    return false;
  return std::ranges::none_of(n.shards, [&](const shard_actor& who) {
    return stopped_actor<shard>(who).has_retained_for(&s.status());
  });
}

}  // namespace

// -- the node stops -----------------------------------------------------------

// Each question holds a reference, so the round is over when only one is left.
struct pending_publishers::round {
  std::mutex mutex;
  std::vector<session_actor> pending;

  static void ask(const std::shared_ptr<round>& r, const session_actor& who) {
    caf::anon_send(who, session_task{[r](session& s) {
                     if (s.state().from_client.unanswered() == 0) return;
                     const std::lock_guard lock(r->mutex);
                     r->pending.push_back(caf::actor_cast<session_actor>(&s));
                   }});
  }
};

pending_publishers::pending_publishers(node_context& n)
    : node_(n), round_(std::make_shared<round>()) {
  for (const registry_actor& who : n.registries)
    caf::anon_send(who, registry_task{[r = round_](registry& all) {
                     all.sessions().for_each([&](const registry_entry& e) {
                       if (e.has_connected() && e.status()->is_stored()) round::ask(r, e.who);
                     });
                   }});
}

bool pending_publishers::none() {
  if (round_.use_count() > 1) return false;
  std::vector<session_actor> pending;
  {
    const std::lock_guard lock(round_->mutex);
    pending.swap(round_->pending);
  }
  for (const session_actor& who : pending) round::ask(round_, who);
  const stored_wills* wills = node_.disk ? disk_storage::of(node_).wills() : nullptr;
  return pending.empty() && !(wills && wills->is_routing());
}

store::checkpoint take_checkpoint(client_host& s, bool has_all_retained) {
  const core::outgoing& to_client = s.state().to_client;
  store::checkpoint c{.first_sequence = to_client.first_sequence(),
                      .qos2 = s.state().from_client.stored_qos2(),
                      .out_of_step = s.connects().out_of_step(),
                      .has_all_retained = has_all_retained};
  const auto& backlogs = s.node().disk->long_queues(s.home().index());
  if (const auto found = backlogs.find(s.status().queue); found != backlogs.end())
    c.maybe_sent = static_cast<uint32_t>(found->second->maybe_sent());
  // Queued retained messages are not in the store. If some are still in the shards, the client
  // gets all of them again, and the checkpoint needs none.
  size_t needed = 0;
  to_client.for_each_from(0, [&](const core::delivery& d, flight_stage at, bool in_flight) {
    if (!in_flight && !has_all_retained) return false;
    if (in_flight || d.qos > 0) c.items.push_back({{d, at, in_flight}});
    if (in_flight || (d.qos > 0 && !d.stored)) needed = c.items.size();
    return true;
  });
  c.items.resize(needed);
  return c;
}

void write_checkpoint(node_context& n) {
  if (!n.disk) return;
  // The store numbers the messages on its own thread.
  const auto numbered = std::make_shared<std::promise<void>>();
  n.disk->write({}, [numbered](bool) { numbered->set_value(); });
  numbered->get_future().wait();
  store::checkpoint_writer out(n.disk->clock_ms());
  for (const auto& [queue, c] : disk_storage::of(n).take_unloaded()) out.add(queue, c);
  for (const registry_actor& who : n.registries)
    stopped_actor<registry>(who).sessions().for_each([&](const registry_entry& e) {
      session& s = *session_of(e.who);
      // One that is halfway between two nodes comes back as after a crash.
      if (s.status().is_stored() && !s.is_transferring())
        out.add(s.status().queue, take_checkpoint(s, has_received_all_retained(n, s)));
    });
  n.disk->write({.changes = out.take()});
  // A delayed message that became due later may have missed a rule, and is published again.
  for (const shard_actor& who : n.shards)
    if (auto done = stopped_actor<shard>(who).delayed().take_published(n.drain_began_ms);
        !done.empty())
      n.disk->write({.changes = std::move(done)});
}

// -- the node starts ----------------------------------------------------------

void claim_checkpointed(store::stored_session& s) {
  using key = std::pair<uint64_t, uint32_t>;  // a message's number and share
  std::set<key> listed, claimed;
  for (const store::checkpoint::item& i : s.exchanges->items)
    if (i.number != 0 && i.message.d.msg) listed.emplace(i.number, i.message.d.share);
  const auto claim = [&](uint64_t number, uint32_t share) {
    return listed.contains({number, share}) && claimed.emplace(number, share).second;
  };
  const auto end =
      std::remove_if(s.waiting.begin(), s.waiting.end(),
                     [&](const core::long_queue::stored& m) { return claim(m.number, m.share()); });
  s.waiting = s.waiting.first(static_cast<size_t>(end - s.waiting.begin()));
  std::erase_if(s.messages,
                [&](const core::delivery& d) { return claim(d.msg->number(), d.share); });
  // A message that the store has lost keeps its place, so that the others keep their identifiers.
  for (auto& [m, number] : s.exchanges->items)
    if (number != 0 && !claimed.contains({number, m.d.share}))
      m = {{}, flight_stage::done, m.in_flight};
}

void resume_messages(client_host& s, store::checkpoint& c) {
  uint64_t unfinished = 0;
  for (auto& [m, number] : c.items) {
    if (m.at == flight_stage::published)
      ++unfinished;
    else if (!m.in_flight)
      continue;
    s.state().to_client.restore(std::move(m.d), m.at, m.in_flight);
  }
  s.home().count().published.add(unfinished);
  s.home().count().queued.add(unfinished);
  // The mark on the disk stays until the client has acknowledged them, in case of a crash.
  if (c.has_all_retained) s.deliveries().take_lost_retained();
}

}  // namespace dunlin
