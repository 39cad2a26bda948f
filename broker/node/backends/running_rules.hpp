// The rules of a node, for the HTTP API. Any thread.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "broker/api/provider.hpp"
#include "broker/api/rule_provider.hpp"
#include "broker/node/backends/backend.hpp"
#include "broker/node/backends/catalog_rules.hpp"
#include "broker/node/backends/dead_letters.hpp"

namespace dunlin {

class running_rules : public api::rule_provider {
 public:
  running_rules(backend& b, catalog_rules& all, const api::provider& node)
      : backend_(b), all_(all), node_(node) {}

  api::task<std::vector<rules::rule_status>> statuses() override;
  std::vector<proto::Rule> in_force() const override { return all_.in_force(); }
  absl::Status check(const proto::Rule& rule) const override { return all_.check(rule); }
  api::task<> await_in_force() override;

  api::task<rules::dead_letter_page> dead_letters(std::string rule,
                                                  rules::dead_letter_query what) override;
  api::task<size_t> retry_dead_letters(std::string rule, size_t most) override;
  api::task<size_t> delete_dead_letters(std::string rule) override;
  api::task<size_t> skip_message(std::string rule) override;
  api::task<api::ConnectorTest> test_connector(std::string name) override;

 private:
  api::result<rules::running_rule> find_rule(const std::string& id) const;
  // The spool, if the rule exists or has left dead letters.
  api::result<std::shared_ptr<rules::spool>> find_letter_store(const std::string& id) const;

  backend& backend_;
  catalog_rules& all_;
  const api::provider& node_;
  const std::shared_ptr<running_retries> retries_ = std::make_shared<running_retries>();
};

}  // namespace dunlin
