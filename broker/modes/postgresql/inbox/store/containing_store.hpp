// Runs the calls of a store so that a session whose rows cause an error fails alone
// (fault_search.hpp). Its client is disconnected, and the rest of the batch commits.
//
// | call      | for a failed session                                                 |
// | claim     | claim_outcome::failed                                                |
// | load      | session_row::failed                                                  |
// | release   | only the session's row is written, as if its owner had been expelled |
// | subscribe | the change is not stored                                             |
// | append    | its messages count as dropped                                        |
// | poll      | poll_result::failed                                                  |
// | take      | nothing is taken                                                     |
//
// Store::with(attempt) returns a copy of the store that runs its calls in that way.
#pragma once

#include <memory>
#include <utility>
#include <vector>

#include "broker/modes/postgresql/inbox/store/fault_search.hpp"
#include "broker/modes/postgresql/inbox/store/store.hpp"

namespace dunlin::inbox {

template <class Store>
class containing_store : public Store {
  template <class T>
  using reply = shared_store::reply<T>;

 public:
  containing_store(postgresql::database& db, failure_handler on_failure)
      : Store(db), database_(db), on_failure_(std::move(on_failure)) {}

  void claim(std::vector<claim_request> all, reply<std::vector<claim_result>> done) override {
    const auto session_of = [](const claim_request& r) {
      return suspect{.id = r.id, .client_id = r.client_id};
    };
    divide(database_.sessions(), std::move(all), session_of,
           [done](Store& s, auto kept, const std::vector<claim_request>& failed) {
             s.claim(std::move(kept), [done, failed](std::vector<claim_result> results) {
               for (const claim_request& r : failed)
                 results.push_back({.outcome = claim_outcome::failed, .granted = {.id = r.id}});
               done(std::move(results));
             });
           });
  }

  void load(std::vector<key> ids, reply<std::vector<session_row>> done) override {
    divide(
        database_.reader(1), std::move(ids), [](const key& id) { return suspect{.id = id}; },
        [done](Store& s, auto kept, const std::vector<key>& failed) {
          s.load(std::move(kept), [done, failed](std::vector<session_row> rows) {
            for (const key& id : failed) rows.push_back({.id = id, .failed = true});
            done(std::move(rows));
          });
        });
  }

  void release(std::vector<release_request> all, reply<release_result> done) override {
    postgresql::lane& lane = database_.sessions();
    divide(
        lane, std::move(all), [](const release_request& r) { return suspect{.id = r.of.id}; },
        [done, &lane](Store& s, auto kept, const std::vector<release_request>& failed) {
          s.release(std::move(kept), [done, failed, &lane](release_result result) {
            for (const release_request& r : failed)
              lane.write("abandon", postgresql::parameters(r.of.id, r.of.claim, r.keeps_will),
                         {[](const auto&) {}, postgresql::call_mode::postpone});
            done(std::move(result));
          });
        });
  }

  void subscribe(std::vector<subscription_change> changes, reply<int64_t> done) override {
    divide(
        database_.sessions(), std::move(changes),
        [](const subscription_change& c) { return suspect{.id = c.of.id}; },
        [done](Store& s, auto kept, const auto&) { s.subscribe(std::move(kept), done); });
  }

  // Results are by index, so a failed request stays, for a group and member that do not exist.
  void take(std::vector<take_request> all, queue_limits limits,
            reply<std::vector<take_result>> done) override {
    const auto whole = std::make_shared<const std::vector<take_request>>(std::move(all));
    contain(
        database_.sessions(), whole->size(),
        [whole](size_t i) { return suspect{.id = (*whole)[i].group}; },
        [whole, limits, done](Store& s, const omitted_parts& omitted) {
          std::vector<take_request> requests = *whole;
          for (size_t i = 0; i < requests.size(); ++i)
            if (omitted.contains(i)) requests[i] = {};
          s.take(std::move(requests), limits, done);
        });
  }

  void poll(poll_request r, reply<poll_result> done) override {
    using fetch = fetch_request;
    auto fetches = std::exchange(r.fetches, {});
    divide(
        database_.reader(1), std::move(fetches),
        [](const fetch& f) { return suspect{.queue = f.queue, .position = f.from}; },
        [r = std::move(r), done](Store& s, auto kept, const std::vector<fetch>& failed) {
          poll_request rest = r;
          rest.fetches = std::move(kept);
          s.poll(std::move(rest), [done, failed](poll_result result) {
            for (const fetch& f : failed) result.failed.push_back(f.queue);
            done(std::move(result));
          });
        });
  }

  void settle_drops(std::vector<owner_drops> all, bool sweeps, reply<settled_drops> done) override {
    divide(
        database_.kept(), std::move(all), [](const owner_drops& d) { return suspect{.id = d.id}; },
        [sweeps, done](Store& s, auto kept, const auto&) {
          s.settle_drops(std::move(kept), sweeps, done);
        });
  }

  // The parts are the queues, then the groups' messages, then the receipts.
  void append(std::shared_ptr<const append_request> r, reply<append_result> done) override {
    const size_t groups_at = r->queues.size(), receipts_at = groups_at + r->groups.size();
    const auto session_of = [r, groups_at, receipts_at](size_t i) {
      if (i >= receipts_at) return suspect{.queue = r->receipts[i - receipts_at].queue};
      return suspect{.id = (i < groups_at ? r->queues[i] : r->groups[i - groups_at]).id};
    };
    // The callback may hold many messages, so it is not copied.
    const auto shared_done = std::make_shared<reply<append_result>>(std::move(done));
    contain(database_.messages(), receipts_at + r->receipts.size(), session_of,
            [r, shared_done](Store& s, const omitted_parts& omitted) {
              uint64_t dropped = 0;
              auto rest = omitted.empty() ? r : without(*r, omitted, dropped);
              s.append(std::move(rest), [r, omitted, shared_done, dropped](append_result result) {
                size_t part = 0;
                if (dropped > 0)
                  for (const auto* changes : {&r->queues, &r->groups})
                    for (const queue_change& c : *changes)
                      if (omitted.contains(part++)) result.short_of_room.emplace_back(c.queue, 0);
                result.for_failed_sessions = dropped;
                (*shared_done)(std::move(result));
              });
            });
  }

 private:
  // Results are by index, so an omitted change stays, for a session that does not exist.
  static std::shared_ptr<const append_request> without(append_request r,
                                                       const omitted_parts& omitted,
                                                       uint64_t& dropped) {
    size_t part = 0;
    for (auto* changes : {&r.queues, &r.groups})
      for (queue_change& c : *changes)
        if (omitted.contains(part++)) dropped += std::exchange(c, {}).count;
    for (const receipt_change& c : std::exchange(r.receipts, {}))
      if (!omitted.contains(part++)) r.receipts.push_back(c);
    return std::make_shared<const append_request>(std::move(r));
  }

  template <class Run>
  void contain(postgresql::lane& lane, size_t parts, std::function<suspect(size_t)> session_of,
               Run run) {
    auto attempted = [store = this->with({}), run = std::move(run)](const omitted_parts& omitted,
                                                                    attempt how) {
      Store s = store.with(std::move(how));
      run(s, omitted);
    };
    run_without_failed_sessions(database_, on_failure_,
                                {&lane, parts, std::move(session_of), std::move(attempted)});
  }

  // For a call with one part for each element. `run` gets the kept and the omitted elements.
  template <class T, class SessionOf, class Run>
  void divide(postgresql::lane& lane, std::vector<T> all, SessionOf session_of, Run run) {
    const auto whole = std::make_shared<const std::vector<T>>(std::move(all));
    contain(
        lane, whole->size(), [whole, session_of](size_t i) { return session_of((*whole)[i]); },
        [whole, run = std::move(run)](Store& s, const omitted_parts& omitted) {
          std::vector<T> kept, failed;
          for (size_t i = 0; i < whole->size(); ++i)
            (omitted.contains(i) ? failed : kept).push_back((*whole)[i]);
          run(s, std::move(kept), std::move(failed));
        });
  }

  postgresql::database& database_;
  const failure_handler on_failure_;
};

}  // namespace dunlin::inbox
