// Grants: single ACL rules of a catalog user or external user, besides its role or its own topics.
// Changing one leaves the user's credential and connections as they are.
#include "broker/api/handle_grants.hpp"

#include <algorithm>
#include <functional>

#include "broker/access/catalog/external_grants.hpp"
#include "broker/api/catalog_provider.hpp"
#include "broker/api/http/proto_json.hpp"
#include "broker/api/routes.hpp"
#include "broker/mqtt/compare_filters.hpp"
#include "proto/api.pb.h"

namespace dunlin::api {
namespace {

using catalog::Right;

constexpr const char* grant_form = R"(send {"filter": "rooms/7/#", "allow": "subscribe"})";

// Why the caller may not add, remove or see this grant. Null: it may.
const char* why_not_for_key(const identity& who, const Right& g) {
  if (who.is != role::grants) return nullptr;
  if (!g.deny().empty()) return "it is a deny rule";
  if (g.filter().starts_with('$')) return "it begins with $";
  if (core::topic_pattern(g.filter(), 0).has_placeholder()) return "it has a placeholder";
  const auto covers = [&](const std::string& f) { return mqtt::covers(f, g.filter()); };
  if (std::ranges::none_of(who.grants, covers)) return "no filter of the key covers it entirely";
  constexpr std::string_view point_to_point = "+/p2p/#";
  if (mqtt::covers(point_to_point, g.filter()) ||
      (g.allow() != "subscribe" && mqtt::overlaps(point_to_point, g.filter())))
    return "it allows point-to-point messages (PARENT/p2p/CLIENT)";
  return nullptr;
}

failure refuse_grant(const identity& who, const Right& g, const char* why) {
  return error_response(
      403, "the key \"" + who.key + "\" may not manage the grant \"" + g.filter() + "\": " + why,
      "see `grants` of the key in http.keys, or use a key whose role is admin");
}

// A user has at most one allow and one deny grant for a filter.
auto find_grant(catalog::Grants& all, const Right& like) {
  return std::ranges::find_if(*all.mutable_grants(), [&](const Right& g) {
    return g.filter() == like.filter() && g.deny().empty() == like.deny().empty();
  });
}

struct grantee {
  std::optional<catalog::Item> user = {};  // none: it is an external user
  catalog::Grants grants = {};
};

// A custom identity, which any product key can create, does not hide an external user.
result<grantee> find_grantee(const catalog_provider& c, const catalog::store& items,
                             const std::string& name, bool may_be_external) {
  if (c.is_configured_user(name))
    return error_response(409, '"' + name + "\" is a user of access.users, which has no grants",
                          "change its role, or move it to the catalog with `dunlin users add`");
  auto found = items.find("user/" + name);
  if (!found.ok()) return disk_fault(found.status());
  if (*found && (*found)->user().sign_mode().empty()) {
    grantee g{.user = std::move(*found)};
    *g.grants.mutable_grants() = g.user->user().grants();
    return g;
  }
  if (!may_be_external && *found)
    return error_response(409, '"' + name + "\" is a custom identity, which has no grants");
  if (!may_be_external)
    return error_response(404, "there is no \"" + clean(name) + "\" in the catalog",
                          "users of access.jwt or access.http need access.external_grants");
  if (const std::string fault = catalog::fault_of_external_name(name); !fault.empty())
    return error_response(400, fault);
  auto grants = catalog::find_external_grants(items, name);
  if (!grants.ok()) return disk_fault(grants.status());
  return grantee{.grants = std::move(*grants)};
}

catalog::Item item_of_grantee(const std::string& name, grantee g) {
  if (!g.user) return catalog::external_grants_item(name, std::move(g.grants));
  g.user->mutable_user()->mutable_grants()->Swap(g.grants.mutable_grants());
  g.user->set_credential_stamp(catalog::credential_version(*g.user));
  return std::move(*g.user);
}

// `edit` changes the grants in place, or refuses. The item is written if they differ afterwards.
// The changes of a name's external grants queue with those of its user.
task<> change_grants(provider& p, std::string name, bool may_be_external,
                     std::function<std::optional<failure>(catalog::Grants&)> edit) {
  const std::string key = "user/" + name;
  co_await change_item(p, key, [&](const catalog::store& items) -> result<catalog_change> {
    result<grantee> g = find_grantee(*p.catalog, items, name, may_be_external);
    if (!g) return g.error();
    const std::string before = g->grants.SerializeAsString();
    if (const auto refusal = edit(g->grants)) return *refusal;
    if (g->grants.SerializeAsString() == before) return catalog_change();
    return catalog_change{.items = {item_of_grantee(name, *std::move(g))}};
  });
}

std::optional<failure> put_grant(const identity& who, const Right& wanted, catalog::Grants& all) {
  if (const auto there = find_grant(all, wanted); there != all.mutable_grants()->end()) {
    if (const char* why = why_not_for_key(who, *there)) return refuse_grant(who, *there, why);
    *there = wanted;
    return {};
  }
  if (all.grants_size() >= catalog::grants_max)
    return error_response(507,
                          "the user has " + std::to_string(catalog::grants_max) + " grants already",
                          "remove some, or replace several with one that has a wildcard");
  *all.add_grants() = wanted;
  return {};
}

std::optional<failure> erase_grant(const identity& who, const Right& like, catalog::Grants& all) {
  const auto there = find_grant(all, like);
  if (there == all.mutable_grants()->end())
    return error_response(404, "the user has no such grant for \"" + like.filter() + '"',
                          "`dunlin users show` lists its grants");
  if (const char* why = why_not_for_key(who, *there)) return refuse_grant(who, *there, why);
  all.mutable_grants()->erase(there);
  return {};
}

task<bool> is_external_grantee(provider& p, std::string name) {
  const catalog::store* items = co_await read_catalog(p);
  const result<grantee> g = find_grantee(*p.catalog, *items, name, true);
  if (!g) co_return g.error();
  co_return !g->user;
}

task<Right> add_grant(provider& p, request r, Right in) {
  catalog::User alone;
  Right& wanted = *alone.add_grants();
  wanted = std::move(in);
  if (const std::string fault = fault_of_rights(alone); !fault.empty())
    co_return error_response(400, fault, grant_form);
  if (wanted.allow().empty() && wanted.deny().empty()) wanted.set_allow("all");
  if (const char* why = why_not_for_key(r.by, wanted)) co_return refuse_grant(r.by, wanted, why);
  const std::string& name = r.parameters.at("name");
  bool may_be_external = p.catalog->has_external_grants();
  if (may_be_external && p.cluster) {
    // Every node applies the grants of a catalog user, so only the others depend on its version.
    may_be_external = co_await is_external_grantee(p, name);
    if (may_be_external) co_await require_of_all_nodes(p, {external_grants_feature});
  }
  co_await change_grants(p, name, may_be_external,
                         [&](catalog::Grants& all) { return put_grant(r.by, wanted, all); });
  co_return wanted;
}

task<Done> remove_grant(provider& p, request r) {
  Right like;
  like.set_filter(clean(r.text("filter")));
  if (r.is_true("deny"))
    like.set_deny("all");
  else
    like.set_allow("subscribe");
  if (const char* why = why_not_for_key(r.by, like)) co_return refuse_grant(r.by, like, why);
  co_await change_grants(p, r.parameters.at("name"), p.catalog->has_external_grants(),
                         [&](catalog::Grants& all) { return erase_grant(r.by, like, all); });
  co_return counted(1);
}

task<catalog::Grants> list_grants(provider& p, request r) {
  const catalog::store* items = co_await read_catalog(p);
  const result<grantee> found =
      find_grantee(*p.catalog, *items, r.parameters.at("name"), p.catalog->has_external_grants());
  if (!found) co_return found.error();
  catalog::Grants out;
  for (const Right& g : found->grants.grants())
    if (!why_not_for_key(r.by, g)) *out.add_grants() = g;
  co_return out;
}

}  // namespace

void watch_external_grants(provider& p) {
  const auto in_use = [c = p.catalog]() -> feature_list {
    if (!c->has_external_grants() || !c->items()) return {};
    const catalog::Sums sums = c->items()->sums();
    for (const catalog::Sum& s : sums.groups())
      if (s.group().starts_with(catalog::external_grants_kind)) return {external_grants_feature};
    return {};
  };
  watch_features(p, in_use, &operate::member_facts::lacks_grants);
}

void add_grants(router& r, provider& p) {
  const auto is_not_empty = [](std::string_view s) { return !s.empty(); };
  r.add("GET", "/api/v1/users/{name}/grants", right::grant, with(p, list_grants))
      .describe("The grants of a user that the caller may manage.");
  r.add("POST", "/api/v1/users/{name}/grants", right::grant, with(p, add_grant))
      .describe("Adds a grant, or changes what it allows or denies.", {201})
      .body("filter", grant_form);
  r.add("DELETE", "/api/v1/users/{name}/grants", right::grant, with(p, remove_grant))
      .describe("Removes a grant.")
      .query({param::required_text("filter", is_not_empty, "is missing")
                  .about("The topic filter of the grant."),
              param::boolean("deny").about("Selects the grant that denies.")});
}

}  // namespace dunlin::api
