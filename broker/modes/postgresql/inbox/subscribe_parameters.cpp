// The arguments of subscribe() in sql/24_subscriptions.sql, for a node and for an import.
#include <utility>

#include "broker/modes/postgresql/client/sql_constants.hpp"
#include "broker/modes/postgresql/inbox/columns.hpp"
#include "broker/modes/postgresql/inbox/postgresql_store.hpp"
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
  array<key> keys, group_keys, routes;
  array<int32_t> options;
  array<int64_t> unsent_froms;
  for (const change& c : changes) {
    // The placeholder of a shared subscription takes the row of that member.
    const std::string_view withheld = withheld_group(c.filter);
    const std::string_view text = withheld.empty() ? std::string_view(c.filter) : withheld;
    const auto shared = mqtt::parse_shared(text);
    keys.push_back(shared ? group_key(text) : postgresql::key_of(c.filter));
    shared ? group_keys.push_back(postgresql::key_of(shared->filter)) : group_keys.push_null();
    c.route ? routes.push_back(route_key(*c.route)) : routes.push_null();
    const int32_t removal = c.is_revoked ? postgresql::sql_constant("option_revoked") : -1;
    const int32_t kind = (shared ? member_option : 0) | (withheld.empty() ? 0 : withheld_option);
    options.push_back(c.wanted ? encode_options(c.wanted->options) | kind : removal);
    unsent_froms.push_back(withheld.empty() ? static_cast<int64_t>(c.unsent_from) : INT64_MAX);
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
      named("unsent_froms", std::move(unsent_froms)));
}

}  // namespace dunlin::inbox
