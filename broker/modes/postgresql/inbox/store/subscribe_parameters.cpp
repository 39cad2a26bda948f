// The arguments of subscribe() in sql/functions/subscriptions.sql, for a node and for an import.
#include <utility>

#include "broker/modes/postgresql/client/sql_constants.hpp"
#include "broker/modes/postgresql/inbox/store/columns.hpp"
#include "broker/modes/postgresql/inbox/store/postgresql_store.hpp"
#include "broker/mqtt/topic.hpp"
#include "broker/session/connect/withheld.hpp"

namespace dunlin::inbox {
namespace {

using postgresql::array;
using postgresql::bytea;
using postgresql::named;
using postgresql::parameters;

constexpr int32_t member_option = postgresql::sql_constant("option_member");
constexpr int32_t withheld_option = postgresql::sql_constant("option_withheld");

int32_t encode_options(const mqtt::subscription_options& o) {
  return o.qos | (o.no_local ? 4 : 0) | (o.retain_as_published ? 8 : 0) | o.retain_handling << 4;
}

}  // namespace

parameters subscribe_parameters(const std::vector<subscription_change>& changes) {
  using change = subscription_change;
  array<key> keys, group_keys, routes, kept_groups;
  array<int32_t> options;
  for (const change& c : changes) {
    const auto shared = mqtt::parse_shared(c.filter);
    keys.push_back(shared ? group_key(c.filter) : postgresql::key_of(c.filter));
    shared ? group_keys.push_back(postgresql::key_of(shared->filter)) : group_keys.push_null();
    c.route ? routes.push_back(route_key(*c.route)) : routes.push_null();
    const std::string_view withheld = withheld_group(c.filter);
    withheld.empty() ? kept_groups.push_null() : kept_groups.push_back(group_key(withheld));
    const int32_t kind = (shared ? member_option : 0) | (withheld.empty() ? 0 : withheld_option);
    const int32_t removal = c.is_revoked ? postgresql::sql_constant("option_revoked") : -1;
    options.push_back(c.wanted ? encode_options(c.wanted->options) | kind : removal);
  }
  return parameters(
      named("keys", std::move(keys)),
      named("sessions", column<key>(changes, [](const change& c) { return c.of.id; })),
      named("queues", column<int64_t>(changes, [](const change& c) { return c.of.queue; })),
      named("option_sets", std::move(options)),
      named("identifiers",
            column<int32_t>(changes, [](const change& c) { return c.wanted ? c.wanted->id : 0; })),
      named("filters", column<bytea>(changes, &change::filter)),
      named("group_keys", std::move(group_keys)), named("routes", std::move(routes)),
      named(
          "patterns",
          column<bytea>(changes, [](const change& c) { return c.route ? c.route->pattern : ""; })),
      named("shapes",
            column<bytea>(changes, [](const change& c) { return c.route ? c.route->shape : ""; })),
      named("unsent_froms", column<int64_t>(changes, &change::unsent_from)),
      named("withheld_groups", std::move(kept_groups)));
}

}  // namespace dunlin::inbox
