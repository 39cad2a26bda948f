// Divides the batch of a database call into two that can commit one after the other, and joins
// their results. Pure; dividing_store.hpp makes the calls.
//
//   if (parts_of(batch) > 1) {
//     const auto [front, back] = halves_of(batch);
//     auto result = call(front);
//     join_results(front, result, call(back));
//   }
#pragma once

#include <algorithm>
#include <iterator>
#include <utility>
#include <vector>

#include "broker/modes/postgresql/inbox/store/store.hpp"

namespace dunlin::inbox {

struct keep_request {
  std::vector<retained_row> retained = {};
  std::vector<delayed_row> delayed = {};
};

template <class T>
size_t parts_of(const std::vector<T>& all) {
  return all.size();
}
inline size_t parts_of(const match_request& r) { return r.filters.size() + r.clients.size(); }
inline size_t parts_of(const keep_request& r) { return r.retained.size() + r.delayed.size(); }
inline size_t parts_of(const poll_request& r) { return r.fetches.size(); }
size_t parts_of(const append_request& r);  // its sessions and groups

template <class T>
std::pair<std::vector<T>, std::vector<T>> halves_of(const std::vector<T>& all) {
  const auto middle = all.begin() + std::ssize(all) / 2;
  return {std::vector<T>(all.begin(), middle), std::vector<T>(middle, all.end())};
}
std::pair<match_request, match_request> halves_of(const match_request& r);
std::pair<keep_request, keep_request> halves_of(const keep_request& r);
std::pair<poll_request, poll_request> halves_of(const poll_request& r);
// By session ID, like the slices of a broadcast. If the node fails between the halves, the receipts
// say which inboxes have each QoS 2 message and will.
std::pair<append_request, append_request> halves_of(const append_request& r);

// Makes `first` skip locked rows, and moves what such a call cannot write into the result, which is
// for a second call. A receipt must commit with its chunks, and a group is locked among sessions.
append_request split_off_second(append_request& first);
// Adds the queues that the call of `first` has skipped.
void add_skipped(append_request& second, const append_request& first,
                 const std::vector<int64_t>& skipped);

// `result` is that of `front`, and becomes that of the whole batch.
template <class Batch, class T>
void join_results(const Batch&, std::vector<T>& result, std::vector<T> later) {
  std::ranges::move(later, std::back_inserter(result));
}
inline void join_results(const std::vector<subscription_change>&, int64_t& version, int64_t later) {
  version = later;
}
inline void join_results(const keep_request&, bool&, bool) {}
void join_results(const std::vector<owner_drops>& front, settled_drops& result,
                  settled_drops later);
void join_results(const std::vector<release_request>& front, release_result& result,
                  release_result later);
void join_results(const poll_request& front, poll_result& result, poll_result later);
void join_results(const append_request& front, append_result& result, append_result later);
// Joins all but `owned` and `mail`, so it needs no request.
void join_outcomes(append_result& result, append_result later);

}  // namespace dunlin::inbox
