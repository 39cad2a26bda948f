#include "broker/node/serve.hpp"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <iostream>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>

#include "base/locked_ptr.hpp"
#include "base/log.hpp"
#include "base/log_writer.hpp"
#include "base/version.hpp"
#include "broker/api/cluster_watches.hpp"
#include "broker/api/console.hpp"
#include "broker/api/http/server.hpp"
#include "broker/api/node_calls.hpp"
#include "broker/api/routes.hpp"
#include "broker/config/generated_key.hpp"
#include "broker/config/http_keys.hpp"
#include "broker/config/last_run.hpp"
#include "broker/config/listener_options.hpp"
#include "broker/config/reloader.hpp"
#include "broker/config/to_settings.hpp"
#include "broker/modes/disk/session/orderly_stop.hpp"
#include "broker/modes/disk/session/stored_connections.hpp"
#include "broker/modes/disk/store/disk_store.hpp"
#include "broker/node/backends/backend.hpp"
#include "broker/node/backends/catalog_rules.hpp"
#include "broker/node/backends/running_rules.hpp"
#include "broker/node/certificate_metrics.hpp"
#include "broker/node/command_port.hpp"
#include "broker/node/config_log.hpp"
#include "broker/node/database_port.hpp"
#include "broker/node/drain.hpp"
#include "broker/node/guard_hooks.hpp"
#include "broker/node/identity/catalog_service.hpp"
#include "broker/node/inbound_commands.hpp"
#include "broker/node/last_wills.hpp"
#include "broker/node/node.hpp"
#include "broker/node/observation.hpp"
#include "broker/node/options.hpp"
#include "broker/node/process/config_watch.hpp"
#include "broker/node/process/crash_log.hpp"
#include "broker/node/process/open_files.hpp"
#include "broker/node/process/service_manager.hpp"
#include "broker/node/process/signals.hpp"
#include "broker/node/process/tls_digests.hpp"
#include "broker/node/providers/node_provider.hpp"
#include "broker/node/store_metrics.hpp"
#include "broker/node/write_buffers.hpp"
#include "broker/operate/metrics/amqp_dead_letters.hpp"
#include "broker/operate/metrics/cluster_metrics.hpp"
#include "broker/operate/metrics/guard_metrics.hpp"
#include "broker/operate/metrics/identity_metrics.hpp"
#include "broker/operate/metrics/metrics.hpp"
#include "broker/operate/metrics/upkeep.hpp"
#include "broker/product/openapi.hpp"
#include "storage/batch_interval.hpp"
#include "storage/copy_database.hpp"
#include "storage/volume.hpp"

namespace dunlin {
namespace {

constexpr std::chrono::milliseconds rules_stop_max{5'000};

// The file of a secret may have changed where no key of the configuration has.
void reload_product_keys(node& n, const config& c, operate::reload_outcome& told) {
  settings s = *n.shared_settings();
  const auto keys = to_product_keys(c, s.roles.get());
  if (!keys || !s.product || keys->has_secrets_of(*s.product)) return;
  s.product = keys;
  n.put(std::move(s));
  check_rights(n.context());
  told.changed.push_back({"product.keys", "secrets", "read again", operate::in_force::at_once});
}

// A running node, whose parts are stopped in the order that loses nothing.
class service final : public node_provider {
 public:
  explicit service(const loaded_config& loaded)
      : node_provider(node_, loaded.values.node().name()),
        started_(loaded),
        config_(loaded.values),
        node_(to_node_config(config_,
                             [this](const proto::ApiCall& c, const api_answered& done) {
                               routes_.serve(api::to_request(c), [done](const api::response& r) {
                                 done(api::to_answer(r));
                               });
                             })),
        catalog_(node_.context(), config_.node().data_dir(),
                 [this] { check_rights(node_.context()); }),
        reloader_(loaded) {}

  absl::Status start();
  // Reads the configuration again and answers who asked for it; on the main thread.
  void reload_now();
  void empty_if_asked();
  void follow_memory_limit() { fit_write_buffers(node_.guard()); }
  void stop();
  int exit_code() const { return node_.must_start_again() ? 1 : 0; }

  std::shared_ptr<const loaded_config> configuration() const override { return in_force_.load(); }
  api::Node status() const override;
  std::string metrics(const std::vector<rules::rule_status>& of_rules,
                      const std::optional<operate::cluster_facts>& of_cluster) const override;
  std::vector<std::string> not_ready() const override;
  api::task<operate::reload_outcome> reload() override;
  bool empty_node() override;
  void drain() override;

 private:
  absl::Status open_store();
  absl::Status start_http();
  absl::Status start_health();
  absl::Status start_product();
  using reload_answer = std::function<void(operate::reload_outcome)>;
  std::vector<reload_answer> take_waiting();
  void adopt_api_key();
  void read_api_keys();
  void reload_certificates(operate::reload_outcome& told);
  std::vector<std::string> put_in_force(const config& wanted, const operate::changes& changed);

  const loaded_config& started_;
  const config& config_;  // that it was started with
  mutable node node_;     // its accessors are not const
  catalog_service catalog_;
  std::unique_ptr<database_port> database_;  // null unless store.sessions is postgresql
  observation observation_;
  certificate_metrics certificates_;
  command_port commands_{node_};
  operate::reloader reloader_;
  std::map<std::string, uint64_t> tls_digests_ = tls_digests(reloader_.now().values);
  struct {
    std::mutex mutex;
    std::vector<reload_answer> answers;
  } waiting_;  // for a reload
  std::optional<backend> backend_;
  std::optional<catalog_rules> rules_;
  std::optional<running_rules> running_rules_;
  api::router routes_;
  std::unique_ptr<api::http_server> http_;
  std::unique_ptr<api::http_server> health_;   // null without http.health_address
  std::unique_ptr<api::http_server> product_;  // null without product.address
  // For the API; the reloader belongs to the main thread.
  locked_ptr<const loaded_config> in_force_;
  enum class phase : uint8_t { starting, ready, emptying, empty, stopping };
  std::atomic<phase> phase_{phase::starting};
  std::atomic<bool> refused_{false};  // the last reload
};

absl::Status service::start() {
  const std::string& data_dir = config_.node().data_dir();
  if (auto s = prepare_data_dir(data_dir); !s.ok()) return s;
  const bool had_api_key =
      configuration::read_secret(configuration::generated_key_file(config_)).ok();
  if (auto s = configuration::write_generated_key(started_); !s.ok()) return s;
  storage::remove_abandoned_copies(data_dir);
  if (config_.store().sessions() != proto::Store::POSTGRESQL) {
    configuration::note_run(data_dir, started_);
    node_.guard().ban_list.open(data_dir);
  }
  if (auto s = node_.open(); !s.ok()) return s;
  fit_write_buffers(node_.guard());
  if (auto s = open_store(); !s.ok()) return s;
  if (auto s = observation_.start(node_, config_, database_.get()); !s.ok()) return s;
  if (auto s = catalog_.open(config_); !s.ok()) return s;
  if (auto s = commands_.open(config_, database_ ? &database_->database() : nullptr); !s.ok())
    return s;
  node_.context().starting = true;
  node_.start_core();
  node_.restore_sessions();
  backend_.emplace(config_, node_.context(), node_.system(), node_.ingress(),
                   make_command_sink(node_.context().commands, commands_),
                   database_ ? database_->shared_spool() : nullptr);
  node_.listeners().serve_backends(
      [this](const auto& c, const auto& l) { return backend_->serve(c, l); });
  rules_.emplace(*backend_, catalog_, [this] {
    node_.bind(backend_->rules());
    commands_.bind(backend_->rules());
  });
  if (auto s = rules_->prepare(config_); !s.ok()) return s;
  rules_->put_in_force();
  if (auto s = start_http(); !s.ok()) return s;
  if (database_) {
    if (auto has = database_->await_first_lease(); !has.ok() || !*has) return has.status();
    configuration::note_run(data_dir, started_);  // not earlier: the database may refuse the start
  }
  if (auto s = node_.start_cluster(); !s.ok()) return s;
  // The first client already finds what the clients of the other nodes want.
  if (database_) database_->follow(!had_api_key);
  const auto has_joined = [this] {
    return node_.has_joined() && (!database_ || database_->has_joined());
  };
  while (!has_joined() && !must_stop()) std::this_thread::sleep_for(std::chrono::milliseconds(10));
  if (!has_joined()) return absl::OkStatus();  // it has to stop before it has begun
  if (catalog_.catch_up() || database_)
    if (auto s = rules_->refresh(); !s.ok()) return s;
  node_.context().starting = false;
  adopt_api_key();
  catalog_.hold_later_users(config_);
  catalog_.record_users(config_);
  commands_.start();
  if (database_) database_->take_over_spools([this] { return backend_->rules(); });
  begin_last_wills(node_);
  report_lost_connections(node_.context());
  if (auto s = node_.start_listeners(); !s.ok()) return s;
  log_openness(config_);
  log_connection_limit(config_.limits());
  for (const auto& a : node_.listeners().addresses()) log::info("listening", {{"address", a}});
  if (phase_ == phase::starting) phase_ = phase::ready;
  backend_->serve_clients(node_.others());
  log::info("ready", {{"version", version}, {"reactors", node_.reactors().size()}});
  return absl::OkStatus();
}

absl::Status service::open_store() {
  if (config_.store().sessions() == proto::Store::POSTGRESQL)
    database_ = std::make_unique<database_port>(
        node_, catalog_, started_, [this] { on_main_thread([this] { adopt_api_key(); }); });
  else
    node_.context().batch_interval_ms = storage::batch_interval_ms(config_.store());
  if (config_.store().sessions() != proto::Store::DISK) return absl::OkStatus();
  if (auto s = storage::check_volume(config_.node().data_dir()); !s.ok()) return s;
  auto disk = store::open_on_disk({.path = config_.node().data_dir() + "/sessions",
                                   .sync = config_.store(),
                                   .is_single_node = !config_.has_cluster(),
                                   .inflight_max = config_.limits().inflight_max()});
  if (!disk.ok()) return disk.status();
  node_.guard().kept.exclude((*disk)->count().unindexed);
  node_.context().disk = std::move(*disk);
  return absl::OkStatus();
}

absl::Status service::start_http() {
  in_force_.store(std::make_shared<const loaded_config>(reloader_.now()));
  certificates_.configure(config_);
  connect_core();
  catalog = &catalog_;
  rules = &running_rules_.emplace(*backend_, *rules_, *this);
  queue = backend_->embedded_queue();
  recorder = observation_.history();
  changes.open(config_.node().data_dir() + "/audit", config_.node().name());
  if (database_) database_->provide(*this);
  routes_ = api::make_routes(*this);  // other nodes ask, too
  api::watch_other_nodes(*this, routes_);
  catalog_.share(*this);
  api::start(api::keep_history(*this));
  api::start(api::keep_rates(*this));
  api::start(api::watch_backlogs(*this));
  if (config_.product().has_address())
    if (auto s = start_product(); !s.ok()) return s;
  const auto& h = config_.http();
  if (!h.enabled()) return absl::OkStatus();
  api::router with_console = routes_;
  api::add_console(with_console, *this);
  auto server = api::http_server::start(h, std::move(with_console));
  if (!server.ok())
    return absl::Status(server.status().code(),
                        "http.address: " + std::string(server.status().message()));
  http_ = std::move(*server);
  certificates_.watch("http", http_->certificates());
  log::info("http_listening", {{"address", http_->address()}});
  return h.has_health_address() ? start_health() : absl::OkStatus();
}

// For probes and Prometheus: without TLS and keys.
absl::Status service::start_health() {
  proto::Http options = config_.http();
  options.set_address(options.health_address());
  options.clear_tls();
  api::router routes;
  api::add_health(routes, *this);
  auto server = api::http_server::start(options, std::move(routes));
  if (!server.ok())
    return absl::Status(server.status().code(),
                        "http.health_address: " + std::string(server.status().message()));
  health_ = std::move(*server);
  log::info("health_listening", {{"address", health_->address()}});
  return absl::OkStatus();
}

// For backends of the replaced product.
absl::Status service::start_product() {
  auto server =
      api::http_server::start(product::to_http(config_), product::make_openapi(*this, routes_),
                              product::in_form_of_the_product);
  if (!server.ok())
    return absl::Status(server.status().code(),
                        "product.address: " + std::string(server.status().message()));
  product_ = std::move(*server);
  certificates_.watch("product", product_->certificates());
  log::info("product_listening", {{"address", product_->address()}});
  return absl::OkStatus();
}

std::vector<std::string> service::not_ready() const {
  if (phase_ > phase::ready) return {"draining"};
  if (database_)
    if (auto reasons = database_->not_ready(); !reasons.empty()) return reasons;
  if (!node_.has_joined()) return {node_.others()->why_not_ready()};
  if (phase_ == phase::starting) return {"starting"};
  // Overload is no reason: a balancer would lock out the clients that free memory, or reset all.
  return {};
}

api::Node service::status() const {
  api::Node n = node_provider::status();
  n.set_configuration_refused(refused_);
  n.set_login_service_fails(catalog::service_fails());
  return n;
}

std::string service::metrics(const std::vector<rules::rule_status>& of_rules,
                             const std::optional<operate::cluster_facts>& of_cluster) const {
  const session_count offline = offline_sessions();
  std::string text =
      metrics::render(reactor_counters_, of_rules, metrics::read_process(),
                      &node_.database_counts()) +
      render_guard(node_.guard()) + render_identities() + observation_.metrics() +
      metrics::render_listeners(node_.listeners().numbers()) + metrics::render_amqp_dead_letters() +
      metrics::render_amqp_repeated_returns() +
      metrics::render_upkeep({.configuration_refused = refused_,
                              .login_service_fails = catalog::service_fails(),
                              .connection_limit = connection_limit(node_.shared_settings()->limits),
                              .offline_sessions = offline.count,
                              .offline_sessions_max = offline.most,
                              .data_dir = config_.node().data_dir()});
  if (const auto meters = node_.shared_settings()->topics.meters) text += metrics::render(*meters);
  if (const auto& disk = node_.context().disk) text += render_store(*disk);
  if (database_) text += database_->status().metrics();
  if (of_cluster) text += render_cluster(*of_cluster);
  if (of_cluster && database_) text += database_->cluster_metrics(*of_cluster);
  return text + commands_.metrics() + certificates_.render(node_.listeners());
}

void service::drain() {
  phase_ = phase::stopping;
  ::kill(::getpid(), SIGTERM);
}

bool service::empty_node() {
  phase now = phase::ready;
  if (phase_.compare_exchange_strong(now, phase::emptying))
    on_main_thread([this] { empty_if_asked(); });
  return now == phase::empty;
}

// -- reload -------------------------------------------------------------------

// The main thread does it, one after the other, as if SIGHUP had come: reading files and opening
// sockets holds up nobody there.
api::task<operate::reload_outcome> service::reload() {
  co_return co_await api::callback<operate::reload_outcome>([this](auto& done) {
    std::unique_lock lock(waiting_.mutex);
    waiting_.answers.push_back(done);
    lock.unlock();
    ::kill(::getpid(), SIGHUP);
  });
}

std::vector<service::reload_answer> service::take_waiting() {
  const std::lock_guard lock(waiting_.mutex);
  return std::exchange(waiting_.answers, {});
}

void service::reload_now() {
  const auto asked = take_waiting();
  auto outcome = reloader_.run([this](const config& wanted, const operate::changes& changed) {
    return put_in_force(wanted, changed);
  });
  if (outcome.faults.empty()) {
    configuration::note_run(config_.node().data_dir(), reloader_.now());
    if (database_) database_->reloaded(reloader_.now());
    in_force_.store(std::make_shared<const loaded_config>(reloader_.now()));
    reload_certificates(outcome);
    certificates_.configure(reloader_.now().values);
    reload_product_keys(node_, reloader_.now().values, outcome);
    // Keys of web tokens, too, may have changed where no key of the configuration has.
    if (auto s = catalog_.open(reloader_.now().values); !s.ok())
      outcome.warnings.push_back(std::string(s.message()));
    if (auto s = configuration::write_generated_key(reloader_.now()); !s.ok())
      outcome.warnings.push_back(std::string(s.message()));
    if (database_) database_->api_key().note_file(reloader_.now(), /*replaces=*/true);
    adopt_api_key();
    read_api_keys();  // their files may have changed, too
    catalog_.record_users(reloader_.now().values);
    if (product_) product_->change(product::to_http(reloader_.now().values));
  }
  refused_ = !outcome.faults.empty();
  log_reload(outcome);
  for (const auto& done : asked) done(outcome);
}

void service::adopt_api_key() {
  if (database_ && database_->api_key().adopt(reloader_.now())) read_api_keys();
}

void service::read_api_keys() {
  for (const auto& server : {http_.get(), health_.get()})
    if (server) server->change(reloader_.now().values.http());
}

// The files may have changed where no key has. What is wrong with them is told; the old ones stay.
void service::reload_certificates(operate::reload_outcome& told) {
  const auto report = node_.listeners().reload_certificates();
  for (const auto& key : changed_tls(report.reloaded, reloader_.now().values, tls_digests_))
    told.changed.push_back({key, "certificates", "read again", operate::in_force::new_connections});
  for (const auto& wrong : report.wrong) told.warnings.push_back(wrong);
  const config& now = reloader_.now().values;
  if (!backend_->certificates_changed(now) || !rules_->prepare(now).ok()) return;
  rules_->put_in_force();
  told.changed.push_back({now.connectors().empty() ? "rocketmq.tls" : "rocketmq.tls, connectors",
                          "certificates", "read again", operate::in_force::at_once});
}

std::vector<std::string> service::put_in_force(const config& wanted,
                                               const operate::changes& changed) {
  if (phase_ > phase::ready) return {"the node is being removed from its cluster"};
  if (changed.empty()) return {};  // what a snapshot counts (measured topics) goes on
  if (auto s = rules_->prepare(wanted); !s.ok()) return {std::string(s.message())};
  if (auto faults = node_.listeners().change(to_listeners(wanted)); !faults.empty()) return faults;
  catalog_.hold_later_users(wanted);
  node_.put(reloaded_settings(wanted, changed, *node_.shared_settings()));
  observation_.configure(wanted);
  configure_log(wanted);
  log_crashes(static_cast<log::format>(wanted.log().format()));
  if (std::any_of(changed.begin(), changed.end(), [](const operate::change& c) {
        return c.key.starts_with("access") || c.key.starts_with("product") ||
               c.key.starts_with("listeners");
      })) {
    log_openness(wanted);
    check_rights(node_.context());
  }
  rules_->put_in_force();
  return {};
}

// The process goes on, because Kubernetes and systemd would start it again.
void service::empty_if_asked() {
  if (phase_ != phase::emptying) return;
  backend_->end_commands(std::chrono::steady_clock::now() + rules_stop_max);
  dunlin::empty_node(node_, must_stop);
  if (!must_stop()) phase_ = phase::empty;
}

void service::stop() {
  phase_ = phase::stopping;
  for (const auto& done : take_waiting()) done({.faults = {"the node is shutting down"}});
  const std::chrono::seconds at_most(config_.node().drain_s());
  const auto now = std::chrono::steady_clock::now();
  const auto until = now + at_most;
  // First, while the clients are still here: what a rule takes later would reach nobody.
  backend_->end_commands(std::min(until, now + rules_stop_max));
  dunlin::drain(node_, at_most);
  commands_.drain();
  // A node of a cluster may be removed with its disk.
  if (node_.others()) backend_->empty_spools(until);
  backend_->stop(rules_stop_max);
  if (http_) http_->stop();
  if (health_) health_->stop();
  if (product_) product_->stop();
  observation_.stop();
  node_.guard().ban_list.close();
  if (database_) database_->stop();
  node_.stop();
  write_checkpoint(node_.context());
  node_.context().disk.reset();  // writes what is left
}

}  // namespace

int serve(const loaded_config& loaded) {
  raise_open_files();
  ::umask(077);  // what it stores holds the messages of its clients
  block_signals();
  log_crashes(static_cast<log::format>(loaded.values.log().format()));

  std::optional<config_watch> file;
  if (loaded.source.watch) file.emplace(loaded);
  // Never destroyed: the process ends below, with everything stored and every thread at rest.
  auto* s = new service(loaded);
  if (auto status = s->start(); !status.ok()) {
    log::flush();
    std::cerr << place_of(loaded, status.message()) << ": " << status.message() << "\n";
    std::cerr.flush();
    std::quick_exit(2);
  }
  tell_service_manager("READY=1");
  int got = 0;
  while ((got = next_signal(file, [s] { s->follow_memory_limit(); })) == SIGHUP) s->reload_now();
  log::info("stopping", {{"signal", ::strsignal(got)}});
  tell_service_manager("STOPPING=1");
  s->stop();
  log::info("stopped");
  log::flush();
  std::quick_exit(s->exit_code());
}

}  // namespace dunlin
