#include "broker/node/identity/catalog_service.hpp"

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <thread>
#include <utility>

#include "base/log.hpp"
#include "base/stable_hash.hpp"
#include "broker/access/catalog/certificates.hpp"
#include "broker/access/catalog/connected_users.hpp"
#include "broker/access/catalog/external_grants.hpp"
#include "broker/access/catalog/former_users.hpp"
#include "broker/access/catalog/outdated.hpp"
#include "broker/access/catalog/restricted_names.hpp"
#include "broker/access/catalog/revocations.hpp"
#include "broker/config/check_logins.hpp"
#include "broker/config/connectors.hpp"
#include "broker/node/identity/login_service.hpp"
#include "broker/node/identity/token_keys.hpp"
#include "broker/session/control/client_list.hpp"
#include "broker/session/dry_run/access_decision.hpp"

namespace dunlin {

namespace {

using catalog::revocations;

// Rules may come from an administrator of this node, or of another one.
bool needs_catalog(const proto::Config& c) {
  const auto is_admin = [](const proto::HttpKey& k) { return k.role() == proto::HttpKey::ADMIN; };
  const auto has_registry = [](const proto::Listener& l) { return l.tls().registry(); };
  return std::ranges::any_of(c.listeners(), has_registry) || c.access().roles_size() > 0 ||
         c.access().users_size() > 0 || c.product().topics_size() > 0 ||
         std::ranges::any_of(c.http().keys(), is_admin) ||
         (c.has_cluster() && (configuration::has_servers(c.rocketmq()) || c.connectors_size() > 0));
}

bool is_for_logins(const std::string& key) {
  return key.starts_with("user/") || key.starts_with("device/") || key.starts_with("client/") ||
         key.starts_with(catalog::external_grants_kind) ||
         key.starts_with(catalog::restricted_kind);
}

std::string name_of(const std::string& key) { return key.substr(key.find('/') + 1); }

// libcurl caches the CAs that it has read, so a client is made anew when a file of it changes.
std::string digest_of_pem(const std::string& path) {
  std::ifstream in(path);
  std::ostringstream text;
  text << in.rdbuf();
  return std::to_string(stable_hash(text.str()));
}

}  // namespace

catalog_service::catalog_service(node_context& n, std::string data_dir,
                                 std::function<void()> recheck)
    : node_(n),
      data_dir_(std::move(data_dir)),
      recheck_(std::move(recheck)),
      writer_(opened_, database_,
              {.on_worker = [this] { return on_worker(); },
               .send_to_peers = [this](const auto& items) { replication_.changed(items); },
               .await_in_force = [this] { return await_in_force(); }}) {
  n.purge_former_user = [this](const std::string& name) { api::start(successors_.purge(name)); };
  n.end_previous_secret = [this](const std::string& client_id, const std::string& signature,
                                 std::function<void()> done) {
    api::start(previous_secrets_.end(client_id, signature),
               [done = std::move(done)](const api::result<>&) { done(); });
  };
}

absl::Status catalog_service::open(const proto::Config& c) {
  catalog::certificates::of_this_node().configure(c.access().certificates());
  hash_passwords_ = c.access().hash_passwords();
  converts_passwords_ = c.access().has_hash_passwords() && hash_passwords_;
  if (auto s = set_others(c.access()); !s.ok()) return s;
  if (auto s = open_items(c); !s.ok() || !items_) return s;
  const auto is_read = std::bind_front(&catalog_service::is_read_by_logins, this);
  const catalog::Sums sums = items_->sums();
  if (std::ranges::none_of(sums.groups(), is_read, &catalog::Sum::group)) return absl::OkStatus();
  const bool was_offered = catalog::sources_of_this_node().items != nullptr;
  offer_to_logins();
  // The reload has already checked the connected clients, but without their grants.
  if (!was_offered && node_.shared_settings()->external_grants) recheck_if_started();
  return absl::OkStatus();
}

absl::Status catalog_service::set_others(const proto::Access& a) {
  // A reload reads keys_file at once. Keys of a URL stay while its options do.
  const std::string jwt = a.jwt().SerializeAsString() + digest_of_pem(a.jwt().ca());
  const auto before = std::pair(keys_, service_);
  if (!a.has_jwt()) {
    keys_ = nullptr;
  } else if (jwt != keys_options_ || !a.jwt().has_keys_url()) {
    auto made =
        token_keys::start(a.jwt(), data_dir_ + "/jwt_keys", [this] { recheck_if_started(); });
    if (!made.ok())
      return absl::InvalidArgumentError("access.jwt.keys_file: " +
                                        std::string(made.status().message()));
    keys_ = std::move(*made);
  }
  keys_options_ = jwt;
  auto headers = configuration::login_headers(a.http());
  if (!headers.ok())
    return absl::InvalidArgumentError("access.http.headers_file: " +
                                      std::string(headers.status().message()));
  // What it remembers stays while its options do.
  std::string options = a.http().SerializeAsString();
  for (const auto& [name, value] : *headers) options.append(name).append(value);
  for (const std::string& file : {a.http().ca(), a.http().certificate(), a.http().key()})
    options += digest_of_pem(file);
  if (options != service_options_) {
    service_ = a.http().has_url() ? std::make_shared<login_service>(a.http(), std::move(*headers))
                                  : nullptr;
    service_options_ = options;
  }
  catalog::set_others_of_this_node(keys_, service_);
  if (before != std::pair(keys_, service_)) recheck_if_started();
  return absl::OkStatus();
}

void catalog_service::recheck_if_started() {
  if (started_) recheck_();
}

absl::Status catalog_service::open_items(const proto::Config& c) {
  if (items_) return absl::OkStatus();
  // The cache of an earlier process can have changes that never committed.
  const bool is_cache = c.store().sessions() == proto::Store::POSTGRESQL;
  const std::string path = data_dir_ + (is_cache ? "/catalog_cache" : "/catalog");
  std::error_code error;
  if (is_cache) std::filesystem::remove_all(path, error);
  if (error) return absl::UnavailableError("cannot delete " + path + ": " + error.message());
  if (!needs_catalog(c) && !std::filesystem::exists(path, error)) return absl::OkStatus();
  auto opened = catalog::open({.path = path, .sync = c.store()});
  if (!opened.ok()) return opened.status();
  const auto could_return = [](const catalog::Sum& s) {
    return !s.group().starts_with(catalog::configured_kind);
  };
  if (const catalog::Sums sums = (*opened)->sums();
      c.has_cluster() && std::ranges::any_of(sums.groups(), could_return))
    if (auto s = catalog::check_last_run(path); !s.ok()) return s;
  const auto remember = [](const catalog::Item& i) {
    revocations::of_this_node().set(i.key(), true);
  };
  if (auto s = catalog::for_each(**opened, revocations::kind, remember); !s.ok()) return s;
  const auto end_connection = [this](const std::string& client_id) {
    caf::anon_send(node_.registry_for(client_id), check_bans{client_id});
  };
  if (auto s = catalog::certificates::of_this_node().load(**opened, end_connection); !s.ok())
    return s;
  items_ = std::move(*opened);
  items_->on_change([this](const std::vector<catalog::changed>& all) { on_change(all); });
  opened_ = items_.get();
  return absl::OkStatus();
}

// External logins also look for a former user of access.users.
bool catalog_service::is_read_by_logins(const std::string& key) const {
  return is_for_logins(key) ||
         (key.starts_with(catalog::configured_kind) && node_.shared_settings()->external_grants);
}

// Logins go to a worker and to the disk only when they could find something there.
void catalog_service::offer_to_logins() {
  const auto now = node_.shared_settings();
  if (now->roles || now->product) catalog::set_items_of_this_node(items_.get());
}

bool catalog_service::is_loaded() const {
  return !node_.starting && (!database_ || !opened_ || database_->is_loaded());
}

std::shared_ptr<const access::role_table> catalog_service::roles() const {
  return node_.shared_settings()->roles;
}

std::shared_ptr<const access::product_keys> catalog_service::product() const {
  return node_.shared_settings()->product;
}

bool catalog_service::is_configured_user(std::string_view name) const {
  const auto users = node_.shared_settings()->users;
  return users && users->has(name) && !node_.held_users.has(name);
}

// The devices of an existing user may log in with signatures, which need its secret.
bool catalog_service::hashes_password(bool is_unchanged) const {
  return is_unchanged ? converts_passwords_.load() : hash_passwords_.load();
}

bool catalog_service::has_external_grants() const {
  return node_.shared_settings()->external_grants;
}

absl::StatusOr<api::AccessDecision> catalog_service::decide_access(
    const api::AccessQuestion& q) const {
  return dunlin::decide_access(q, *node_.shared_settings(), opened_.load());
}

api::task<> catalog_service::on_worker() {
  // First, so that a node that has just joined gets a change at once, too.
  co_await replication_.find_others();
  co_await api::hop([&n = node_](std::function<void()> f) {
    n.workers.run(*n.reactors[0], std::move(f), [] {});
  });
}

api::task<> catalog_service::change(std::string key, api::catalog_editor edit) {
  return writer_.change(std::move(key), std::move(edit));
}

api::task<> catalog_service::learn(catalog::Page page) {
  const absl::Status s = co_await api::callback<absl::Status>(
      [&](auto& done) { opened_.load()->learn(std::exchange(page, {}), done); });
  co_await await_checks();
  if (absl::IsInvalidArgument(s))
    co_await api::fail(api::error_response(400, std::string(s.message())));
  if (!s.ok()) co_await api::fail(api::disk_fault(s));
}

api::task<> catalog_service::await_checks() {
  co_await api::callback<>([&](auto& done) { checks_.when_done(done); });
}

api::task<> catalog_service::await_in_force() {
  co_await await_checks();
  co_await replication_.await_replicated();
}

// On the catalog's thread.
void catalog_service::on_change(const std::vector<catalog::changed>& all) {
  const auto has = [&](const auto& is_of_kind) {
    return std::ranges::any_of(all, is_of_kind, &catalog::changed::key);
  };
  if (has(std::bind_front(&catalog_service::is_read_by_logins, this))) offer_to_logins();
  users_.on_change(all);
  if (has([](const std::string& key) { return key.starts_with("rule/"); })) rules_changed_();
  const auto check = [this, round = checks_.next()](const std::string& client_id) {
    caf::anon_send(node_.registry_for(client_id), check_bans{client_id, {true, true, round}});
  };
  std::vector<std::string> from_here, replaced;
  for (const catalog::changed& c : all) {
    if (c.from_here) from_here.push_back(c.bytes);
    const std::string name = name_of(c.key);
    if (catalog::Item i; catalog::certificates::is_own(c.key)) {
      if (!i.ParseFromString(c.bytes) || i.key().empty()) i.set_key(c.key);
      catalog::certificates::of_this_node().apply(i);
    }
    // Before the clients are looked up: a login under way is either found, or sees this.
    if (is_for_logins(c.key)) node_.login_changes.note(name);
    if (c.key.starts_with("user/")) {
      // Also for a new user: a client with a certificate may have connected before.
      std::ranges::for_each(catalog::connected_user::clients_of(name), std::cref(check));
      if (catalog::Item i; c.replaces && i.ParseFromString(c.bytes) && i.credential_stamp() == 0)
        replaced.push_back(name);
    } else if (c.key.starts_with(catalog::external_grants_kind)) {
      std::ranges::for_each(catalog::connected_user::clients_of(name), std::cref(check));
    } else if (is_for_logins(c.key) && (c.replaces || c.key.starts_with("client/"))) {
      check(name);
    }
    if (catalog::Item i; c.key.starts_with(revocations::kind) && i.ParseFromString(c.bytes)) {
      revocations::of_this_node().set(c.key, i.revoked());
      if (i.revoked()) check_tokens_soon();
    }
  }
  if (!from_here.empty() && database_)
    database_->put(from_here, [this, from_here] { replication_.changed(from_here); });
  else if (!from_here.empty())
    replication_.changed(from_here);
  std::ranges::sort(replaced);
  if (!replaced.empty()) api::start(check_offline_clients(std::move(replaced)));
}

// Nobody knows which clients have a token, so all sessions look, once for many revocations.
void catalog_service::check_tokens_soon() {
  constexpr std::chrono::milliseconds collect{500};
  if (tokens_due_.exchange(true)) return;
  provider_->after(collect, [this] {
    tokens_due_ = false;
    recheck_();
  });
}

// For their wills. One that version 0.4 has stored does not show that its user was replaced.
api::task<> catalog_service::check_offline_clients(std::vector<std::string> users) {
  constexpr size_t most = 1'000;
  operate::client_query q{.most = most, .connected = false};
  if (users.size() == 1) q.user = users[0];
  for (;;) {
    const operate::client_page page = co_await list_clients_without_indexing(node_, q);
    for (const auto& c : page.items)
      if (std::ranges::binary_search(users, c.user))
        caf::anon_send(node_.registry_for(c.client_id), check_bans{c.client_id, {true, true}});
    if (!page.next) co_return;
    q.from = *page.next;
  }
}

void catalog_service::share(api::provider& p) {
  provider_ = &p;
  users_.start(p);
  successors_.start(p);
  replication_.start(p, /*compares=*/!database_);
  previous_secrets_.start(p);
  started_ = true;
}

}  // namespace dunlin
