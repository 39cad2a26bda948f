// Adds the rules that the API has made to those of the configuration, and puts both in force.
//
// The file wins: a rule of the catalog that does not fit beside those of the file does not run, and
// the API shows it as misconfigured. So such a rule never stops a start or a reload.
//
//   catalog_rules all(node, backend, catalog);
//   if (all.prepare(config).ok()) all.put_in_force();   // at the start, and at each reload
#pragma once

#include <atomic>
#include <memory>
#include <vector>

#include "broker/backends/backend.hpp"
#include "broker/identity/catalog_service.hpp"

namespace dunlin {

// On the main thread. What provide() hands out works on any thread.
class catalog_rules {
 public:
  static constexpr int rules_max = 100;  // of the API; over: it answers 409

  catalog_rules(node& n, backend& b, catalog_service& c);

  // Opens what the rules need. An error changes nothing.
  absl::Status prepare(const config& file);
  void put_in_force();
  // Both, for a change of the catalog. The file is not read: somebody may be editing it.
  absl::Status refresh();

  void provide(api::provider& p, api::catalog_calls& c);

 private:
  struct plan {
    config all;  // the rules of the file come first
    int of_file = 0;
    std::vector<rules::rule_status> left_out = {};
  };
  absl::Status check(const proto::Rule& r, const plan& beside) const;
  void add(const catalog::Item& item, plan& to) const;

  node& node_;
  backend& backend_;
  const catalog_service& catalog_;
  std::shared_ptr<const plan> prepared_;
  std::atomic<std::shared_ptr<const plan>> in_force_;
};

}  // namespace dunlin
