// The catalog of a running node: opens it when the configuration needs it, provides it to logins
// and to the HTTP API, and has the connections of users and devices that change checked again.
//
//   catalog_service c(node, data_dir, recheck_permissions);
//   c.open(config);     // also after each reload
//   c.share(provider);  // starts the replication to other nodes
#pragma once

#include <absl/status/status.h>

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/completion_guard.hpp"
#include "broker/access/catalog/accounts.hpp"
#include "broker/api/catalog_provider.hpp"
#include "broker/config/settings/settings.hpp"
#include "broker/node/identity/catalog_replication.hpp"
#include "broker/node/identity/catalog_writer.hpp"
#include "broker/node/identity/configured_users.hpp"
#include "broker/node/identity/external_successors.hpp"
#include "broker/node/identity/previous_secrets.hpp"
#include "broker/routing/node_context.hpp"
#include "proto/config.pb.h"

namespace dunlin {

class catalog_service : public api::catalog_provider {
 public:
  // `recheck` makes all sessions check their permissions again.
  catalog_service(node_context& n, std::string data_dir, std::function<void()> recheck);

  // Opens the catalog where anything could use it, and takes the keys of web tokens and
  // the address of the login service.
  absl::Status open(const proto::Config& c);
  // Before share(). The catalog's thread calls it.
  void on_changed_rules(std::function<void()> f) { rules_changed_ = std::move(f); }
  // Before share(). From here on the catalog is a cache of this database.
  void use_database(catalog_database d) { database_ = std::move(d); }
  // Needs items().
  void learn_from_database(const catalog::Page& page, catalog::store::done stored) {
    opened_.load()->learn(page, std::move(stored));
  }
  void share(api::provider& p);
  // As in configured_users.hpp: when the catalog is complete, and for each reload.
  void hold_later_users(const proto::Config& c) {
    if (items_) users_.hold_later_users(c, *items_);
  }
  void record_users(const proto::Config& c) {
    if (items_) users_.record(c, *items_);
  }
  bool catch_up() { return replication_.catch_up(); }

  const catalog::store* items() const override { return opened_; }
  bool is_loaded() const override;
  std::shared_ptr<const access::role_table> roles() const override;
  std::shared_ptr<const access::product_keys> product() const override;
  bool is_configured_user(std::string_view name) const override;
  bool hashes_password(bool is_unchanged) const override;
  bool has_external_grants() const override;
  absl::StatusOr<api::AccessDecision> decide_access(const api::AccessQuestion& q) const override;
  api::task<> on_worker() override;
  api::task<> change(std::string key, api::catalog_editor edit) override;
  api::task<> learn(catalog::Page page) override;

 private:
  absl::Status open_items(const proto::Config& c);
  absl::Status set_others(const proto::Access& a);
  void on_change(const std::vector<catalog::changed>& all);
  bool is_read_by_logins(const std::string& key) const;
  void offer_to_logins();
  void check_tokens_soon();
  api::task<> check_offline_clients(std::vector<std::string> users);
  api::task<> await_checks();
  api::task<> await_in_force();
  void recheck_if_started();

  node_context& node_;
  const std::string data_dir_;
  const std::function<void()> recheck_;
  std::shared_ptr<catalog::service> service_;  // null: no access.http
  std::string service_options_;                // that it was made of
  std::shared_ptr<catalog::key_source> keys_;  // null: no access.jwt
  std::string keys_options_;
  std::atomic<bool> hash_passwords_{false}, converts_passwords_{false}, started_{false};
  std::unique_ptr<catalog::store> items_;
  std::atomic<catalog::store*> opened_{nullptr};  // items_, for other threads
  api::provider* provider_ = nullptr;             // null: not shared yet
  catalog_replication replication_{opened_, data_dir_ + "/catalog"};
  std::function<void()> rules_changed_;
  std::optional<catalog_database> database_;
  catalog_writer writer_;
  configured_users users_{node_.held_users, replication_};
  external_successors successors_;
  previous_secrets previous_secrets_{writer_, database_};
  completion_sequence checks_;           // each ends when the sessions have checked one change
  std::atomic<bool> tokens_due_{false};  // the sessions will check their tokens soon
};

}  // namespace dunlin
