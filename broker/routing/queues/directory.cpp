#include "broker/routing/queues/directory.hpp"

#include <utility>

#include "broker/routing/store/records.hpp"

namespace dunlin {

size_t group_name::home_shard(const node_topology& n) const {
  return node_topology::in_every_shard(filter.view()) ? share() / 2 % n.shards.size()
                                                      : n.shard_of(filter.view());
}

bool queue_directory::open(const group_name& g) {
  if (core::loan_of(g.share()) == 0) return false;
  const std::lock_guard lock(mutex_);
  place& p = places_.try_emplace(g.share(), place{g.text(), g.home_shard(node_)}).first->second;
  if (p.text != g.text()) return false;
  ++p.uses;
  open_ = places_.size();
  return true;
}

void queue_directory::close(uint32_t share) {
  const std::lock_guard lock(mutex_);
  if (--places_.at(share).uses == 0) places_.erase(share);
  open_ = places_.size();
}

std::optional<size_t> queue_directory::shard_of(uint32_t share) const {
  const std::lock_guard lock(mutex_);
  const auto found = places_.find(share);
  if (found == places_.end()) return {};
  return found->second.shard;
}

void queue_directory::hold(uint64_t queue, const group_name& g) {
  const std::lock_guard lock(mutex_);
  ++held_[queue].groups[g.text()];
}

void queue_directory::release(uint64_t queue, const group_name& g) {
  const std::lock_guard lock(mutex_);
  holders& h = held_.at(queue);
  const std::string text = g.text();
  if (--h.groups.at(text) > 0) return;
  h.groups.erase(text);
  if (!h.has_session) {
    store::request r{.changes = {store::remove_subscription(queue, text)}};
    if (h.groups.empty()) r.changes.push_back(store::remove_head(queue));
    node_.disk->write(std::move(r));
  }
  if (h.groups.empty()) held_.erase(queue);
}

void queue_directory::add_records(holders& h, bool is_declared, bool sets_rate,
                                  store::request& to) const {
  h.has_session = false;
  store::head head = store::head_for_groups(node_.name, to.queue, is_declared);
  head.sets_rate = sets_rate;
  to.changes.push_back(store::put_head(to.queue, head));
  core::subscription all;
  all.options.qos = 2;
  for (const auto& [text, uses] : h.groups)
    to.changes.push_back(store::put_subscription(to.queue, text, all));
}

void queue_directory::store_for_groups(uint64_t queue, bool is_declared, bool sets_rate) {
  store::request r{.queue = queue};
  const std::lock_guard lock(mutex_);
  add_records(held_.at(queue), is_declared, sets_rate, r);
  node_.disk->write(std::move(r));
}

void queue_directory::end_session(store::request r) {
  const std::lock_guard lock(mutex_);
  if (const auto h = held_.find(r.queue); h != held_.end()) add_records(h->second, false, false, r);
  node_.disk->write(std::move(r));
}

}  // namespace dunlin
