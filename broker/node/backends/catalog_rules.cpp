#include "broker/node/backends/catalog_rules.hpp"

#include <algorithm>
#include <utility>

#include "base/log.hpp"
#include "base/wall_clock.hpp"
#include "broker/config/rule_json.hpp"
#include "broker/node/process/signals.hpp"
#include "runtime/run_after.hpp"

namespace dunlin {
namespace {

constexpr std::string_view kind = "rule/";

bool has_rule(const config& c, const std::string& id) {
  return std::ranges::any_of(c.rules(), [&](const proto::Rule& r) { return r.id() == id; });
}

}  // namespace

catalog_rules::catalog_rules(backend& b, catalog_service& c, std::function<void()> bind)
    : bind_(std::move(bind)), backend_(b), catalog_(c) {
  c.on_changed_rules([this] { on_main_thread([this] { refresh().IgnoreError(); }); });
}

absl::Status catalog_rules::check(const proto::Rule& r, const plan& beside) const {
  if (auto s = configuration::check_beside(r, beside.all); !s.ok()) return s;
  if (beside.all.rules_size() - beside.of_file >= rules_max && !has_rule(beside.all, r.id()))
    return absl::ResourceExhaustedError(
        "the API has created " + std::to_string(rules_max) +
        " rules. Hint: define further ones in the configuration file");
  for (const auto& running : backend_.rules())
    if (running.config.id() == r.id() && running.config.type() != r.type())
      return absl::FailedPreconditionError(
          "the rule \"" + r.id() +
          "\" has run with another type. Hint: give the new rule an id of its own");
  return absl::OkStatus();
}

void catalog_rules::add(const catalog::Item& item, plan& to) const {
  const std::string id = item.key().substr(kind.size());
  if (has_rule(to.all, id)) return;
  auto rule = configuration::read_rule(item.rule());
  if (rule.ok()) rule->set_id(id);
  const absl::Status fits = rule.ok() ? check(*rule, to) : rule.status();
  const bool only_spools = rule.ok() && rule->type() != proto::Rule::INBOUND &&
                           configuration::lacks_connector(*rule, to.all);
  if (fits.ok() || only_spools) {
    *to.all.add_rules() = std::move(*rule);
    return;
  }
  rules::rule_status& shown = to.left_out.emplace_back();
  shown.id = id;
  shown.state = "misconfigured";
  shown.last_error = std::string(fits.message());
  shown.last_error_ms = wall_clock_ms();
  log::error("rule_left_out", {{"rule", id}, {"why", shown.last_error}});
}

absl::Status catalog_rules::check_connectors_stay(const config& file) const {
  const auto now = in_force_.load();
  for (int i = now ? now->of_file : 0; now && i < now->all.rules_size(); ++i)
    if (const proto::Rule& r = now->all.rules(i); !has_rule(file, r.id()) &&
                                                  configuration::lacks_connector(r, file) &&
                                                  !configuration::lacks_connector(r, now->all))
      return absl::FailedPreconditionError(
          "connectors: the rule \"" + r.id() + "\" of the API uses the connector \"" +
          r.connector() + "\". Hint: first give the rule another connector, or remove it");
  return absl::OkStatus();
}

absl::Status catalog_rules::prepare(const config& file) {
  if (auto s = check_connectors_stay(file); !s.ok()) return s;
  auto next = std::make_shared<plan>(plan{file, file.rules_size()});
  if (const catalog::store* items = catalog_.items()) {
    auto s = catalog::for_each(*items, kind, [&](const catalog::Item& i) { add(i, *next); });
    if (!s.ok()) return s;
  }
  prepared_ = std::move(next);
  return backend_.prepare(prepared_->all);
}

void catalog_rules::put_in_force() {
  backend_.put_in_force(prepared_->all);
  bind_();
  in_force_.store(prepared_);
  watch_removed();
}

void catalog_rules::watch_removed() {
  constexpr std::chrono::milliseconds interval{500};
  if (!backend_.has_removed_rules() || std::exchange(watches_removed_, true)) return;
  run_after(backend_.system(), interval, [this] {
    on_main_thread([this] {
      watches_removed_ = false;
      // A new rule of another type may be waiting for the ID.
      if (backend_.end_settled_rules() && !in_force_.load()->left_out.empty())
        refresh().IgnoreError();
      watch_removed();
    });
  });
}

absl::Status catalog_rules::refresh() {
  const auto now = in_force_.load();
  config file = now->all;
  file.mutable_rules()->DeleteSubrange(now->of_file, file.rules_size() - now->of_file);
  absl::Status s = prepare(file);
  if (s.ok())
    put_in_force();
  else
    log::error("rules_not_changed", {{"why", std::string(s.message())}});
  return s;
}

std::vector<proto::Rule> catalog_rules::in_force() const {
  const auto now = in_force_.load();
  return {now->all.rules().begin(), now->all.rules().end()};
}

}  // namespace dunlin
