// The catalog of a running node: opens it when the configuration needs it, provides it to logins
// and to the HTTP API, and closes the connections of users and devices that change.
//
//   catalog_service c(node, data_dir, recheck_permissions);
//   c.open(config);     // also after each reload
//   c.share(provider);  // starts the replication to other nodes
#pragma once

#include <absl/status/status.h>

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "broker/access/catalog/accounts.hpp"
#include "broker/api/handle_catalog.hpp"
#include "broker/api/provider.hpp"
#include "broker/config/settings/settings.hpp"
#include "broker/node/identity/catalog_replication.hpp"
#include "broker/routing/node_context.hpp"
#include "proto/config.pb.h"

namespace dunlin {

class catalog_service {
 public:
  // `recheck` makes all sessions check their permissions again.
  catalog_service(node_context& n, std::string data_dir, std::function<void()> recheck)
      : node_(n), data_dir_(std::move(data_dir)), recheck_(std::move(recheck)) {}

  // Opens the catalog where anything could use it, and takes the keys of web tokens and
  // the address of the login service.
  absl::Status open(const proto::Config& c);
  const catalog::store* items() const { return opened_; }  // null: there is no catalog
  // Before share(). The catalog's thread calls it.
  void on_changed_rules(std::function<void()> f) { rules_changed_ = std::move(f); }
  // Before share(). Changes of this node also go to `put`, and the API confirms them when
  // `when_written` calls back.
  using put_function =
      std::function<void(const std::vector<std::string>&, std::function<void()> committed)>;
  void write_through(put_function put, std::function<void(std::function<void()>)> when_written) {
    put_through_ = std::move(put);
    when_written_ = std::move(when_written);
  }
  // Needs items().
  void learn(const catalog::Page& page, catalog::store::done stored) {
    opened_.load()->learn(page, std::move(stored));
  }
  std::shared_ptr<api::catalog_calls> calls();
  void share(std::shared_ptr<const api::cluster_provider> p);
  bool catch_up() { return replication_.catch_up(); }

 private:
  absl::Status open_items(const proto::Config& c);
  absl::Status set_others(const proto::Access& a);
  void on_change(const std::vector<catalog::changed>& all);
  void offer_to_logins();
  void check_tokens_soon();
  void disconnect_users(std::vector<std::string> names, operate::client_place from);

  node_context& node_;
  const std::string data_dir_;
  const std::function<void()> recheck_;
  std::shared_ptr<catalog::service> service_;  // null: no access.http
  std::string service_options_;                // that it was made of
  std::shared_ptr<catalog::key_source> keys_;  // null: no access.jwt
  std::string keys_options_;
  std::atomic<bool> hash_passwords_{false}, users_by_certificate_{false};
  std::unique_ptr<catalog::store> items_;
  std::atomic<catalog::store*> opened_{nullptr};           // items_, for other threads
  std::shared_ptr<const api::cluster_provider> provider_;  // null: not shared yet
  catalog_replication replication_{opened_, data_dir_ + "/catalog"};
  std::function<void()> rules_changed_;
  put_function put_through_;
  std::function<void(std::function<void()>)> when_written_;
  std::atomic<bool> tokens_due_{false};  // the sessions will check their tokens soon
};

}  // namespace dunlin
