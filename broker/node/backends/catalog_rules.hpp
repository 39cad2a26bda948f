// Adds the rules created through the API to those of the configuration file, and activates both.
//
// The file wins: a rule of the catalog that conflicts with it does not run, and the API shows that
// rule as misconfigured. A reload must not remove the connector of a rule. If a node starts without
// it, the rule keeps its messages in its spool.
//
//   catalog_rules all(backend, catalog, bind);
//   if (all.prepare(config).ok()) all.put_in_force();  // at startup, and at each reload
#pragma once

#include <memory>
#include <vector>

#include "base/locked_ptr.hpp"
#include "broker/node/backends/backend.hpp"
#include "broker/node/identity/catalog_service.hpp"

namespace dunlin {

// On the main thread, except where noted.
class catalog_rules {
 public:
  static constexpr int rules_max = 100;  // of the API; over: it responds 409

  // `bind` routes messages to the rules that the backend now runs.
  catalog_rules(backend& b, catalog_service& c, std::function<void()> bind);

  // Opens what the rules need. An error changes nothing.
  absl::Status prepare(const config& file);
  void put_in_force();
  // Both, for a change of the catalog. The file is not read: somebody may be editing it.
  absl::Status refresh();

  // These three work on any thread, after put_in_force(). See also api::rule_provider.
  std::vector<proto::Rule> in_force() const;
  absl::Status check(const proto::Rule& r) const { return check(r, *in_force_.load()); }
  // The rules of the catalog that do not run.
  std::vector<rules::rule_status> left_out() const { return in_force_.load()->left_out; }

 private:
  struct plan {
    config all;  // the rules of the file come first
    int of_file = 0;
    std::vector<rules::rule_status> left_out = {};
  };
  absl::Status check(const proto::Rule& r, const plan& beside) const;
  void add(const catalog::Item& item, plan& to) const;
  absl::Status check_connectors_stay(const config& file) const;
  void watch_removed();

  const std::function<void()> bind_;
  backend& backend_;
  const catalog_service& catalog_;
  std::shared_ptr<const plan> prepared_;
  locked_ptr<const plan> in_force_;
  bool watches_removed_ = false;
};

}  // namespace dunlin
