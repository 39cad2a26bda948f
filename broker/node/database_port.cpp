#include "broker/node/database_port.hpp"

#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>

#include <algorithm>
#include <filesystem>
#include <future>
#include <map>
#include <set>
#include <thread>
#include <utility>

#include "base/log.hpp"
#include "base/wall_clock.hpp"
#include "broker/access/catalog/outdated.hpp"
#include "broker/config/closed.hpp"
#include "broker/guard/ban_file.hpp"
#include "broker/guard/ban_writer.hpp"
#include "broker/modes/postgresql/inbox/mode.hpp"
#include "broker/modes/postgresql/inbox/store/postgresql_store.hpp"
#include "broker/node/process/signals.hpp"
#include "broker/operate/metrics/prometheus_text.hpp"

namespace dunlin {
namespace {

shared_items::apply into_catalog(catalog_service& port) {
  return [&port](std::vector<std::string> values, std::function<void(bool)> done) {
    catalog::Page page;
    for (std::string& value : values) page.add_items(std::move(value));
    port.learn_from_database(page,
                             [done = std::move(done)](const absl::Status& s) { done(s.ok()); });
  };
}

std::vector<shared_items::item> to_shared_items(const std::vector<std::string>& changed) {
  std::vector<shared_items::item> all;
  for (const std::string& bytes : changed)
    if (catalog::Item i; i.ParseFromString(bytes))
      all.push_back({i.key(), i.stamp(), catalog::expiry_ms(i), bytes});
  return all;
}

int64_t expiry_of_catalog_item(const std::string& bytes) {
  catalog::Item i;
  return i.ParseFromString(bytes) ? catalog::expiry_ms(i) : 0;
}

shared_items::apply into_bans(guard::bans& list) {
  return [&list](const std::vector<std::string>& values, const std::function<void(bool)>& done) {
    for (const std::string& value : values)
      for (guard::ban& b : guard::read_bans(value).bans) list.learn(std::move(b));
    done(true);
  };
}

std::vector<roster::row> to_roster(const std::vector<postgresql::node_row>& nodes) {
  std::vector<roster::row> all;
  all.reserve(nodes.size());
  for (const postgresql::node_row& n : nodes)
    all.push_back({n.process, n.name, n.address, n.beat, n.expelled});
  return all;
}

postgresql::cluster_identity identity_of(const proto::Config& c) {
  postgresql::cluster_identity own{.name = c.cluster().name(),
                                   .secret = c.cluster().secret(),
                                   .id_file = c.node().data_dir() + "/database-id"};
  if (c.cluster().has_accepted_secret()) own.accepted_secret = c.cluster().accepted_secret();
  return own;
}

inbox::failure_handler disconnect_failed(node_context& n) {
  return [&n](const std::string& client_id) {
    caf::anon_send(n.registry_for(client_id),
                   disconnect_client{client_id, mqtt::reason::unspecified_error,
                                     "its session has failed in the database"});
  };
}

}  // namespace

postgresql::database::options database_port::options_of(const proto::Config& c) {
  postgresql::cluster_identity own = identity_of(c);
  own.check_protections = [this](const auto& of_cluster) { return check_protections(of_cluster); };
  own.judge = [this](const auto& found, bool is_first) { return judge(found, is_first); };
  return {.to = {c.store().postgresql().url(), c.store().postgresql().password_file()},
          .node_name = c.node().name(),
          .bytes_max = c.store().postgresql().bytes_max(),
          .cluster = std::move(own),
          .replicated_storage = c.store().postgresql().replicated_storage(),
          .asynchronous_commit = c.store().postgresql().asynchronous_commit(),
          .times = {c.store().postgresql().lease_ms()}};
}

database_port::database_port(node& n, catalog_service& catalog, const loaded_config& started,
                             std::function<void()> api_key_changed)
    : node_(n),
      catalog_(catalog),
      started_(started),
      database_(options_of(started.values)),
      id_file_(identity_of(started.values).id_file),
      status_(n.context(), n.database_counts(), database_, started.values.store().postgresql()),
      catalog_items_(database_, shared_items::family::catalog, into_catalog(catalog),
                     expiry_of_catalog_item),
      bans_(database_, shared_items::family::bans, into_bans(n.guard().ban_list)),
      api_key_(database_, std::move(api_key_changed)),
      spool_(std::make_shared<spool::database_spool>(
          database_, started.values.store().postgresql().batch_interval_ms(),
          started.values.store().postgresql().bytes_max())) {
  const proto::Config& c = started.values;
  sessions_ = inbox::start(n.system(), n.context(),
                           inbox::make_postgresql_store(database_, disconnect_failed(n.context())),
                           [&n](const std::string& name, std::string appended) {
                             if (other_nodes* others = n.others())
                               others->poke(name, {.appended = std::move(appended)});
                           });
  sessions_->await_peers = [&n](std::function<void()> done) {
    return n.others() && n.others()->await_messages(std::move(done));
  };
  sessions_->batch_interval_ms = c.store().postgresql().batch_interval_ms();
  sessions_->adapts_batch_interval = !c.store().postgresql().has_batch_interval_ms();
  sessions_->ack_interval_ms = c.store().postgresql().ack_interval_ms();
  sessions_->bytes_max = c.store().postgresql().bytes_max();
  sessions_->is_bytes_max_set = c.store().postgresql().has_bytes_max() && sessions_->bytes_max > 0;
  n.context().inboxes->on_expulsion = [this](int32_t id) { database_.learn_of_expulsion(id); };
  write_through();
  const std::string local_spool = c.node().data_dir() + "/spool";
  if (std::error_code e; std::filesystem::exists(local_spool, e))
    log::warn("local_spool_ignored",
              {{"path", local_spool},
               {"hint",
                "spools are in the database now; run the node with its former store.sessions to "
                "send what is left in this folder, then delete the folder"}});
  const std::string local_sessions = c.node().data_dir() + "/sessions";
  if (std::error_code e; std::filesystem::exists(local_sessions, e))
    log::warn("local_sessions_ignored",
              {{"path", local_sessions},
               {"hint", "run `dunlin store import` before clients connect, then move it away"}});
  database_.set_protections(configuration::closed_by(started));
  database_.start();
}

database_port::~database_port() = default;

void database_port::take_over_spools(spool::takeover::rule_source running) {
  takeover_ = std::make_unique<spool::takeover>(database_, *spool_, std::move(running));
  database_.observe_work([this](const postgresql::due_work& due) {
    spool_->send_due();
    spool_->note_total(due.spooled_bytes, node_.shared_settings()->has_queue_cap());
    // A node that leaves adopts nothing, and does not wait for what others have left.
    node_.context().draining ? spool_->set_abandoned({}) : takeover_->poll(due);
  });
}

void database_port::provide(api::provider& p) {
  p.clients = &figures_.emplace(node_.system(), node_.context(), p, status_.queries());
  p.database = &state_.emplace(node_.context(), database_, status_, *sessions_);
  status_.start(p);
}

void database_port::stop() {
  spool_->flush();
  status_.stop();
  database_.stop();
}

void database_port::write_through() {
  using items = std::vector<std::string>;
  catalog_.use_database(
      {.is_loaded = [this] { return catalog_items_.is_loaded(); },
       .catch_up =
           [this](std::function<void(int64_t)> done) { catalog_items_.catch_up(std::move(done)); },
       .commit =
           [this](const items& changed, int64_t seen, catalog::store::done done) {
             catalog_items_.put_if_unchanged(to_shared_items(changed), seen, std::move(done));
           },
       .put =
           [this](const items& changed, std::function<void()> committed) {
             catalog_items_.put(to_shared_items(changed), std::move(committed));
           }});
  node_.guard().ban_list.write_through(
      [this](const guard::ban& b, std::function<void()> committed) {
        bans_.put({to_shared_item(b)}, std::move(committed));
      },
      [this](std::function<void()> done) {
        bans_.when_written(
            [this, done = std::move(done)] { bans_.catch_up([done](int64_t) { done(); }); });
      });
}

// On the database's thread.
absl::Status database_port::check_protections(const postgresql::protections& of_cluster) {
  // Nodes may have different listeners, and one that this node lacks admits nobody here.
  postgresql::protections binding = of_cluster;
  std::erase_if(binding, [this](const std::string& key) {
    return key.starts_with("listeners.") &&
           std::ranges::none_of(started_.values.listeners(), [&key](const proto::Listener& l) {
             return key.starts_with("listeners." + l.name() + '.');
           });
  });
  const auto faults = configuration::opened_silently(binding, started_, "the cluster");
  const std::lock_guard lock(mutex_);
  if (!faults.empty()) {
    // Without the name of the file, which serve() puts before every error.
    const size_t place_bytes = place_of(started_, "").size() + 2;
    refusal_ = absl::InvalidArgumentError(absl::StrJoin(faults, "\n").substr(place_bytes));
  }
  return refusal_;
}

// On the database's thread.
std::optional<seed_probe::verdict> database_port::ask_seeds(const postgresql::database_use& found,
                                                            bool is_first_reading) {
  if (!started_.values.has_cluster()) return seed_probe::verdict{};
  core_runs_.wait();
  const auto verdict = std::make_shared<std::promise<std::optional<seed_probe::verdict>>>();
  auto decided = verdict->get_future();
  node_.others()->ask_about_database({.id = found.is_used ? found.id : "",
                                      .nodes = to_roster(found.nodes),
                                      .awaits_restore = !found.replaced.empty(),
                                      .is_first_reading = is_first_reading},
                                     [verdict](const auto& v) { verdict->set_value(v); });
  // The seeds ask this node too. start_cluster() reports an error of the listener.
  if (!found.is_used || !found.replaced.empty()) node_.listen_for_nodes().IgnoreError();
  return decided.get();
}

// The same.
std::optional<absl::Status> database_port::judge(const postgresql::database_use& found,
                                                 bool is_first_reading) {
  constexpr std::chrono::milliseconds read_every{50};
  const auto seeds = ask_seeds(found, is_first_reading);
  if (!seeds) {
    std::this_thread::sleep_for(read_every);
    return std::nullopt;
  }
  const bool is_replaced = !found.replaced.empty();
  if (!is_replaced && seeds->objections.empty()) return absl::OkStatus();
  // The node passes on the wait, unless an operator has ended it here by deleting the file.
  has_awaited_restore_ |= is_replaced;
  if (seeds->awaits_restore && !has_awaited_restore_ &&
      guard::replace_file(id_file_, std::string(postgresql::unknown_database_id) + '\n').ok())
    return std::nullopt;  // the next reading finds the file, and callers are told at once
  std::string why = is_replaced || found.is_used ? found.replaced : "the database is empty";
  if (!seeds->objections.empty())
    absl::StrAppend(&why, why.empty() ? "" : ", and ",
                    "the other nodes refuse this one: the seed at ", seeds->objections[0].address,
                    " ", seeds->objections[0].why);
  if (!is_replaced && seeds->objections[0].is_too_old()) return absl::UnavailableError(why);
  if (!is_replaced && !seeds->awaits_restore)
    return absl::UnavailableError(why + "; correct store.postgresql.url");
  return absl::UnavailableError(absl::StrCat(
      why, "; restore the backup or correct store.postgresql.url. To start without sessions, ",
      seeds->nobody_serves ? "scale to 0, then up, or " : "", "on each node delete ", id_file_));
}

void database_port::reloaded(const loaded_config& now) {
  database_.set_protections(configuration::closed_by(now));
  // A message that is published after the reload should find a newly declared group.
  constexpr std::chrono::seconds declare_timeout{3};
  const auto& groups = now.values.topics().shared_groups();
  if (std::ranges::all_of(groups, [](const auto& g) { return g.filters().empty(); })) return;
  const auto declared = std::make_shared<std::promise<void>>();
  inbox::declare_groups(*sessions_, [declared] { declared->set_value(); });
  if (database_.has_lease()) declared->get_future().wait_for(declare_timeout);
}

absl::StatusOr<bool> database_port::await_first_lease() {
  other_nodes* others = node_.others();
  if (others) database_.set_address(others->address());
  core_runs_.count_down();
  std::error_code ignored;
  has_new_disk_ = !std::filesystem::exists(id_file_, ignored);
  while (!database_.wait_for_lease(std::chrono::milliseconds(50))) {
    if (must_stop()) return false;
    if (const std::lock_guard lock(mutex_); !refusal_.ok()) return refusal_;
    if (others && has_new_disk_ && !database_.health().error.empty()) others->watch_seeds();
  }
  const std::string id = postgresql::id_text(database_.cluster_id());
  // The file only guards against a mistake, so the node can do without it.
  guard::replace_file(id_file_, id + '\n').IgnoreError();
  if (!others) return true;
  // Nodes without this database share no authority with this one, so they must refuse each other.
  const postgresql::cluster_view view = database_.view();
  others->use_database(
      {.id = id,
       .process = std::ranges::find(view.nodes, view.self, &postgresql::node_row::id)->process,
       .has_lease = [this] { return database_.has_lease(); },
       .read_nodes = [this] { database_.beat_now(); },
       .note_ended = [this](const std::string& name) { database_.note_ended(name); }});
  others->set_registered(to_roster(view.nodes));
  return true;
}

void database_port::follow(bool has_new_api_key) {
  api_key_.note_file(started_, has_new_api_key && !has_new_disk_);
  database_.observe([this](const postgresql::cluster_view& view) { watch_nodes(view); });
  database_.observe_work([this](const postgresql::due_work& due) {
    bans_.follow(due.items);
    api_key_.follow(due.items);
    if (catalog_.items()) catalog_items_.follow(due.items);
  });
}

// A fenced or expelled node that cannot reach the database learns of it here. One that gossip still
// reaches gets more time before it is expelled.
void database_port::watch_nodes(const postgresql::cluster_view& view) {
  other_nodes* others = node_.others();
  if (!others) return;
  others->set_registered(to_roster(view.nodes));
  std::map<std::string, int32_t> live;  // the latest process of each name
  for (const postgresql::node_row& row : view.nodes) {
    if (row.expelled || row.fenced) others->report(row.name, report_expulsion{row.id});
    if (!row.expelled && !row.fenced) live[row.name] = row.id;
  }
  if (asks_gossip_.exchange(true)) return;
  others->describe([this, live = std::move(live)](const operate::cluster_facts& facts) {
    std::set<int32_t> reachable;
    for (const operate::member_facts& m : facts.others)
      if (const auto found = live.find(m.name); found != live.end() && m.standing == "alive")
        reachable.insert(found->second);
    database_.set_reachable(std::move(reachable));
    const std::lock_guard lock(lost_mutex_);
    lost_.observe(facts, wall_clock_ms());
    asks_gossip_ = false;
  });
}

std::string database_port::cluster_metrics(const operate::cluster_facts& c) {
  metrics::text_writer w;
  w.family("dunlin_cluster_nodes_replaced", metrics::metric_type::gauge,
           "Dead nodes that have been expelled, and after which the cluster has regained its size. "
           "They still count as dead in dunlin_cluster_nodes.");
  const std::lock_guard lock(lost_mutex_);
  w.sample({}, static_cast<int64_t>(lost_.count_replaced(c)));
  return w.take();
}

bool database_port::has_joined() const {
  const inbox_gate& gate = *node_.context().inboxes;
  return gate.has_routes && gate.has_retained && bans_.is_loaded() && api_key_.is_settled() &&
         (!catalog_.items() || catalog_items_.is_loaded());
}

std::vector<std::string> database_port::not_ready() const {
  if (const auto h = database_.health(); h.lacks_connections && !h.has_lease)
    return {"this node cannot open all its connections to the database: " + h.error};
  if (status_.is_cut_off()) return {"this node cannot use the database, but other nodes can"};
  if (status_.is_isolated()) return {"this node is partitioned from the database and the cluster"};
  if (!node_.context().starting || has_joined()) return {};
  const std::string error = status_.error();
  // Retained messages are complete only after the join, whose state the caller reports.
  if (error.empty() && node_.context().inboxes->has_routes && !node_.has_joined()) return {};
  return {error.empty() ? "connecting to the database" : "the database is unavailable: " + error};
}

}  // namespace dunlin
