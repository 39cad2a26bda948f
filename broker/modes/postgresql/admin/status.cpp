#include "broker/modes/postgresql/admin/status.hpp"

#include <algorithm>
#include <utility>

#include "base/log.hpp"
#include "broker/api/gather.hpp"
#include "broker/operate/metrics/prometheus_text.hpp"
#include "broker/routing/inbox_gate.hpp"
#include "broker/session/control/client_list.hpp"
#include "proto/api.pb.h"

namespace dunlin {
namespace {

constexpr std::chrono::milliseconds status_interval{1000};
// When the database fails, the last heartbeats of all nodes are close together. So a peer counts as
// having the database only if its heartbeat is recent, and well after the last one of this node.
constexpr uint64_t fresh_heartbeat_ms = 3000, later_heartbeat_ms = 1000;
constexpr uint64_t isolated_after_ms = 60'000;

void write_totals(const api::Database& d, metrics::text_writer& w) {
  using metrics::metric_type;
  if (d.counted_ms() == 0) return;
  const auto number = [&](const char* name, metric_type type, const char* help, double value) {
    w.family(name, type, help);
    w.sample({}, static_cast<int64_t>(value));
  };
  number("dunlin_database_offline_sessions", metric_type::gauge,
         "Offline sessions of the whole cluster.", d.offline_sessions());
  number("dunlin_database_queued_messages", metric_type::gauge,
         "Unacknowledged messages in the queues of the whole cluster.", d.queued_messages());
  number("dunlin_database_delayed_messages", metric_type::gauge,
         "Delayed messages of the whole cluster.", d.delayed_messages());
  number("dunlin_database_counted_timestamp_seconds", metric_type::gauge,
         "When sessions and messages were last counted.", d.counted_ms() / 1000);
}

}  // namespace

database_status::database_status(node_context& n, metrics::counters& gauges,
                                 postgresql::database& db, const proto::Postgresql& c)
    : node_(n),
      gauges_(gauges),
      db_(db),
      bytes_max_(c.bytes_max()),
      queries_(db, {c.url(), c.password_file()}) {}

void database_status::start(api::provider& p) {
  p.changes.copy_to([this](const api::AuditEntry& e) { audit_.add(e); });
  api::start(watch(p));
}

api::task<> database_status::watch(api::provider& p) {
  for (;;) {
    count();
    audit_.write();
    if (!db_.has_lease() && db_.lease_deadline_ms() != 0 && p.cluster)
      api::start(ask_for_leases(p));
    co_await sleep_for(p, status_interval);
  }
}

// -- totals -------------------------------------------------------------------

// The reporter counts until a whole count has followed the last write. The others read each count.
// One node prunes the routes every ten seconds, so changes without a lane are counted then.
bool database_status::needs_census() {
  using postgresql::due_work;
  const due_work due = db_.view().due;
  const std::lock_guard lock(mutex_);
  if (due_work::has_changed(due.writes, std::exchange(seen_writes_, due.writes))) counts_left_ = 2;
  if (!due.census || node_.draining || !db_.has_lease()) return true;
  return is_reporter_ ? counts_left_ > 0 : *due.census != totals_.counted_ms;
}

void database_status::count() {
  if (!needs_census() || counting_.exchange(true)) return;
  const auto counted = [this](const absl::StatusOr<database_queries::census>& c) {
    is_reporter_ = !c.ok() || c->is_reporter;  // a call that has failed may have committed
    if (c.ok()) {
      const std::lock_guard lock(mutex_);
      if (c->totals.counted_ms != totals_.counted_ms && counts_left_ > 0) --counts_left_;
      totals_ = c->totals;
      inbox_gate& gate = *node_.inboxes;
      gate.offline_sessions = totals_.offline_sessions;
      gate.delayed_messages = totals_.delayed_messages;
      gate.delayed_bytes = totals_.delayed_bytes;
    }
    if (node_.draining)
      report({});
    else if (c.ok())
      report(c->is_reporter ? c->totals : operate::database_totals{});
    counting_ = false;
  };
  queries_.take_census(!node_.draining, node_.shared_settings()->limits.inflight_max(), counted);
}

void database_status::report(const operate::database_totals& t) {
  metrics::counters& to = gauges_;
  to.sessions.set(t.offline_sessions);
  to.subscriptions.set(t.offline_subscriptions);
  to.queued.set(t.waiting_messages);
  to.delayed.set(t.delayed_messages);
  to.delayed_bytes.set(t.delayed_bytes);
}

// -- readiness ----------------------------------------------------------------

// One by one, so that a peer that does not respond hides no other one.
api::task<> database_status::ask_for_leases(api::provider& p) {
  const uint64_t asked_ms = postgresql::boot_clock_ms();
  const operate::cluster_facts cluster = co_await p.cluster->facts();
  check_isolation(cluster);
  for (const operate::member_facts& m : cluster.others)
    if (m.standing == "alive" && m.reachable && !m.leaving)
      api::start(ask_for_lease(p, m.name, asked_ms));
}

api::task<> database_status::ask_for_lease(api::provider& p, std::string node, uint64_t asked_ms) {
  const auto peer =
      co_await api::ask_for<api::Node>(p, node, {.method = "GET", .path = "/api/v1/node"});
  if (!peer || !peer->database().lease()) co_return;
  const uint64_t beat_ms = asked_ms - static_cast<uint64_t>(peer->database().heartbeat_age_ms());
  if (beat_ms > peer_heartbeat_ms_) peer_heartbeat_ms_ = beat_ms;
}

// An isolated node cannot learn of its expulsion, and would keep its clients for ever.
void database_status::check_isolation(const operate::cluster_facts& c) {
  const auto known =
      std::ranges::count_if(c.others, [](auto& m) { return m.standing != "left" && !m.expelled; });
  const auto reached =
      std::ranges::count_if(c.others, [](auto& m) { return m.standing == "alive" && m.reachable; });
  const bool isolated = 2 * (reached + 1) <= known + 1 &&
                        postgresql::boot_clock_ms() >= db_.lease_deadline_ms() + isolated_after_ms;
  if (is_isolated_.exchange(isolated) || !isolated) return;
  log::error("node_isolated", {{"hint", "check the node's network; its clients are disconnected"}});
  api::start(disconnect_clients());
}

api::task<> database_status::disconnect_clients() {
  constexpr size_t page_size = 1000;
  for (std::optional from = operate::client_place(); from;) {
    const auto page = co_await list_clients(node_, {.from = *from, .most = page_size});
    for (const auto& c : page.items)
      caf::anon_send(
          node_.registry_for(c.client_id),
          disconnect_client{c.client_id, mqtt::reason::use_another_server,
                            "the node is partitioned from the database and the cluster"});
    from = page.next;
  }
}

bool database_status::is_cut_off() const {
  const uint64_t peer_ms = peer_heartbeat_ms_;
  return !db_.has_lease() && postgresql::boot_clock_ms() < peer_ms + fresh_heartbeat_ms &&
         peer_ms + db_.lease_ms() > db_.lease_deadline_ms() + later_heartbeat_ms;
}

// -- facts and metrics --------------------------------------------------------

api::Database database_status::describe() const {
  const postgresql::database_health h = db_.health();
  api::Database d;
  d.set_lease(h.has_lease);
  d.set_error(api::clean(h.error));
  for (const auto& lane : db_.lanes())
    if (d.error().empty()) d.set_error(api::clean(lane->error()));
  d.set_heartbeat_ms(static_cast<double>(h.beat_us) / 1000);
  if (const uint64_t deadline_ms = db_.lease_deadline_ms(); deadline_ms != 0)
    d.set_heartbeat_age_ms(postgresql::boot_clock_ms() + db_.lease_ms() - deadline_ms);
  // While no commit is confirmed, the standby that the settings require may be missing.
  if (h.synchronous_standby && (h.has_lease || !*h.synchronous_standby))
    d.set_synchronous_standby(*h.synchronous_standby);
  d.set_oldest_snapshot_s(h.oldest_snapshot_s);
  d.set_oldest_snapshot_transactions(h.oldest_snapshot_transactions);
  d.set_queued_bytes(h.queued_bytes);
  d.set_bytes_max(bytes_max_);
  for (const std::string& setting : h.unsafe_settings) d.add_unsafe_settings(setting);
  for (const auto& [name, error] : h.failed_sessions) {
    api::FailedSession& failed = *d.add_failed_sessions();
    failed.set_name(name);
    failed.set_error(error);
  }
  const std::lock_guard lock(mutex_);
  d.set_counted_ms(totals_.counted_ms);
  d.set_offline_sessions(totals_.offline_sessions);
  d.set_offline_subscriptions(totals_.offline_subscriptions);
  d.set_queued_messages(totals_.queued_messages);
  d.set_delayed_messages(totals_.delayed_messages);
  return d;
}

std::string database_status::metrics() const {
  using metrics::metric_type;
  metrics::text_writer w;
  const auto number = [&](const char* name, metric_type type, const char* help, uint64_t value) {
    w.family(name, type, help);
    w.sample({}, static_cast<int64_t>(value));
  };
  const postgresql::database_health h = db_.health();
  uint64_t retries = 0;
  for (const auto& lane : db_.lanes()) retries += lane->retries();
  number("dunlin_database_lease", metric_type::gauge,
         "1 while the node has a lease. Without one, CONNECTs and acknowledgements wait.",
         h.has_lease);
  number("dunlin_database_leases_lost_total", metric_type::counter,
         "Times that the node's lease has run out.", h.leases_lost);
  number("dunlin_database_heartbeat_microseconds", metric_type::gauge,
         "Latency of the last successful heartbeat, which is one commit.", h.beat_us);
  number("dunlin_database_synchronous_standby", metric_type::gauge,
         "1 if commits wait for a standby.", h.synchronous_standby.value_or(false));
  number("dunlin_database_oldest_snapshot_transactions", metric_type::gauge,
         "Age of the oldest snapshot, which holds back vacuum.", h.oldest_snapshot_transactions);
  number("dunlin_database_queued_bytes", metric_type::gauge,
         "Queued and delayed messages of the whole cluster.", h.queued_bytes);
  number("dunlin_database_retries_total", metric_type::counter,
         "Calls that were repeated after an outage or a deadlock.", retries);
  number("dunlin_database_expulsions_total", metric_type::counter,
         "Unresponsive nodes that this node has expelled.", h.expulsions);
  const api::Database d = describe();
  number("dunlin_database_failing", metric_type::gauge,
         "1 while heartbeats or other calls fail and are being retried.", !d.error().empty());
  number("dunlin_database_oldest_snapshot_seconds", metric_type::gauge,
         "Age of the oldest transaction that the node's role can see.", h.oldest_snapshot_s);
  number("dunlin_database_queued_bytes_max", metric_type::gauge,
         "store.postgresql.bytes_max; 0: unlimited.", bytes_max_);
  w.family("dunlin_database_replay_lag_seconds", metric_type::gauge,
           "Replay lag of the slowest standby. Absent unless the role has pg_read_all_stats.");
  if (h.replay_lag_s && h.has_lease) w.sample({}, static_cast<int64_t>(*h.replay_lag_s));
  write_totals(d, w);
  w.family("dunlin_database_call_seconds", metric_type::histogram,
           "Duration of a call, including its retries, for each of the node's connections.");
  for (const auto& lane : db_.lanes()) w.sample({{"lane", lane->name()}}, {&lane->latency()});
  return w.take();
}

}  // namespace dunlin
