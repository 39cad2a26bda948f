#include "broker/modes/postgresql/admin/status.hpp"

#include <algorithm>
#include <utility>

#include "base/log.hpp"
#include "broker/api/http/proto_json.hpp"
#include "broker/modes/postgresql/admin/stored_backlogs.hpp"
#include "broker/modes/postgresql/admin/stored_figures.hpp"
#include "broker/modes/postgresql/admin/stored_shares.hpp"
#include "broker/operate/metrics/prometheus_text.hpp"
#include "broker/routing/inbox_gate.hpp"
#include "broker/session/observe/client_list.hpp"
#include "proto/api.pb.h"

namespace dunlin {
namespace {

constexpr std::chrono::milliseconds status_interval{1000};
// When the database fails, the last heartbeats of all nodes are close together. So a peer counts as
// having the database only if its heartbeat is recent, and well after the last one of this node.
constexpr uint64_t fresh_heartbeat_ms = 3000, later_heartbeat_ms = 1000;
constexpr uint64_t isolated_after_ms = 60'000;

void write_totals(const operate::database_totals& t, metrics::text_writer& w) {
  using metrics::metric_type;
  if (t.counted_ms == 0) return;
  const auto number = [&](const char* name, metric_type type, const char* help, uint64_t value) {
    w.family(name, type, help);
    w.sample({}, static_cast<int64_t>(value));
  };
  number("dunlin_database_offline_sessions", metric_type::gauge,
         "Offline sessions of the whole cluster.", t.offline_sessions);
  number("dunlin_database_queued_messages", metric_type::gauge,
         "Unacknowledged messages in the queues of the whole cluster.", t.queued_messages);
  number("dunlin_database_delayed_messages", metric_type::gauge,
         "Delayed messages of the whole cluster.", t.delayed_messages);
  number("dunlin_database_counted_timestamp_seconds", metric_type::gauge,
         "When sessions and messages were last counted.",
         static_cast<uint64_t>(t.counted_ms / 1000));
}

}  // namespace

database_status::database_status(node_context& n, metrics::counters& gauges,
                                 postgresql::database& db, const proto::Postgresql& c)
    : node_(n),
      gauges_(gauges),
      db_(db),
      bytes_max_(c.bytes_max()),
      queries_(db, {c.url(), c.password_file()}) {}

void database_status::provide(const std::shared_ptr<api::provider>& p,
                              const inbox::service& sessions) {
  p->changes->copy_to([this](const api::AuditEntry& e) { audit_.add(e); });
  p->stored_audit = [this](const auto& what, const auto& done) { audit_.read(what, done); };
  p->database = [this] { return facts(); };
  p->stored_client = [this](const std::string& id, auto done) {
    queries_.find(id, std::move(done));
  };
  p->stored_receiver = [this](const std::string& name, auto done) {
    queries_.find_receiver(name, std::move(done));
  };
  p->offline_clients = [this](const auto& what, const auto& from, const auto& done) {
    list_offline(what, from, done);
  };
  p->stored_sessions_of = [this](const auto& user, const auto& after, size_t most, auto done) {
    queries_.list_of_user(user, after, most, std::move(done));
  };
  p->queue_front = [this, in_memory = p->queue_front](const std::string& id, size_t most,
                                                      const auto& done) {
    in_memory(id, most, [this, id, most, done](const absl::StatusOr<operate::queue_front>& front) {
      front.ok() ? queries_.read_queue(id, most, *front, done) : done(front);
    });
  };
  p->find_backlogs = [this, &sessions](const api::node_provider::backlogs_done& done) {
    if (facts().totals.queued_messages == 0) return done(std::vector<operate::receiver_backlog>{});
    const auto in_force = node_.shared_settings();
    find_stored_backlogs(queries_, *in_force, sessions.limits(*in_force), done);
  };
  add_stored_figures(*p, queries_);
  add_stored_shares(*p->shares, queries_, db_, *node_.inboxes);
  provider_ = p;
  tick();
}

void database_status::list_offline(const operate::client_query& what, const std::string& from,
                                   const database_queries::reply<operate::offline_page>& done) {
  if (what.topic.empty() || what.topic.find_first_of("+#") != std::string::npos)
    return queries_.list(what, {}, from, done);
  if (const std::string_view to = node_context::p2p_target(what.topic); !to.empty())
    return queries_.find(std::string(to), [what, done](const auto& found) {
      if (!found.ok()) return done(found.status());
      operate::offline_page page;
      if (const auto& c = *found;
          c && c->node.empty() && what.matches(*c) && what.has_part_in(c->client_id))
        page.items.emplace_back(*c).filters = {{what.topic}};
      done(std::move(page));
    });
  // Routes cover every subscription that queues messages.
  auto filters = filters_matching(what.topic);
  if (!filters) filters = node_.inboxes->routes.load()->candidates(what.topic);
  if (filters->empty()) return done(operate::offline_page{});
  queries_.list(what, std::move(*filters), from, done);
}

void database_status::tick() {
  count();
  audit_.write();
  if (!db_.has_lease() && db_.lease_deadline_ms() != 0 && provider_->cluster) ask_for_leases();
  provider_->after(status_interval, [this] { tick(); });
}

// -- totals -------------------------------------------------------------------

void database_status::count() {
  if (counting_.exchange(true)) return;
  const auto counted = [this](const absl::StatusOr<database_queries::census>& c) {
    if (c.ok()) {
      const std::lock_guard lock(mutex_);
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
void database_status::ask_for_leases() {
  const auto heard = [this, asked_ms = postgresql::boot_clock_ms()](const api::response& r) {
    api::Node peer;
    if (r.status != 200 || api::from_answer(r.body, peer) || !peer.database().lease()) return;
    const uint64_t beat_ms = asked_ms - static_cast<uint64_t>(peer.database().heartbeat_age_ms());
    if (beat_ms > peer_heartbeat_ms_) peer_heartbeat_ms_ = beat_ms;
  };
  provider_->cluster([this, heard](const std::optional<operate::cluster_facts>& c) {
    if (!c) return;
    check_isolation(*c);
    for (const operate::member_facts& m : c->others)
      if (m.standing == "alive" && m.reachable && !m.leaving)
        provider_->ask_node(m.name, {.method = "GET", .path = "/api/v1/node"}, heard);
  });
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
  disconnect_clients({});
}

void database_status::disconnect_clients(operate::client_place from) {
  constexpr size_t page_size = 1000;
  operate::client_query q{.from = std::move(from), .most = page_size};
  list_clients(node_, std::move(q), [this](const operate::client_page& page) {
    for (const auto& c : page.items)
      caf::anon_send(
          node_.registry_for(c.client_id),
          disconnect_client{c.client_id, mqtt::reason::use_another_server,
                            "the node is partitioned from the database and the cluster"});
    if (page.next) disconnect_clients(*page.next);
  });
}

bool database_status::is_cut_off() const {
  const uint64_t peer_ms = peer_heartbeat_ms_;
  return !db_.has_lease() && postgresql::boot_clock_ms() < peer_ms + fresh_heartbeat_ms &&
         peer_ms + db_.lease_ms() > db_.lease_deadline_ms() + later_heartbeat_ms;
}

// -- facts and metrics --------------------------------------------------------

operate::database_facts database_status::facts() const {
  const postgresql::database_health h = db_.health();
  operate::database_facts f{.lease = h.has_lease,
                            .error = h.error,
                            .heartbeat_ms = static_cast<double>(h.beat_us) / 1000,
                            .synchronous_standby = h.synchronous_standby,
                            .oldest_snapshot_s = h.oldest_snapshot_s,
                            .oldest_snapshot_transactions = h.oldest_snapshot_transactions,
                            .queued_bytes = h.queued_bytes,
                            .bytes_max = bytes_max_,
                            .unsafe_settings = h.unsafe_settings,
                            .failed_sessions = h.failed_sessions};
  // While no commit is confirmed, the standby that the settings require may be missing.
  if (!h.has_lease && h.synchronous_standby.value_or(false)) f.synchronous_standby.reset();
  if (const uint64_t deadline_ms = db_.lease_deadline_ms(); deadline_ms != 0)
    f.heartbeat_age_ms = postgresql::boot_clock_ms() + db_.lease_ms() - deadline_ms;
  for (const auto& lane : db_.lanes())
    if (f.error.empty()) f.error = lane->error();
  const std::lock_guard lock(mutex_);
  f.totals = totals_;
  return f;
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
  const operate::database_facts f = facts();
  number("dunlin_database_failing", metric_type::gauge,
         "1 while heartbeats or other calls fail and are being retried.", !f.error.empty());
  number("dunlin_database_oldest_snapshot_seconds", metric_type::gauge,
         "Age of the oldest transaction that the node's role can see.", f.oldest_snapshot_s);
  number("dunlin_database_queued_bytes_max", metric_type::gauge,
         "store.postgresql.bytes_max; 0: unlimited.", f.bytes_max);
  w.family("dunlin_database_replay_lag_seconds", metric_type::gauge,
           "Replay lag of the slowest standby. Absent unless the role has pg_read_all_stats.");
  if (h.replay_lag_s && h.has_lease) w.sample({}, static_cast<int64_t>(*h.replay_lag_s));
  write_totals(f.totals, w);
  w.family("dunlin_database_call_seconds", metric_type::histogram,
           "Duration of a call, including its retries, for each of the node's connections.");
  for (const auto& lane : db_.lanes()) w.sample({{"lane", lane->name()}}, {&lane->latency()});
  return w.take();
}

}  // namespace dunlin
