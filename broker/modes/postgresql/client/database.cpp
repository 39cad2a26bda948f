#include "broker/modes/postgresql/client/database.hpp"

#include <absl/strings/str_join.h>
#include <pthread.h>

#include <algorithm>
#include <cstdlib>
#include <ctime>

#include "base/crypto.hpp"
#include "base/log.hpp"
#include "base/log_writer.hpp"
#include "base/utf8.hpp"

namespace dunlin::postgresql {
namespace {

constexpr uint64_t inspect_every_ms = 5'000;
constexpr uint64_t report_work_every_ms = 500, work_unknown_for_ms = 10'000;
constexpr uint64_t lane_failing_ms_max = 2'000;
constexpr int32_t failed_sessions_shown = 10;
constexpr int expel_attempts = 3;  // the first one may only end a backend that is in the way

// Random, so that a node cannot write through the lanes of another process that got the same id
// from a restored backup.
int64_t first_serial_of(const key& process) {
  uint64_t bits = 0;
  std::memcpy(&bits, process.data(), sizeof bits);
  return static_cast<int64_t>(bits >> 2);
}

bool returned_true(const absl::StatusOr<rows>& result) {
  return result.ok() && (*result)[0][0].boolean();
}

due_work to_due_work(const field& reported) {
  if (reported.is_null()) return {};
  const std::vector<field> f = reported.elements();
  return {.items = f[0].int64(),
          .retained = f[1].int64(),
          .dead_letters = f[2].int64(),
          .timed_messages = f[3].int64() != 0,
          .abandoned_spools = f[4].int64() != 0,
          .lost_connections = f[5].int64() != 0,
          .spooled_bytes = static_cast<uint64_t>(std::max<int64_t>(f[6].int64(), 0)),
          .mail = f[7].int64() != 0,
          .sweep = f[8].int64() != 0,
          .drops = f[9].int64() != 0,
          .writes = f[10].int64(),
          .census = f[11].int64() == 0 ? due_work::version() : f[11].int64()};
}

}  // namespace

uint64_t boot_clock_ms() {
  timespec now{};
  ::clock_gettime(CLOCK_BOOTTIME, &now);
  return static_cast<uint64_t>(now.tv_sec) * 1000 + static_cast<uint64_t>(now.tv_nsec) / 1'000'000;
}

std::string to_label(std::string_view bytes) {
  while (!utf8_valid(bytes)) bytes.remove_suffix(1);
  return std::string(bytes);
}

database::database(options o)
    : options_(std::move(o)),
      schema_(function_schema()),
      process_(key_of(crypto::random_bytes(16))),
      connection_(options_.to, "dunlin beat"),
      lease_(options_.times) {
  for (const char* name : {"messages", "sessions", "kept", "reader0", "reader1"})
    lanes_.push_back(std::make_unique<lane>(
        lane::options{options_.to, name, static_cast<int32_t>(lanes_.size()), schema_,
                      [this](const absl::Status& why) { fence(why); }}));
}

void database::start() {
  beating_ = std::thread([this] { keep_lease(); });
  notifying_ = std::thread([this] { notify_observers(); });
}

void database::stop() {
  {
    const std::lock_guard lock(mutex_);
    if (std::exchange(stopping_, true)) return;
    deadline_ms_ = 0;
  }
  wake_beat_.notify_all();
  state_changed_.notify_all();
  connection_.interrupt();
  for (const auto& l : lanes_) l->stop();
  if (beating_.joinable()) beating_.join();
  if (notifying_.joinable()) notifying_.join();
  if (node_id_ != 0 && fenced_.ok()) leave();
}

void database::leave() {
  constexpr std::chrono::milliseconds timeout{2'000};
  connection last(options_.to, "dunlin beat");
  for (int attempt = 0; attempt < expel_attempts; ++attempt) {
    // By `process`, because the id may be another node's if the database was restored.
    const auto left =
        last.execute("SELECT coalesce((SELECT expelled OR " + schema_ +
                         ".expel(id, NULL) FROM dunlin.node WHERE process = $1), true)",
                     parameters(process_), timeout);
    if (returned_true(left)) return;
    if (!left.ok()) break;
  }
  log::warn("database_not_left",
            {{"hint", "this node's sessions are taken over when another node has expelled it"}});
}

// -- the thread that beats ----------------------------------------------------

void database::keep_lease() {
  ::pthread_setname_np(::pthread_self(), "pg-beat");
  std::unique_lock lock(mutex_);
  while (!stopping_ && fenced_.ok()) {
    beat_wanted_ = false;
    lock.unlock();
    absl::Status status = node_id_ == 0 ? join() : absl::OkStatus();
    const uint64_t sent_ms = boot_clock_ms();
    uint64_t next_ms = sent_ms + options_.times.beat_ms();
    if (status.ok()) status = beat(sent_ms);
    if (status.ok()) {
      next_ms = std::min({next_ms, next_work_report_ms_, lease_.next_expulsion_ms()});
      fence_ended_nodes();
      record_protections();
      expel_silent_nodes();
      load_routes_without_lane();
      inspect_server();
    } else {
      report_failure(status);
    }
    lock.lock();
    const std::chrono::milliseconds pause(next_ms - std::min(next_ms, boot_clock_ms()));
    wake_beat_.wait_for(
        lock, pause, [&] { return stopping_ || !fenced_.ok() || (beat_wanted_ && status.ok()); });
  }
  const absl::Status why = fenced_;
  lock.unlock();
  if (!why.ok()) end(why);
}

// A node that cannot have all its connections keeps none, so that it takes none from the others.
absl::Status database::connect_lanes() {
  absl::Status status;
  for (const auto& l : lanes_)
    if (status.ok()) status = l->connect();
  if (status.ok()) return status;
  for (const auto& l : lanes_) l->disconnect();
  connection_.close();
  return status;
}

absl::Status database::join() {
  absl::Status status = check_not_replaced(connection_, options_.cluster);
  if (status.ok()) status = check_not_being_restored(connection_);
  if (status.ok()) status = install_schema(connection_);
  if (status.ok()) status = check_protections(connection_, schema_, options_.cluster);
  if (status.ok() && !options_.replicated_storage && !options_.asynchronous_commit)
    status = check_first_standby(connection_, options_.to);
  if (status.ok()) status = check_cluster(connection_, schema_, options_.cluster);
  if (status.ok()) status = repair_restore(connection_, schema_);
  if (status.ok()) status = connect_lanes();
  if (!status.ok()) return status;
  const auto joined = connection_.execute(
      "SELECT * FROM " + schema_ + ".join_cluster($1,$2,$3,$4,$5,$6)",
      parameters(process_, text{options_.node_name}, static_cast<int32_t>(lanes_.size()),
                 first_serial_of(process_), static_cast<int32_t>(lease_ms()),
                 options_.asynchronous_commit));
  if (!joined.ok()) return joined.status();
  record_protections();  // before the node can become ready
  const std::lock_guard lock(mutex_);
  cluster_id_ = (*joined)[0][1].uuid();
  node_id_ = (*joined)[0][0].int32();
  log::info("database_joined", {{"node_id", node_id_.load()}, {"schema", schema_}});
  return absl::OkStatus();
}

// Only the loss of the tables is a loss of commits. The functions can be installed again.
absl::Status database::check_lost_schema() {
  const auto own = connection_.execute("SELECT EXISTS (SELECT FROM dunlin.node WHERE process = $1)",
                                       parameters(process_));
  if (!own.ok() && !absl::IsNotFound(own.status())) return own.status();
  if (!returned_true(own)) return absl::DataLossError("the database has lost Dunlin's schema");
  return install_schema(connection_);
}

// Why a lane has had no connection for a while, although the beats have succeeded.
std::string database::lasting_connection_error() {
  std::string error;
  for (const auto& l : lanes_)
    if (error.empty()) error = l->connection_error();
  const uint64_t now_ms = boot_clock_ms();
  if (error.empty() || lane_failing_since_ms_ == 0)
    lane_failing_since_ms_ = error.empty() ? 0 : now_ms;
  return now_ms >= lane_failing_since_ms_ + lane_failing_ms_max ? error : "";
}

absl::Status database::beat(uint64_t sent_ms) {
  const std::string lane_error = lasting_connection_error();
  const bool renews = lane_error.empty();
  const bool reports_work = sent_ms >= next_work_report_ms_;
  const bool reads_work = reports_work && sent_ms >= work_unknown_until_ms_;
  std::unique_lock lock(mutex_);
  if (address_.starts_with(':')) address_.insert(0, connection_.local_host());
  const parameters arguments(process_, confirmed_beat_, routes_seen_, text{address_}, renews,
                             reads_work, connection_.has_own_backend());
  lock.unlock();
  const auto began = std::chrono::steady_clock::now();
  const auto result = connection_.execute_prepared(
      "SELECT * FROM " + schema_ + ".beat($1,$2,$3,$4,$5,$6,$7)", arguments,
      std::max(call_timeout, std::chrono::milliseconds(lease_ms() / 2)));
  // Bloated tables can make due_work() slow, or exceed a statement timeout. The lease comes first.
  if (reads_work && (!result.ok() || boot_clock_ms() > sent_ms + lease_ms() / 4))
    work_unknown_until_ms_ = boot_clock_ms() + work_unknown_for_ms;
  if (absl::IsNotFound(result.status()))
    if (absl::Status lost = check_lost_schema(); !lost.ok()) return lost;
  if (!result.ok()) return result.status();
  cluster_view seen{node_id_, {}, (*result)[0][6].int64()};
  for (const row r : *result) {
    seen.nodes.push_back({r[0].int32(),
                          std::string(r[1].bytes()),
                          std::string(r[2].bytes()),
                          r[3].int64(),
                          r[4].int64(),
                          r[5].boolean(),
                          {static_cast<uint64_t>(r[9].int32())},
                          std::string(r[11].bytes()),
                          r[12].boolean()});
    if (seen.nodes.back().id == seen.self) confirmed_beat_ = seen.nodes.back().beat;
  }
  renews ? lease_.confirmed(seen.self, sent_ms, boot_clock_ms(), seen.nodes) : lease_.failed();
  const auto bytes = static_cast<uint64_t>(std::max<int64_t>((*result)[0][7].int64(), 0));
  const bool full = options_.bytes_max != 0 && bytes >= options_.bytes_max;
  if (!is_full_.exchange(full) && full)
    log::warn("database_full",
              {{"queued_bytes", bytes},
               {"hint",
                "messages for persistent sessions are rejected; drain or end sessions with long "
                "queues, or raise store.postgresql.bytes_max"}});

  lock.lock();
  if (!stopping_ && fenced_.ok()) deadline_ms_ = lease_.deadline_ms();
  if (reports_work) next_work_report_ms_ = sent_ms + report_work_every_ms;
  seen.due = reports_work ? to_due_work((*result)[0][10]) : view_.due;
  seen.work_reports = view_.work_reports + (reports_work ? 1 : 0);
  view_ = std::move(seen);
  ++beats_;
  health_.queued_bytes = bytes;
  health_.beat_us = (std::chrono::steady_clock::now() - began) / std::chrono::microseconds(1);
  health_.lacks_connections = !renews;
  if (std::exchange(health_.error, lane_error) != lane_error)
    renews ? log::info("database_available")
           : log::error("database_unavailable", {{"error", lane_error}});
  lock.unlock();
  state_changed_.notify_all();
  for (const auto& l : lanes_)
    l->beat_succeeded(node_id_, first_serial_of(process_), (*result)[0][8].int64());
  return absl::OkStatus();
}

void database::report_failure(const absl::Status& why) {
  lease_.failed();
  inspected_ms_ = 0;  // the next server may be another one
  lane_failing_since_ms_ = 0;
  if (absl::IsCancelled(why)) return;
  if (absl::IsFailedPrecondition(why) || absl::IsDataLoss(why)) return fence(why);
  const std::string error(why.message());
  const std::lock_guard lock(mutex_);
  health_.lacks_connections = false;
  if (std::exchange(health_.error, error) != error)
    log::error("database_unavailable", {{"error", error}});
}

// One for each beat, because an attempt can take a second.
void database::fence_ended_nodes() {
  std::unique_lock lock(mutex_);
  for (const int32_t id : std::exchange(ended_, {})) lease_.note_ended(id);
  lock.unlock();
  const std::vector<int32_t> ended = lease_.to_fence();
  if (ended.empty()) return;
  const int32_t id = ended[static_cast<size_t>(confirmed_beat_) % ended.size()];
  if (!returned_true(connection_.execute("SELECT " + schema_ + ".fence($1)", parameters(id))))
    return;
  lock.lock();
  beat_wanted_ = true;
  for (const node_row& n : view_.nodes)
    if (n.id == id) log::warn("node_fenced", {{"node", n.name}, {"node_id", id}});
}

// The same.
void database::expel_silent_nodes() {
  std::unique_lock lock(mutex_);
  const auto silent = lease_.to_expel(reachable_);
  lock.unlock();
  if (silent.empty()) return;
  const auto [id, seen] = silent[static_cast<size_t>(confirmed_beat_) % silent.size()];
  if (!returned_true(
          connection_.execute("SELECT " + schema_ + ".expel($1,$2)", parameters(id, seen))))
    return;
  lock.lock();
  ++health_.expulsions;
  beat_wanted_ = true;
  for (const node_row& n : view_.nodes)
    if (n.id == id) log::warn("node_expelled", {{"node", n.name}, {"node_id", id}});
}

void database::load_routes_without_lane() {
  if (reader(1).connection_error().empty()) return;
  std::unique_lock lock(mutex_);
  const std::shared_ptr<route_load> load = route_load_;
  lock.unlock();
  if (!load || load->is_done) return;
  const auto result = connection_.execute(
      "SELECT * FROM " + schema_ + ".load_routes($1) WHERE (SELECT " + schema_ + ".confirm())",
      parameters(load->after_version));
  if (result.ok() && !load->is_done.exchange(true)) load->done(*result);
}

void database::inspect_server() {
  if (inspected_ms_ != 0 && boot_clock_ms() < inspected_ms_ + inspect_every_ms) return;
  inspected_ms_ = boot_clock_ms();
  const auto result = connection_.execute("SELECT * FROM " + schema_ + ".inspect_server($1,$2)",
                                          parameters(node_id_.load(), options_.replicated_storage));
  if (!result.ok()) return;
  const row r = (*result)[0];
  const auto failed = connection_.execute("SELECT * FROM " + schema_ + ".failed_sessions($1)",
                                          parameters(failed_sessions_shown));
  const std::lock_guard lock(mutex_);
  if (failed.ok()) {
    health_.failed_sessions.clear();
    for (const row s : *failed)
      health_.failed_sessions.emplace_back(to_label(s[0].bytes()), s[1].bytes());
  }
  const auto reported = std::exchange(health_.unsafe_settings, {});
  for (const field& setting : r[3].elements())
    if (std::ranges::count(reported, health_.unsafe_settings.emplace_back(setting.bytes())) == 0)
      log::warn("database_setting_unsafe",
                {{"setting", health_.unsafe_settings.back()},
                 {"hint", "acknowledged messages can be lost; see `dunlin status`"}});
  const bool is_replicated = r[0].boolean();
  if (!is_replicated && health_.synchronous_standby.value_or(true))
    log::warn("database_without_standby",
              {{"hint",
                "acknowledged messages are on one disk only, and a failover can lose them; name "
                "the standbys in synchronous_standby_names"}});
  health_.synchronous_standby = is_replicated;
  health_.oldest_snapshot_transactions = static_cast<uint64_t>(r[1].int64());
  health_.oldest_snapshot_s = static_cast<uint64_t>(r[2].int64());
  health_.replay_lag_s.reset();
  if (!r[4].is_null()) health_.replay_lag_s = static_cast<uint64_t>(r[4].int64());
  if (!std::exchange(standbys_are_hidden_, r[5].boolean()) && r[5].boolean())
    log::info("database_replay_lag_unknown",
              {{"hint", "to monitor the standbys, grant pg_read_all_stats to the node's role"}});
}

// A failure must not cost the lease, so the call is only repeated after the next beat.
void database::record_protections() {
  std::unique_lock lock(mutex_);
  std::pair now(protections_, std::vector<int32_t>());
  for (const node_row& n : view_.nodes)
    if (!n.expelled) now.second.push_back(n.id);
  lock.unlock();
  if (recorded_ == now) return;
  const auto result = connection_.execute("SELECT " + schema_ + ".record_protections($1,$2)",
                                          parameters(process_, bytea{now.first}));
  recorded_.reset();  // a call that has failed may still have committed
  if (result.ok()) recorded_ = std::move(now);
  if (absl::IsAborted(result.status()) || absl::IsCancelled(result.status())) return;
  if (std::exchange(record_status_, result.status()) != result.status() && !result.ok())
    log::warn("protections_not_recorded", {{"error", std::string(result.status().message())}});
}

void database::fence(const absl::Status& why) {
  const std::lock_guard lock(mutex_);
  fenced_.Update(why);
  deadline_ms_ = std::min(deadline_ms_.load(), boot_clock_ms());
  // A beat may be waiting for a database that this node cannot reach.
  if (absl::IsFailedPrecondition(fenced_)) connection_.interrupt();
  wake_beat_.notify_all();
  state_changed_.notify_all();
}

void database::end(const absl::Status& why) {
  if (absl::IsDataLoss(why)) {
    log::error("database_lost_commits",
               {{"error", std::string(why.message())},
                {"hint",
                 "a backup was restored, or an asynchronous standby was promoted; all nodes exit "
                 "and must be restarted"}});
    declare_restored(connection_, schema_).IgnoreError();
  } else {
    log::error("expelled", {{"node_id", node_id_.load()},
                            {"hint",
                             "this node was paused or partitioned from the database and other "
                             "nodes have its sessions, or a backup was restored; it exits and "
                             "must be restarted"}});
  }
  log::flush();
  std::quick_exit(1);
}

// -- the thread that calls the observers --------------------------------------

void database::notify_observers() {
  ::pthread_setname_np(::pthread_self(), "pg-observers");
  std::vector<observer> observers;
  uint64_t told_beats = 0;
  bool told_held = false;
  std::unique_lock lock(mutex_);
  while (!stopping_) {
    const uint64_t now_ms = boot_clock_ms(), deadline_ms = deadline_ms_;
    const bool held = now_ms < deadline_ms;
    if (told_beats == beats_ && told_held == held && new_observers_.empty()) {
      state_changed_.wait_for(
          lock, std::chrono::milliseconds(held ? deadline_ms - now_ms : options_.times.lease_ms));
      continue;
    }
    const size_t known = observers.size();
    for (observer& o : std::exchange(new_observers_, {})) observers.push_back(std::move(o));
    const bool new_view = std::exchange(told_beats, beats_) != beats_;
    const bool lease_changed = std::exchange(told_held, held) != held;
    if (lease_changed && !held) ++health_.leases_lost;
    if (lease_changed && held && health_.leases_lost > 0) log::info("lease_regained");
    if (lease_changed && !held)
      log::warn("lease_lost", {{"effect", "CONNECTs and acknowledgements wait for the database"}});
    const cluster_view seen = view_;
    lock.unlock();
    for (size_t i = 0; i < observers.size(); ++i)
      if (i < known ? new_view : told_beats > 0) observers[i](seen);
    lock.lock();
  }
}

// -- any thread ---------------------------------------------------------------

void database::observe(observer o) {
  const std::lock_guard lock(mutex_);
  new_observers_.push_back(std::move(o));
  state_changed_.notify_all();
}

void database::observe_work(std::function<void(const due_work&)> o) {
  observe([o = std::move(o), seen = uint64_t{0}](const cluster_view& v) mutable {
    if (std::exchange(seen, v.work_reports) != v.work_reports) o(v.due);
  });
}

bool database::wait_for_lease(std::chrono::milliseconds at_most) {
  std::unique_lock lock(mutex_);
  return state_changed_.wait_for(lock, at_most, [&] { return has_lease(); });
}

key database::cluster_id() const {
  const std::lock_guard lock(mutex_);
  return cluster_id_;
}

cluster_view database::view() const {
  const std::lock_guard lock(mutex_);
  return view_;
}

database_health database::health() const {
  const std::lock_guard lock(mutex_);
  database_health h = health_;
  h.has_lease = has_lease();
  return h;
}

void database::load_routes(int64_t after_version, std::function<void(const rows&)> done) {
  const auto load = std::make_shared<route_load>();
  load->after_version = after_version;
  load->done = std::move(done);
  {
    const std::lock_guard lock(mutex_);
    route_load_ = load;
  }
  const auto loaded = [load](const absl::StatusOr<rows>& result) {
    if (result.ok() && !load->is_done.exchange(true)) load->done(*result);
  };
  reader(1).read("load_routes", parameters(after_version), {loaded, call_mode::postpone});
}

void database::beat_now() {
  const std::lock_guard lock(mutex_);
  beat_wanted_ = true;
  wake_beat_.notify_all();
}

void database::set_routes_seen(int64_t version) {
  {
    const std::lock_guard lock(mutex_);
    if (version <= routes_seen_) return;
    routes_seen_ = version;
  }
  beat_now();
}

void database::set_protections(const protections& own) {
  {
    const std::lock_guard lock(mutex_);
    protections_ = absl::StrJoin(own, "\n");
  }
  beat_now();
}

void database::set_address(std::string address) {
  {
    const std::lock_guard lock(mutex_);
    address_ = std::move(address);
  }
  beat_now();
}

void database::set_reachable(std::set<int32_t> nodes) {
  const std::lock_guard lock(mutex_);
  reachable_ = std::move(nodes);
}

void database::note_ended(const std::string& name) {
  {
    const std::lock_guard lock(mutex_);
    // The oldest one, because its successor may have joined.
    const auto oldest = std::ranges::find_if(
        view_.nodes, [&](const node_row& n) { return n.name == name && !n.expelled && !n.fenced; });
    if (oldest == view_.nodes.end()) return;
    ended_.insert(oldest->id);
  }
  beat_now();
}

}  // namespace dunlin::postgresql
