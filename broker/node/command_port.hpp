// Joins the command service (broker/commands/) to a node: its store, sessions, rules and peers.
// Without commands.enabled, every function does nothing.
//
//   command_port p(node);
//   p.open(config, database);  // before node.start_core()
//   p.bind(rules);  p.start();  ...  p.drain();
#pragma once

#include <array>
#include <mutex>

#include "broker/commands/service.hpp"
#include "broker/modes/postgresql/client/database.hpp"
#include "broker/node/node.hpp"

namespace dunlin {

class command_port final : private command::host {
 public:
  explicit command_port(node& n) : node_(n) {}

  // `database` is null unless store.sessions is postgresql.
  absl::Status open(const proto::Config& c, postgresql::database* database);
  void bind(const std::vector<rules::running_rule>& all);
  // The sessions and all rules are loaded.
  void start();
  // The clients have gone, and the rules still run.
  void drain();
  // Sends the receipts of commands that have no record in the store, and adds them to the history.
  // `done` gets false, on any thread, if a matching rule has not taken them.
  void send_unstored(std::vector<command::Record> all, std::function<void(bool)> done);
  std::string metrics() const;

 private:
  std::shared_ptr<const proto::Commands> settings() const override;
  std::shared_ptr<const proto::Limits> limits() const override;
  bool has_lease() const override { return !database_ || database_->has_lease(); }
  std::vector<command::receipt_rule> receipt_rules() const override;
  void send_receipts(const std::string& rule, std::span<const command::Record> all,
                     std::function<void()> spooled) override;
  void offer_to_session(std::shared_ptr<const command::offer> o) override;
  void wake_node(int32_t id, std::vector<std::string> client_ids) override;
  void report_finished(std::vector<std::string> client_ids) override;
  void observe(command::event what, const command::Record& r) override;
  // Calls `spooled` only if the rule has taken them, or has dropped them as `batch` allows.
  void give_to_rule(const std::string& rule, rules::store batch, std::function<void()> spooled);

  node& node_;
  postgresql::database* database_ = nullptr;
  mutable std::mutex mutex_;  // of the next two
  std::vector<command::receipt_rule> rules_;
  std::map<std::string, rules::outbound_actor> actors_;
  std::array<std::atomic<int64_t>, command::Record::State_ARRAYSIZE> finished_{};
  std::unique_ptr<command::service> service_;
};

}  // namespace dunlin
