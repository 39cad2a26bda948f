#include "broker/modes/postgresql/inbox/store/batch_halves.hpp"

#include <absl/container/flat_hash_set.h>

#include <map>
#include <tuple>

namespace dunlin::inbox {
namespace {

std::vector<key> sorted_receivers(const append_request& r) {
  std::vector<key> ids;
  ids.reserve(r.queues.size() + r.groups.size());
  for (const auto* changes : {&r.queues, &r.groups})
    for (const queue_change& c : *changes) ids.push_back(c.id);
  if (!r.groups.empty()) std::ranges::sort(ids);
  ids.erase(std::unique(ids.begin(), ids.end()), ids.end());
  return ids;
}

void drop_unused_bodies(append_request& r) {
  auto all = std::exchange(r.bodies, {});
  std::map<uint32_t, uint32_t> numbers;
  for (queue_change& c : r.queues) {
    if (c.body == 0) continue;
    const auto [at, is_new] = numbers.try_emplace(c.body, r.bodies.size() + 1);
    if (is_new) r.bodies.push_back(std::move(all[c.body - 1]));
    c.body = at->second;
  }
}

// For a batch whose parts are those of `first`, then those of `second`.
template <class Batch, class First, class Second>
std::pair<Batch, Batch> halves_of_lists(const Batch& r, First Batch::*first,
                                        Second Batch::*second) {
  std::pair both(r, r);
  size_t left = parts_of(r) / 2;
  const auto cut = [&left](auto& front, auto& back) {
    front.resize(std::min(left, front.size()));
    back.erase(back.begin(), back.begin() + std::ssize(front));
    left -= front.size();
  };
  cut(both.first.*first, both.second.*first);
  cut(both.first.*second, both.second.*second);
  return both;
}

}  // namespace

size_t parts_of(const append_request& r) { return sorted_receivers(r).size(); }

std::pair<match_request, match_request> halves_of(const match_request& r) {
  return halves_of_lists(r, &match_request::filters, &match_request::clients);
}

std::pair<keep_request, keep_request> halves_of(const keep_request& r) {
  return halves_of_lists(r, &keep_request::retained, &keep_request::delayed);
}

std::pair<poll_request, poll_request> halves_of(const poll_request& r) {
  std::pair both(r, poll_request{.with_mail = false});
  std::tie(both.first.fetches, both.second.fetches) = halves_of(r.fetches);
  return both;
}

std::pair<append_request, append_request> halves_of(const append_request& r) {
  const std::vector<key> ids = sorted_receivers(r);
  const key last = ids[ids.size() / 2 - 1];  // of the front
  append_request front = r, back = r;
  for (const auto changes : {&append_request::queues, &append_request::groups}) {
    std::erase_if(front.*changes, [&](const queue_change& c) { return c.id > last; });
    std::erase_if(back.*changes, [&](const queue_change& c) { return c.id <= last; });
  }
  drop_unused_bodies(front);
  drop_unused_bodies(back);
  std::erase_if(front.receipts,
                [&](const receipt_change& c) { return !c.through || c.before >= last; });
  for (receipt_change& c : front.receipts) c.through = std::min(*c.through, last);
  front.read_mail.clear();
  back.limits.incoming_bytes /= 2;  // the front counts as queued by then
  return {std::move(front), std::move(back)};
}

append_request split_off_second(append_request& first) {
  first.skips_locked = true;
  append_request second{.groups = std::exchange(first.groups, {}),
                        .receipts = std::exchange(first.receipts, {})};
  for (queue_change& c : first.queues)
    if (c.has_receipt) second.queues.push_back(std::move(c));
  std::erase_if(first.queues, [](const queue_change& c) { return c.has_receipt; });
  return second;
}

void add_skipped(append_request& second, const append_request& first,
                 const std::vector<int64_t>& skipped) {
  const absl::flat_hash_set<int64_t> queues(skipped.begin(), skipped.end());
  for (const queue_change& c : first.queues)
    if (queues.contains(c.queue)) second.queues.push_back(c);
  std::ranges::sort(second.queues, {}, &queue_change::id);
  second.bodies = first.bodies;
  drop_unused_bodies(second);
  second.limits = first.limits;
  second.limits.incoming_bytes = 0;  // the other packs and all bodies count as queued by then
  for (const auto* changes : {&second.queues, &second.groups})
    for (const queue_change& c : *changes) second.limits.incoming_bytes += c.pack.size();
}

void join_results(const std::vector<owner_drops>& front, settled_drops& result,
                  settled_drops later) {
  result.more = later.more;
  result.expired += later.expired;
  join_results(front, result.ended, std::move(later.ended));
}

void join_results(const std::vector<release_request>& front, release_result& result,
                  release_result later) {
  join_results(front, result.waiting_nodes, std::move(later.waiting_nodes));
  join_results(front, result.deferred, std::move(later.deferred));
}

void join_results(const poll_request& front, poll_result& result, poll_result later) {
  join_results(front, result.fetched, std::move(later.fetched));
  join_results(front, result.failed, std::move(later.failed));
}

void join_results(const append_request& front, append_result& result, append_result later) {
  for (append_result::appended& to : later.owned) to.index += front.queues.size();
  join_results(front, result.owned, std::exchange(later.owned, {}));
  // `mail` has at most one entry for an owner, who finds the later ones by polling.
  join_outcomes(result, std::move(later));
}

void join_outcomes(append_result& result, append_result later) {
  std::ranges::copy(later.short_of_room, std::back_inserter(result.short_of_room));
  std::ranges::copy(later.crowded, std::back_inserter(result.crowded));
  std::ranges::copy(later.lagging, std::back_inserter(result.lagging));
  std::ranges::copy(later.skipped, std::back_inserter(result.skipped));
  std::ranges::copy(later.turns, std::back_inserter(result.turns));
  result.expired += later.expired;
  result.dropped += later.dropped;
  result.for_failed_sessions += later.for_failed_sessions;
  if (later.losers.clients > 0) {
    later.losers.clients += result.losers.clients;
    result.losers = std::move(later.losers);
  }
}

}  // namespace dunlin::inbox
