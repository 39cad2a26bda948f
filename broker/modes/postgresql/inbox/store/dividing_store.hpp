// Runs a batch in halves (batch_halves.hpp) when the server has cancelled it for a timeout, because
// it might never succeed as a whole. The caller gets one reply, after the last commit.
//
// Store::set_too_slow(f) makes a copy of the store call `f` instead of repeating such a call.
#pragma once

#include <atomic>
#include <memory>
#include <utility>
#include <vector>

#include "broker/modes/postgresql/inbox/store/batch_halves.hpp"

namespace dunlin::inbox {

// How many parts the calls of one kind may have, so that not every batch runs into the timeout.
class batch_limit {
 public:
  bool allows(size_t parts, uint64_t now_ms) const { return now_ms >= until_ms_ || parts <= most_; }
  void timed_out(size_t parts, uint64_t now_ms) {
    most_ = (parts + 1) / 2;
    until_ms_ = now_ms + lifetime_ms;
  }
  // A lock causes timeouts too, and small batches must not outlast it.
  void succeeded(size_t parts, uint64_t took_ms) {
    if (took_ms < quick_ms) most_ = std::max(most_.load(), 2 * parts + 1);
  }

 private:
  static constexpr uint64_t lifetime_ms = 60'000;
  static constexpr uint64_t quick_ms = 250;  // a quarter of the shortest supported timeout

  std::atomic<size_t> most_{0};
  std::atomic<uint64_t> until_ms_{0};
};

template <class Store>
class dividing_store final : public Store {
  template <class T>
  using reply = shared_store::reply<T>;

 public:
  using Store::Store;

  void claim(std::vector<claim_request> all, reply<std::vector<claim_result>> done) override {
    start(claims_, std::move(all), std::move(done), &Store::claim);
  }
  void load(std::vector<key> ids, reply<std::vector<session_row>> done) override {
    start(loads_, std::move(ids), std::move(done), &Store::load);
  }
  void release(std::vector<release_request> all, reply<release_result> done) override {
    start(releases_, std::move(all), std::move(done), &Store::release);
  }
  void subscribe(std::vector<subscription_change> changes, reply<int64_t> done) override {
    start(subscriptions_, std::move(changes), std::move(done), &Store::subscribe);
  }
  void take(std::vector<take_request> all, queue_limits limits,
            reply<std::vector<take_result>> done) override {
    start(takes_, std::move(all), std::move(done),
          [limits](Store& s, const std::vector<take_request>& part,
                   reply<std::vector<take_result>> d) { s.take(part, limits, std::move(d)); });
  }
  void match(match_request r, reply<match_result> done) override {
    start(matches_, std::move(r), std::move(done), &Store::match);
  }
  void poll(poll_request r, reply<poll_result> done) override {
    start(polls_, std::move(r), std::move(done), &Store::poll);
  }
  void settle_drops(std::vector<owner_drops> all, bool sweeps, reply<settled_drops> done) override {
    start(drops_, std::move(all), std::move(done),
          [sweeps](Store& s, const std::vector<owner_drops>& part, reply<settled_drops> d) {
            s.settle_drops(part, sweeps, std::move(d));
          });
  }
  void keep(std::vector<retained_row> retained, std::vector<delayed_row> delayed,
            reply<bool> done) override {
    start(keeps_, keep_request{std::move(retained), std::move(delayed)}, std::move(done),
          [](Store& s, const keep_request& r, reply<bool> d) {
            s.keep(r.retained, r.delayed, std::move(d));
          });
  }
  void append(std::shared_ptr<const append_request> r, reply<append_result> done) override {
    run<append_request, append_result>(
        {*this, appends_, &Store::append, std::move(r), std::move(done)});
  }

 private:
  // A lane may outlive the store, so a call shares or copies all that it needs.
  using limit_ptr = std::shared_ptr<batch_limit>;
  template <class Batch, class Result>
  struct call {
    call part(Batch b, reply<Result> then) const {
      return {store, limit, send, std::make_shared<const Batch>(std::move(b)), std::move(then)};
    }

    Store store;
    limit_ptr limit;
    std::function<void(Store&, const std::shared_ptr<const Batch>&, reply<Result>)> send;
    std::shared_ptr<const Batch> batch;
    reply<Result> done;
  };

  template <class Batch, class Result, class Send>
  void start(const limit_ptr& limit, Batch batch, reply<Result> done, Send send) {
    const auto send_copy = [send](Store& s, const std::shared_ptr<const Batch>& b,
                                  reply<Result> d) { std::invoke(send, s, *b, std::move(d)); };
    run<Batch, Result>({*this, limit, send_copy, std::make_shared<const Batch>(std::move(batch)),
                        std::move(done)});
  }

  template <class Batch, class Result>
  static void run(call<Batch, Result> whole) {
    const auto c = std::make_shared<const call<Batch, Result>>(std::move(whole));
    const size_t parts = parts_of(*c->batch);
    const uint64_t began_ms = postgresql::boot_clock_ms();
    if (!c->limit->allows(parts, began_ms)) return run_halves(c);
    Store s = c->store;
    if (parts > 1)
      s.set_too_slow([c, parts] {
        c->limit->timed_out(parts, postgresql::boot_clock_ms());
        run_halves(c);
      });
    c->send(s, c->batch, [c, parts, began_ms](Result result) {
      c->limit->succeeded(parts, postgresql::boot_clock_ms() - began_ms);
      c->done(std::move(result));
    });
  }

  template <class Batch, class Result>
  static void run_halves(const std::shared_ptr<const call<Batch, Result>>& c) {
    const auto halves = std::make_shared<std::pair<Batch, Batch>>(halves_of(*c->batch));
    run(c->part(halves->first, [c, halves](Result first) {
      auto join = [c, halves, result = std::move(first)](Result later) mutable {
        join_results(halves->first, result, std::move(later));
        c->done(std::move(result));
      };
      run(c->part(std::move(halves->second), std::move(join)));
    }));
  }

  static limit_ptr new_limit() { return std::make_shared<batch_limit>(); }
  const limit_ptr claims_ = new_limit(), loads_ = new_limit(), releases_ = new_limit(),
                  subscriptions_ = new_limit(), takes_ = new_limit(), matches_ = new_limit(),
                  polls_ = new_limit(), drops_ = new_limit(), keeps_ = new_limit(),
                  appends_ = new_limit();
};

}  // namespace dunlin::inbox
