#include "broker/modes/disk/session/stored_wills.hpp"

#include <algorithm>
#include <memory>
#include <utility>

#include "broker/modes/disk/session/storage.hpp"
#include "broker/routing/store/kept_records.hpp"
#include "broker/session/ownership/registry.hpp"
#include "broker/session/ownership/wills.hpp"

namespace dunlin {
namespace {

publish_orphan to_orphan(const store::kept_will& w) {
  return {w.client_id, std::make_shared<const core::will>(w.what)};
}

// A session ends after its registry has freed the client ID. So the record that it has removed may
// have been that of a newer session.
void rewrite_will_of_successor(session_base& former) {
  auto task = [client_id = std::string(former.client_id()), id = former.id()](registry& r) {
    const registry_entry* e = r.find(client_id);
    if (!e || e->who.id() == id) return;
    r.send(e->who, session_task{[](session& s) {
             if (s.state().has_will()) s.ownership().will_changed(s);
           }});
  };
  caf::anon_send(former.node().registry_for(former.client_id()), registry_task{std::move(task)});
}

}  // namespace

stored_wills::~stored_wills() { disk_storage::of(node_).set_wills(nullptr); }

void stored_wills::begin() {
  store::node_store& disk = *node_.disk;
  store::request r;
  for (store::kept_will& w : std::exchange(disk.kept().wills, {})) {
    store::make_orphan(disk.new_queue(), w, disk.clock_ms(), r.changes);
    std::string client_id = w.client_id;
    wills_.emplace(std::move(client_id), std::move(w));
  }
  if (!r.changes.empty()) disk.write(std::move(r));
  count_ = wills_.size();
  disk_storage::of(node_).set_wills(this);
  node_.reactors[0]->post([this] { schedule(); });
}

// The delay of a client that was connected counts from the first start at which it could return.
void stored_wills::schedule() {
  const uint64_t now_ms = node_.reactors[0]->now_ms();
  const int64_t clock_ms = node_.disk->clock_ms();
  const uint64_t grace_ms = node_.limits().will_grace_s() * uint64_t{1000};
  const std::lock_guard lock(mutex_);
  store::request r;
  for (auto& [client_id, w] : wills_) {
    if (w.due_ms == 0) {
      w.due_ms = clock_ms + static_cast<int64_t>(now_ms) + w.what.delay_s * int64_t{1000};
      r.changes.push_back(store::put_orphan(w, clock_ms));
    }
    // In a cluster the client may be at another node, or that node may have published the will.
    const uint64_t earliest_ms = now_ms + (w.was_lost && !node_.clustered ? 0 : grace_ms);
    const auto due_ms = static_cast<uint64_t>(std::max<int64_t>(w.due_ms - clock_ms, 0));
    due_.emplace(std::max(due_ms, earliest_ms), std::pair(client_id, w.key));
  }
  if (!r.changes.empty()) node_.disk->write(std::move(r));
  if (!due_.empty()) node_.reactors[0]->timers().set(timer_, due_.begin()->first);
}

stored_wills::by_client::iterator stored_wills::remove(by_client::iterator w, store::request& r) {
  r.changes.push_back(store::remove_orphan(w->second));
  --count_;
  return wills_.erase(w);
}

stored_wills::by_client::iterator stored_wills::find(const std::string& client_id,
                                                     const std::string& key) {
  const auto [first, last] = wills_.equal_range(client_id);
  const auto w = std::find_if(first, last, [&](const auto& i) { return i.second.key == key; });
  return w == last ? wills_.end() : w;
}

// Moves the session's will to a record of its own, which no later connection replaces.
store::kept_will stored_wills::separate(session_base& s, const core::will& w, uint32_t delay_s,
                                        bool was_lost) {
  store::node_store& disk = *node_.disk;
  const int64_t now_ms = disk.clock_ms() + static_cast<int64_t>(s.home().now_ms());
  store::kept_will kept{std::string(s.client_id()), w, store::remove_will(s.client_id()).key,
                        now_ms + delay_s * int64_t{1000}, was_lost};
  store::request r;
  store::make_orphan(disk.new_queue(), kept, disk.clock_ms(), r.changes);
  disk.write(std::move(r));
  rewrite_will_of_successor(s);
  return kept;
}

// A removal that a power failure undoes only repeats the will, so it needs no sync.
std::function<void()> stored_wills::remove_when_routed(const store::kept_will& w) {
  ++*routing_;
  return [&node = node_, routing = routing_, removal = store::remove_orphan(w)] {
    node.disk->write({.changes = {removal}, .sync = store::sync_need::not_for_changes});
    --*routing;
  };
}

void stored_wills::route(session_base& s, const core::will& w, uint32_t delay_s) {
  publish_taken_will(s, w, delay_s, remove_when_routed(separate(s, w, delay_s, true)));
}

void stored_wills::delay(session_base& s, const core::will& w, uint32_t delay_s) {
  const std::lock_guard lock(mutex_);
  const auto added = wills_.emplace(s.client_id(), separate(s, w, delay_s, false));
  ++count_;
  node_.reactors[0]->post([this, due_ms = s.home().now_ms() + delay_s * uint64_t{1000},
                           which = std::pair(added->first, added->second.key)] {
    due_.emplace(due_ms, which);
    node_.reactors[0]->timers().set(timer_, due_.begin()->first);
  });
}

stored_wills::by_client::iterator stored_wills::publish(registry& r, by_client::iterator w) {
  publish_recovered_will(r, to_orphan(w->second), remove_when_routed(w->second));
  --count_;
  return wills_.erase(w);
}

void stored_wills::publish_if_waiting(registry& r, const std::string& client_id,
                                      const std::string& key) {
  const std::lock_guard lock(mutex_);
  const auto w = find(client_id, key);
  if (w == wills_.end()) return;
  if (const registry_entry* e = r.find(client_id); !e || !e->supersedes(w->second.what)) {
    publish(r, w);
    return;
  }
  store::request removal;
  remove(w, removal);
  node_.disk->write(std::move(removal));
}

// The registry of the client knows whether it has come back at another node.
void stored_wills::publish_due() {
  const std::lock_guard lock(mutex_);
  store::request r;
  const auto end = due_.upper_bound(node_.reactors[0]->now_ms());
  for (auto d = due_.begin(); d != end; d = due_.erase(d)) {
    const auto w = find(d->second.first, d->second.second);
    if (w == wills_.end()) continue;
    if (!node_.clustered) {
      caf::anon_send(node_.registry_for(w->first), registry_task{[which = d->second](registry& at) {
                       if (stored_wills* all = disk_storage::of(at.node()).wills())
                         all->publish_if_waiting(at, which.first, which.second);
                     }});
      continue;
    }
    caf::anon_send(node_.registry_for(w->first), to_orphan(w->second));
    remove(w, r);
  }
  if (!r.changes.empty()) node_.disk->write(std::move(r));
  if (!due_.empty()) node_.reactors[0]->timers().set(timer_, due_.begin()->first);
}

void stored_wills::settle(registry& r, std::string_view client_id,
                          const std::function<bool(const store::kept_will&)>& publishes) {
  if (count_.load() == 0) return;
  const std::lock_guard lock(mutex_);
  store::request removals;
  for (auto [w, last] = wills_.equal_range(client_id); w != last;) {
    const bool is_due = publishes(w->second);
    if (is_due && node_.clustered) publish_recovered_will(r, to_orphan(w->second));
    w = is_due && !node_.clustered ? publish(r, w) : remove(w, removals);
  }
  if (!removals.changes.empty()) node_.disk->write(std::move(removals));
}

void stored_wills::client_connects(registry& r, std::string_view client_id, bool clean_start) {
  const int64_t now_ms = node_.disk->clock_ms() + static_cast<int64_t>(r.home().now_ms());
  settle(r, client_id, [clean_start, now_ms](const store::kept_will& w) {
    return w.was_lost && (clean_start || w.due_ms <= now_ms);
  });
}

void stored_wills::session_evicted(registry& r, std::string_view client_id) {
  settle(r, client_id, [](const store::kept_will&) { return true; });
}

void stored_wills::forget() {
  const std::lock_guard lock(mutex_);
  store::request r;
  for (auto w = wills_.begin(); w != wills_.end();) w = remove(w, r);
  due_.clear();
  if (!r.changes.empty()) node_.disk->write(std::move(r));
}

}  // namespace dunlin
