#include "broker/node/backends/running_rules.hpp"

#include <caf/all.hpp>
#include <utility>

#include "broker/api/catalog_provider.hpp"
#include "broker/config/connectors.hpp"
#include "broker/node/backends/connector_probe.hpp"
#include "broker/node/process/signals.hpp"
#include "rules/spool_messages.hpp"
#include "runtime/spawn_function.hpp"

namespace dunlin {

api::task<std::vector<rules::rule_status>> running_rules::statuses() {
  const std::vector<rules::rule_status> left_out = all_.left_out();
  std::vector<rules::rule_status> all = co_await backend_.describe_rules();
  for (const rules::rule_status& one : left_out) {
    std::erase_if(all, [&](const rules::rule_status& s) { return s.id == one.id; });
    all.push_back(one);
  }
  co_return all;
}

api::task<> running_rules::await_in_force() {
  co_await api::hop(on_main_thread);
  if (const absl::Status s = all_.refresh(); !s.ok()) co_await api::fail(api::disk_fault(s));
}

api::result<rules::running_rule> running_rules::find_rule(const std::string& id) const {
  for (auto& r : backend_.rules())
    if (r.config.id() == id) return std::move(r);
  return dead_letter_error(absl::NotFoundError("there is no rule \"" + id + "\""));
}

api::result<std::shared_ptr<rules::spool>> running_rules::find_letter_store(
    const std::string& id) const {
  auto store = backend_.spool();
  if (store && store->count_dead_letters(id).messages > 0) return store;
  const auto found = find_rule(id);
  if (!found) return found.error();
  return found->store;
}

api::task<rules::dead_letter_page> running_rules::dead_letters(std::string rule,
                                                               rules::dead_letter_query what) {
  const auto store = find_letter_store(rule);
  if (!store) co_return store.error();
  // The search blocks, so it gets a thread of its own.
  co_await api::hop([&system = backend_.system()](std::function<void()> f) {
    spawn_function<caf::detached>(system, [f = std::move(f)](function_actor*) { f(); });
  });
  auto page = find_letters(**store, rule, what);
  if (!page.ok()) co_return dead_letter_error(page.status());
  co_return *std::move(page);
}

api::task<size_t> running_rules::retry_dead_letters(std::string rule, size_t most) {
  auto found = find_rule(rule);
  if (found) co_return co_await retry_letters(backend_.system(), retries_, *std::move(found), most);
  if (!find_letter_store(rule)) co_return found.error();
  co_return dead_letter_error(absl::FailedPreconditionError(
      "the rule \"" + rule + "\" was removed: add it again to retry its dead letters"));
}

api::task<size_t> running_rules::delete_dead_letters(std::string rule) {
  const auto store = find_letter_store(rule);
  if (!store) co_return store.error();
  co_return co_await delete_letters(*store, std::move(rule));
}

api::task<size_t> running_rules::skip_message(std::string rule) {
  const auto found = find_rule(rule);
  if (!found) co_return found.error();
  if (found->inbound)
    co_return api::error_response(409, "an inbound rule has no spool, and no message can block it");
  const auto skipped = co_await api::callback<absl::StatusOr<size_t>>([&](auto& done) {
    caf::anon_send(found->status ? caf::actor_cast<caf::actor>(found->status)
                                 : caf::actor_cast<caf::actor>(found->outbound),
                   rules::skip_message{done});
  });
  if (absl::IsFailedPrecondition(skipped.status()))
    co_return api::error_response(409, std::string(skipped.status().message()));
  if (!skipped.ok()) co_return dead_letter_error(skipped.status());
  co_return *skipped;
}

api::task<api::ConnectorTest> running_rules::test_connector(std::string name) {
  const auto file = node_.configuration();
  const proto::Connector* const c = configuration::find_connector(file->values, name);
  if (c == nullptr)
    co_return api::error_response(
        404, "there is no connector \"" + name + '"',
        "connectors are defined under `connectors` in the configuration file");
  co_return co_await probe_connector(*c, file->values.node().name(), backend_.rules());
}

}  // namespace dunlin
