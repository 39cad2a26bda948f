#include "broker/session/storage/disk/stored_wills.hpp"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "broker/store/kept_records.hpp"

namespace dunlin {
namespace {

constexpr uint64_t patience_ms = 5000;  // as for clients of a node that has died

}  // namespace

void stored_wills::begin() {
  store::node_store& disk = *node_.disk;
  store::request r;
  auto all = std::make_shared<std::vector<store::kept_will>>(std::exchange(disk.kept().wills, {}));
  for (store::kept_will& w : *all)
    store::make_orphan(disk.new_queue(), w, disk.clock_ms(), r.changes);
  if (!r.changes.empty()) disk.write(std::move(r));
  node_.reactors[0]->post([this, all] {
    const uint64_t now = node_.reactors[0]->now_ms();
    for (store::kept_will& w : *all)
      waiting_.emplace(now + std::max<uint64_t>(patience_ms, w.what.delay_s * 1000ull),
                       std::move(w));
    arm();
  });
}

void stored_wills::arm() {
  if (!waiting_.empty()) node_.reactors[0]->timers().set(timer_, waiting_.begin()->first);
}

// The registry of the client knows whether it has come back.
void stored_wills::publish_due() {
  store::request r;
  const auto end = waiting_.upper_bound(node_.reactors[0]->now_ms());
  for (auto w = waiting_.begin(); w != end; w = waiting_.erase(w)) {
    r.changes.push_back(store::remove_orphan(w->second));
    caf::anon_send(node_.registry_for(w->second.client_id),
                   publish_orphan{w->second.client_id,
                                  std::make_shared<const core::will>(std::move(w->second.what))});
  }
  node_.disk->write(std::move(r));
  arm();
}

void stored_wills::forget() {
  store::request r;
  for (const auto& [due_ms, w] : std::exchange(waiting_, {}))
    r.changes.push_back(store::remove_orphan(w));
  if (!r.changes.empty()) node_.disk->write(std::move(r));
}

}  // namespace dunlin
