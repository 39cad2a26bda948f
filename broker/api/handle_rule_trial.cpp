// Tells what rules would make of a message, with the mapping that they use. Nothing is sent.
#include <algorithm>

#include "base/wall_clock.hpp"
#include "broker/api/http/proto_json.hpp"
#include "broker/api/routes.hpp"
#include "broker/api/rule_provider.hpp"
#include "broker/config/connectors.hpp"
#include "broker/config/rule_json.hpp"
#include "broker/mqtt/topic.hpp"
#include "proto/api.pb.h"
#include "rules/condition.hpp"
#include "rules/definition.hpp"
#include "rules/kafka/headers.hpp"
#include "rules/mapping.hpp"

namespace dunlin::api {
namespace {

constexpr const char* trial_form = R"(send {"topic": "sensors/1", "payload": "21"})";

bool takes(const proto::Rule& r, const RuleTrial& in) {
  const auto matches = [&](const std::string& filter) {
    return mqtt::matches(rules::without_share(filter), in.topic());
  };
  if (r.type() == proto::Rule::INBOUND && !r.topics().empty())  // of a bridge
    return !in.topic().empty() && std::ranges::any_of(rules::remote_filters_of(r), matches);
  if (r.type() == proto::Rule::INBOUND) return r.queue() == in.queue();
  if (mqtt::matches("+/p2p/+/#", in.topic())) return false;  // it is for one client alone
  return r.type() == proto::Rule::OUTBOUND && !in.topic().empty() &&
         std::ranges::any_of(rules::filters_of(r), matches);
}

// False: the rule's condition keeps the message out, and `out` says why.
bool try_condition(const proto::Rule& r, const rules::json_payload& payload, RuleEffects& out) {
  const auto condition = rules::condition_of(r);
  const auto reason = condition ? condition->test(payload) : std::nullopt;
  if (!reason) return true;
  RuleEffects::Filtered& filtered = *out.add_filtered();
  filtered.set_rule(r.id());
  filtered.set_reason(rules::name(*reason));
  filtered.set_detail(clean(condition->explain(payload)));
  return false;
}

void try_bridge(const proto::Rule& r, const RuleTrial& in, RuleEffect& out) {
  const auto topic = rules::bridged_topic(r, in.topic());
  if (!topic)
    return out.set_dead_letter("applying the prefixes to this topic gives an invalid topic");
  out.set_topic(clean(*topic));
  out.set_qos(std::min(in.qos(), 1u));
  *out.mutable_properties() = in.properties();
}

void try_outbound(const proto::Rule& r, bool kafka, const RuleTrial& in, RuleEffect& out) {
  out.set_queue(r.queue());
  out.set_qos(in.qos());
  if (r.queue().empty()) return;  // a webhook takes every message as it is
  if (r.format() == proto::Rule::ENVELOPE) return out.set_tag(std::string(rules::envelope_tag));
  rules::device_message m;
  m.topic = in.topic();
  m.payload = in.payload();
  m.client_id = in.client_id();
  m.qos = static_cast<uint8_t>(in.qos());
  m.born_ms = wall_clock_ms();
  for (const auto& [name, value] : in.properties()) m.user_properties.emplace_back(name, value);
  if (kafka)
    return rules::for_each_kafka_header(
        m, m.born_ms, [&](std::string_view name, std::string_view value) {
          (*out.mutable_properties())[std::string(name)] = clean(std::string(value));
        });
  rules::queue_message mapped;
  if (const auto wrong = rules::to_queue(m, m.born_ms, mapped))
    return out.set_dead_letter(clean(wrong->reason));
  out.set_tag(mapped.tag);
  for (const auto& [name, value] : mapped.properties) (*out.mutable_properties())[name] = value;
}

void try_inbound(const proto::Rule& r, const RuleTrial& in, RuleEffect& out) {
  rules::queue_message m;
  m.body = in.payload();
  m.born_ms = wall_clock_ms();
  for (const auto& [name, value] : in.properties()) m.properties.emplace_back(name, value);
  const auto result = rules::from_queue(m, r.topic(), m.born_ms);
  if (const auto* wrong = std::get_if<rules::unmappable>(&result))
    return out.set_dead_letter(clean(wrong->reason));
  const auto& mapped = std::get<rules::inbound_message>(result);
  out.set_topic(clean(mapped.topic));
  out.set_qos(mapped.qos);
  for (const auto& [name, value] : mapped.user_properties)
    (*out.mutable_properties())[clean(name)] = clean(value);
}

absl::StatusOr<std::vector<proto::Rule>> rules_to_try(const rule_provider& p, const RuleTrial& in) {
  if (!in.has_rule()) return p.in_force();
  auto rule = configuration::read_rule(to_json(in.rule()));
  if (!rule.ok()) return rule.status();
  if (!rule->has_id()) rule->set_id("tried");
  if (auto s = p.check(*rule); !s.ok()) return s;
  return std::vector{*rule};
}

task<RuleEffects> run_trial(provider& p, request, RuleTrial in) {
  if (in.topic().empty() == in.queue().empty())
    co_return error_response(400, "the message needs exactly one of topic and queue", trial_form);
  if (in.qos() > 2 || (in.queue().empty() && !mqtt::valid_topic_name(in.topic())))
    co_return error_response(
        400, "qos must be 0, 1 or 2, and the topic must not contain a wildcard", trial_form);
  const auto file = p.configuration();
  const auto all = rules_to_try(*p.rules, in);
  if (!all.ok()) co_return error_response(400, std::string(all.status().message()));
  rules::json_payload payload;
  payload.read(in.payload());
  RuleEffects out;
  for (const proto::Rule& rule : *all) {
    if (!takes(rule, in) || !try_condition(rule, payload, out)) continue;
    RuleEffect& effect = *out.add_effects();
    effect.set_rule(rule.id());
    effect.set_paused(rule.paused());
    effect.set_connector(rule.connector());
    const proto::Connector* connector =
        configuration::find_connector(file->values, rule.connector());
    if (connector != nullptr && connector->has_mqtt())
      try_bridge(rule, in, effect);
    else if (rule.type() == proto::Rule::INBOUND)
      try_inbound(rule, in, effect);
    else
      try_outbound(rule, connector != nullptr && connector->has_kafka(), in, effect);
  }
  co_return out;
}

}  // namespace

void add_rule_trial(router& r, provider& p) {
  r.add("POST", "/api/v1/rules/test", right::operate, with(p, run_trial))
      .describe("Dry run: what the rules would do with a message.")
      .body("either topic or queue", trial_form);
}

}  // namespace dunlin::api
