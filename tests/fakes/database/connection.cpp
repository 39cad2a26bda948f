#include "tests/fakes/database/connection.hpp"

#include <utility>
#include <vector>

#include "base/invariant.hpp"
#include "broker/modes/postgresql/client/sql_constants.hpp"

namespace dunlin::fakes {

class database_connection::store final : public inbox::shared_store {
 public:
  store(database_connection& c, int64_t offset_ms)
      : c_(c), t_(c.tables_), n_(c.id_), offset_ms_(offset_ms) {}

  bool has_lease() const override {
    return !c_.fenced_ && std::cmp_less(t_.now_ms(), c_.lease_.deadline_ms());
  }
  bool is_full() const override { return false; }
  uint64_t queued_bytes() const override { return 0; }
  int64_t wall_clock_offset_ms() const override { return offset_ms_; }
  void observe(reply<inbox::cluster_view> on_beat) override { c_.observe(std::move(on_beat)); }
  void set_will_grace(int32_t) override {}  // the tables keep the default
  void beat_now() override { c_.next_beat_ms_ = 0; }
  void set_routes_seen(int64_t version) override {
    if (version <= c_.routes_seen_) return;
    c_.routes_seen_ = version;
    beat_now();
  }

  void claim(std::vector<inbox::claim_request> all,
             reply<std::vector<inbox::claim_result>> done) override {
    const size_t reached = rows_by_deadline(all.size());
    write(sessions, std::move(done), [all, reached](tables& t, int32_t n) {
      std::vector<inbox::claim_result> results;
      results.reserve(all.size());
      for (const inbox::claim_request& r : all)
        results.push_back(
            results.size() < reached
                ? t.claim(n, r)
                : inbox::claim_result{inbox::claim_outcome::deferred, 0, {.id = r.id}});
      return results;
    });
    set_rows(reached);
  }
  void load(std::vector<inbox::key> ids, reply<std::vector<inbox::session_row>> done) override {
    read(loads, std::move(done), [ids](tables& t, int32_t) { return t.load(ids); });
  }
  void release(std::vector<inbox::release_request> all,
               reply<inbox::release_result> done) override {
    std::vector<inbox::key> deferred;
    for (size_t i = rows_by_deadline(all.size()); i < all.size(); ++i)
      deferred.push_back(all[i].of.id);
    all.resize(all.size() - deferred.size());
    write(sessions, std::move(done), [all, deferred](tables& t, int32_t n) {
      return inbox::release_result{t.release(n, all), deferred};
    });
    set_rows(all.size());
  }
  void sweep(reply<inbox::sweep_result> done) override {
    write(sessions, std::move(done), [](tables& t, int32_t n) { return t.sweep(n); });
  }
  void subscribe(std::vector<inbox::subscription_change> changes, reply<int64_t> done) override {
    write(sessions, std::move(done),
          [changes](tables& t, int32_t) { return t.subscribe(changes); });
  }
  void prune_routes(reply<int64_t> done) override {
    write(sessions, std::move(done), [](tables& t, int32_t) { return t.prune_routes(); });
  }
  void load_routes(int64_t after, reply<inbox::route_update> done) override {
    read(loads, std::move(done), [after](tables& t, int32_t) { return t.load_routes(after); });
  }
  void match(inbox::match_request r, reply<inbox::match_result> done) override {
    read(matches, std::move(done), [r](tables& t, int32_t) { return t.match(r); });
  }
  void append(std::shared_ptr<const inbox::append_request> r,
              reply<inbox::append_result> done) override {
    write(messages, std::move(done), [r](tables& t, int32_t n) { return t.append(n, *r); });
  }
  void poll(inbox::poll_request r, reply<inbox::poll_result> done) override {
    read(loads, std::move(done), [r](tables& t, int32_t n) { return t.poll(n, r); });
  }
  void take(std::vector<inbox::take_request> all, inbox::queue_limits,
            reply<std::vector<inbox::take_result>> done) override {
    write(sessions, std::move(done), [all](tables& t, int32_t n) {
      std::vector<inbox::take_result> results;
      results.reserve(all.size());
      for (const inbox::take_request& r : all) results.push_back(t.take(n, r));
      return results;
    });
  }
  void find_absent_members(std::vector<inbox::key> groups,
                           reply<std::vector<inbox::absent_member>> done) override {
    read(loads, std::move(done),
         [groups](tables& t, int32_t) { return t.find_absent_members(groups); });
  }
  void set_aside(const std::vector<inbox::withheld_chunk>&, reply<bool>) override {
    DUNLIN_INVARIANT(false);  // no simulation changes a role
  }
  void return_aside(const std::vector<inbox::return_request>&,
                    reply<std::vector<inbox::return_result>>) override {
    DUNLIN_INVARIANT(false);
  }
  void find_suspensions(const inbox::suspension_row&, int32_t,
                        reply<std::optional<std::vector<inbox::suspension_row>>> done) override {
    done(std::vector<inbox::suspension_row>());
  }
  void mark_suspensions(const std::vector<inbox::suspension_row>&, reply<bool>) override {
    DUNLIN_INVARIANT(false);
  }
  void return_held(const inbox::absent_member& m, reply<int64_t> done) override {
    write(sessions, std::move(done), [m](tables& t, int32_t) { return t.return_held(m); });
  }
  void settle_drops(std::vector<inbox::owner_drops>, bool sweeps,
                    reply<inbox::settled_drops> done) override {
    write(kept, std::move(done), [sweeps](tables& t, int32_t) {
      return sweeps ? t.sweep_drops() : inbox::settled_drops{};
    });
  }
  void note_deletion(const inbox::key& id) override {
    write(sessions, reply<bool>([](bool) {}), [id](tables& t, int32_t) {
      t.note_deletion(id);
      return true;
    });
  }
  void keep(std::vector<inbox::retained_row> retained, std::vector<inbox::delayed_row> delayed,
            reply<bool> done) override {
    write(kept, std::move(done), [retained, delayed](tables& t, int32_t n) {
      t.keep(n, retained, delayed);
      return true;
    });
  }
  void load_retained(int64_t after, reply<inbox::retained_page> done) override {
    read(kept, std::move(done),
         [after](tables& t, int32_t n) { return t.load_retained(n, after); });
  }
  void claim_delayed(std::vector<int64_t> published, bool more,
                     reply<std::vector<int64_t>> done) override {
    write(kept, std::move(done),
          [published, more](tables& t, int32_t n) { return t.claim_delayed(n, published, more); });
  }
  void find_long_queues(std::vector<inbox::key> ids, inbox::queue_limits l,
                        reply<std::vector<inbox::queue_progress>> done) override {
    read(kept, std::move(done),
         [ids, l](tables& t, int32_t) { return t.find_long_queues(ids, l); });
  }
  void find_lagging_queues(std::vector<inbox::key> ids, inbox::queue_limits l,
                           reply<std::vector<inbox::lagging_queue>> done) override {
    read(matches, std::move(done),
         [ids, l](tables& t, int32_t) { return t.find_lagging_queues(ids, l); });
  }
  void find_room_of_groups(std::vector<inbox::key> ids, inbox::queue_limits l,
                           reply<std::vector<inbox::group_room>> done) override {
    read(matches, std::move(done),
         [ids, l](tables& t, int32_t) { return t.find_room_of_groups(ids, l); });
  }
  void load_delayed(std::vector<int64_t> ids, reply<std::vector<std::string>> done) override {
    read(kept, std::move(done), [ids](tables& t, int32_t) { return t.load_delayed(ids); });
  }

 private:
  size_t rows_by_deadline(size_t rows) const {
    constexpr int64_t deadline_ms = 1000;  // batch_must_end() in SQL
    constexpr int64_t least = postgresql::sql_constant("batch_sessions_min");
    if (c_.fault.row_ms == 0) return rows;
    return std::min(rows, static_cast<size_t>(std::max(least, deadline_ms / c_.fault.row_ms + 1)));
  }
  void set_rows(size_t rows) {
    if (!c_.ended_) c_.lanes_[sessions].calls.back().rows = rows;
  }
  template <class T, class F>
  void write(lane_number l, reply<T> done, F f, bool writes = true) {
    if (c_.ended_) return;
    auto execute = [&t = t_, n = n_, done = std::move(done), f = std::move(f)] {
      return std::function<void()>([done, result = f(t, n)]() mutable { done(std::move(result)); });
    };
    c_.lanes_[l].calls.push_back({writes, std::move(execute)});
  }
  template <class T, class F>
  void read(lane_number l, reply<T> done, F f) {
    write(l, std::move(done), std::move(f), false);
  }

  database_connection& c_;
  tables& t_;
  const int32_t n_;
  const int64_t offset_ms_;
};

std::unique_ptr<inbox::shared_store> database_connection::make_store(int64_t offset_ms) {
  return std::make_unique<store>(*this, offset_ms);
}

// -- lanes ----------------------------------------------------------------------------------------

int64_t database_connection::latency() {
  if (fault.flaky && random_.one_in(8)) return static_cast<int64_t>(random_.below(3000));
  return random_.one_in(4) ? static_cast<int64_t>(random_.below(60)) : 0;
}

void database_connection::abandon(lane& l) {
  l.at = stage::idle;
  l.after_beats = beats_;
  if (&l != &lanes_[beats]) return;
  l.calls.clear();
  lease_.failed();
}

void database_connection::advance(lane& l) {
  const int64_t now_ms = tables_.now_ms();
  const bool runs = !ended_ && !fenced_ && !fault.paused;
  call& c = l.calls.front();
  if (l.at == stage::idle && runs && (&l == &lanes_[beats] || beats_ > l.after_beats)) {
    l.at = stage::requested;
    l.sent_ms = now_ms;
    l.due_ms = now_ms + latency() + fault.row_ms * static_cast<int64_t>(c.rows);
  }
  if (l.at == stage::requested && now_ms >= l.due_ms && !fault.holds_requests) {
    if (c.writes && !tables_.may_write(id_))
      c.response = [this] { fence(); };
    else if (!c.writes || !c.response)
      c.response = c.execute();
    l.at = stage::executed;
    l.due_ms = now_ms + latency();
  }
  if (l.at == stage::idle || !runs) return;
  if (l.at == stage::executed && now_ms >= l.due_ms && !fault.holds_responses) {
    if (fault.flaky && random_.one_in(8)) return abandon(l);
    const std::function<void()> response = std::move(c.response);
    l.calls.pop_front();
    l.at = stage::idle;
    response();
  } else if (&l == &lanes_[beats] && now_ms >= l.sent_ms + timeout_ms) {
    abandon(l);  // another lane's attempt stays on its way, and may arrive before its repetition
  }
}

void database_connection::work() {
  if (!ended_ && !fault.paused && lanes_[beats].calls.empty() && tables_.now_ms() >= next_beat_ms_)
    send_beat();
  const size_t first = random_.below(lane_count);
  for (size_t i = 0; i < lane_count; ++i)
    if (lane& l = lanes_[(first + i) % lane_count]; !l.calls.empty()) advance(l);
}

void database_connection::end() {
  ended_ = true;
  for (lane& l : lanes_) l.calls.resize(l.at == stage::requested ? 1 : 0);
}

// -- the lease ------------------------------------------------------------------------------------

void database_connection::send_beat() {
  const int64_t sent_ms = tables_.now_ms();
  next_beat_ms_ = sent_ms + static_cast<int64_t>(postgresql::lease_times().beat_ms());
  const auto execute = [this, sent_ms, routes = routes_seen_]() -> std::function<void()> {
    return [this, sent_ms, view = tables_.beat(id_, routes)] { beat_confirmed(sent_ms, view); };
  };
  lanes_[beats].calls.push_back({true, execute});
}

void database_connection::beat_confirmed(int64_t sent_ms, const inbox::cluster_view& view) {
  lease_.confirmed(id_, sent_ms, tables_.now_ms(), view.nodes);
  ++beats_;
  for (const auto& on_beat : observers_) on_beat(view);
  const auto silent = lease_.to_expel(reachable);
  if (silent.empty()) return;
  const auto execute = [this, node = silent[beats_ % silent.size()]]() -> std::function<void()> {
    return [this, expelled = tables_.expel(node.id, node.beat)] {
      if (expelled) next_beat_ms_ = 0;
    };
  };
  lanes_[beats].calls.push_back({false, execute});
}

}  // namespace dunlin::fakes
