// The catalog of a running node: opens it when the configuration needs it, gives it to the logins
// and to the HTTP API, ends the connections of users and devices that change, and shares it with
// the other nodes.
//
//   catalog_service c(node, data_dir);
//   c.open(config);             // also after each reload
//   c.share(provider);          // from here on with the other nodes
#pragma once

#include <absl/status/status.h>

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "broker/api/handle_catalog.hpp"
#include "broker/api/provider.hpp"
#include "broker/catalog/accounts.hpp"
#include "broker/catalog/sharing.hpp"
#include "broker/node/node.hpp"
#include "broker/settings/settings.hpp"
#include "proto/config.pb.h"

namespace dunlin {

class catalog_service {
 public:
  catalog_service(node& n, std::string data_dir) : node_(n), data_dir_(std::move(data_dir)) {}

  // Opens the catalog where anything could use it, and takes the keys of web tokens and
  // the address of the login service.
  absl::Status open(const proto::Config& c);
  const catalog::store* items() const { return opened_; }  // null: there is no catalog
  // Before share(). The catalog's thread calls it.
  void on_changed_rules(std::function<void()> f) { rules_changed_ = std::move(f); }
  // Before share(). Changes of this node also go to `put`, and the API confirms them when
  // `when_written` calls back.
  void write_through(std::function<void(const std::vector<std::string>&)> put,
                     std::function<void(std::function<void()>)> when_written) {
    put_through_ = std::move(put);
    when_written_ = std::move(when_written);
  }
  // Needs items().
  void learn(const catalog::Page& page, catalog::store::done stored) {
    opened_.load()->learn(page, std::move(stored));
  }
  std::shared_ptr<api::catalog_calls> calls();
  void share(std::shared_ptr<const api::provider> p);
  // Waits until the node has what the other nodes have, for a minute at most. Else its first
  // clients would be refused, or their messages would miss a rule. False: nothing is shared.
  bool catch_up();

 private:
  absl::Status open_items(const proto::Config& c);
  absl::Status set_others(const proto::Access& a);
  void on_change(const std::vector<catalog::changed>& all);
  void offer_to_logins();
  void check_tokens_soon();
  void keep_noting_run();
  void compare_with_others(const std::function<void()>& begun);
  void disconnect_users(std::vector<std::string> names, operate::client_place from);
  catalog::sharing::calls calls_to_others();
  void ask(const std::string& name, api::request r, std::function<void(const std::string*)> done);
  void look_at_others();
  // Learns which other nodes are alive, and then calls `next`.
  void find_others(std::function<void()> next);

  node& node_;
  const std::string data_dir_;
  std::shared_ptr<catalog::service> service_;  // null: no access.http
  std::string service_options_;                // that it was made of
  std::shared_ptr<catalog::key_source> keys_;  // null: no access.jwt
  std::string keys_options_;
  std::atomic<bool> hash_passwords_{false}, users_by_certificate_{false};
  std::unique_ptr<catalog::store> items_;
  std::atomic<catalog::store*> opened_{nullptr};   // items_, for other threads
  std::shared_ptr<const api::provider> provider_;  // null: not shared yet
  std::unique_ptr<catalog::sharing> sharing_;
  std::atomic<catalog::sharing*> shared_{nullptr};  // sharing_, for other threads
  std::function<void()> rules_changed_;
  std::function<void(const std::vector<std::string>&)> put_through_;
  std::function<void(std::function<void()>)> when_written_;
  std::atomic<bool> tokens_due_{false};  // the sessions will check their tokens soon
  std::mutex mutex_;                     // of others_
  std::vector<std::string> others_;      // that are alive
};

}  // namespace dunlin
