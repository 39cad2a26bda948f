// Grants: single ACL rules of a catalog user or external user, besides its role or its own topics.
// Changing one leaves the user's credential and connections as they are.
#include "broker/api/handle_grants.hpp"

#include <algorithm>
#include <functional>

#include "broker/access/catalog/external_grants.hpp"
#include "broker/api/http/proto_json.hpp"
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

response refuse_grant(const identity& who, const Right& g, const char* why) {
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
  std::optional<catalog::Item> user;  // none: it is an external user
  catalog::Grants grants;
};

// Nothing: `to` has the name's grants. A custom identity, which any product key can create, does
// not hide an external user.
std::optional<response> find_grantee(const catalog_calls& c, const catalog::store& items,
                                     const std::string& name, bool may_be_external, grantee& to) {
  if (c.is_configured_user && c.is_configured_user(name))
    return error_response(409, '"' + name + "\" is a user of access.users, which has no grants",
                          "change its role, or move it to the catalog with `dunlin users add`");
  auto found = items.find("user/" + name);
  if (!found.ok()) return disk_fault(found.status());
  if (*found && (*found)->user().sign_mode().empty()) {
    *to.grants.mutable_grants() = (*found)->user().grants();
    to.user = std::move(*found);
    return {};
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
  to.grants = std::move(*grants);
  return {};
}

catalog::Item item_of_grantee(const std::string& name, grantee g) {
  if (!g.user) return catalog::external_grants_item(name, std::move(g.grants));
  g.user->mutable_user()->mutable_grants()->Swap(g.grants.mutable_grants());
  g.user->set_credential_stamp(catalog::credential_version(*g.user));
  return std::move(*g.user);
}

// `edit` changes the grants in place. The item is written if they differ afterwards. The changes of
// a name's external grants queue with those of its user.
void change_grants(const catalog_ptr& c, const std::string& name, bool may_be_external,
                   const respond& done, const std::function<response(catalog::Grants&)>& edit) {
  change_item(c, "user/" + name, done, [=](const catalog::store& items) -> catalog_change {
    grantee g;
    if (const auto refusal = find_grantee(*c, items, name, may_be_external, g)) return *refusal;
    const std::string before = g.grants.SerializeAsString();
    const response answer = edit(g.grants);
    if (g.grants.SerializeAsString() == before) return answer;
    return {answer, {item_of_grantee(name, std::move(g))}};
  });
}

response put_grant(const identity& who, const Right& wanted, catalog::Grants& all) {
  if (const auto there = find_grant(all, wanted); there != all.mutable_grants()->end()) {
    if (const char* why = why_not_for_key(who, *there)) return refuse_grant(who, *there, why);
    *there = wanted;
    return json_response(wanted, 201);
  }
  if (all.grants_size() >= catalog::grants_max)
    return error_response(507,
                          "the user has " + std::to_string(catalog::grants_max) + " grants already",
                          "remove some, or replace several with one that has a wildcard");
  *all.add_grants() = wanted;
  return json_response(wanted, 201);
}

void add_grant(const std::shared_ptr<const cluster_provider>& p, const catalog_ptr& c,
               const request& r, const respond& done) {
  catalog::User alone;
  Right& wanted = *alone.add_grants();
  if (const auto wrong = from_json(r.body, wanted))
    return done(error_response(400, *wrong, grant_form));
  if (const std::string fault = fault_of_rights(alone); !fault.empty())
    return done(error_response(400, fault, grant_form));
  if (wanted.allow().empty() && wanted.deny().empty()) wanted.set_allow("all");
  if (const char* why = why_not_for_key(r.by, wanted)) return done(refuse_grant(r.by, wanted, why));
  const std::string name = r.parameters.at("name");
  const auto add = [c, name, done, wanted, who = r.by](bool may_be_external) {
    change_grants(c, name, may_be_external, done,
                  [who, wanted](catalog::Grants& all) { return put_grant(who, wanted, all); });
  };
  const bool has_external = c->has_external_grants();
  if (!has_external || !p->cluster) return add(has_external);
  // Every node applies the grants of a catalog user, so only the others depend on its version.
  with_catalog(c, done, [p, c, name, done, add](const catalog::store& items) {
    grantee g;
    if (const auto refusal = find_grantee(*c, items, name, true, g)) return done(*refusal);
    if (g.user) return add(false);
    when_all_nodes_have({external_grants_feature}, p, done, [add] { add(true); });
  });
}

void remove_grant(const catalog_ptr& c, const request& r, const respond& done) {
  Right like;
  like.set_filter(clean(r.text("filter")));
  r.is_true("deny") ? like.set_deny("all") : like.set_allow("subscribe");
  if (const char* why = why_not_for_key(r.by, like)) return done(refuse_grant(r.by, like, why));
  const auto remove = [like, who = r.by](catalog::Grants& all) {
    const auto there = find_grant(all, like);
    if (there == all.mutable_grants()->end())
      return error_response(404, "the user has no such grant for \"" + like.filter() + '"',
                            "`dunlin users show` lists its grants");
    if (const char* why = why_not_for_key(who, *there)) return refuse_grant(who, *there, why);
    all.mutable_grants()->erase(there);
    return count_response(1);
  };
  change_grants(c, r.parameters.at("name"), c->has_external_grants(), done, remove);
}

void list_grants(const catalog_ptr& c, const request& r, const respond& done) {
  with_catalog(
      c, done, [c, name = r.parameters.at("name"), who = r.by, done](const catalog::store& items) {
        grantee found;
        if (const auto refusal = find_grantee(*c, items, name, c->has_external_grants(), found))
          return done(*refusal);
        catalog::Grants out;
        for (const Right& g : found.grants.grants())
          if (!why_not_for_key(who, g)) *out.add_grants() = g;
        done(json_response(out));
      });
}

}  // namespace

void watch_external_grants(const std::shared_ptr<node_provider>& p, const catalog_ptr& c) {
  const auto in_use = [c]() -> feature_list {
    if (!c->has_external_grants() || !c->items()) return {};
    const catalog::Sums sums = c->items()->sums();
    for (const catalog::Sum& s : sums.groups())
      if (s.group().starts_with(catalog::external_grants_kind)) return {external_grants_feature};
    return {};
  };
  watch_features(p, in_use, &operate::member_facts::lacks_grants);
}

void add_grants(router& r, const std::shared_ptr<const cluster_provider>& p, const catalog_ptr& c) {
  const auto is_not_empty = [](std::string_view s) { return !s.empty(); };
  r.add("GET", "/api/v1/users/{name}/grants", right::grant, with(c, list_grants))
      .describe<catalog::Grants>("The grants of a user that the caller may manage.");
  r.add("POST", "/api/v1/users/{name}/grants", right::grant, std::bind_front(add_grant, p, c))
      .describe<catalog::Right>("Adds a grant, or changes what it allows or denies.", {201})
      .body<catalog::Right>("filter");
  r.add("DELETE", "/api/v1/users/{name}/grants", right::grant, with(c, remove_grant))
      .describe<Done>("Removes a grant.")
      .query({param::required_text("filter", is_not_empty, "is missing")
                  .about("The topic filter of the grant."),
              param::boolean("deny").about("Selects the grant that denies.")});
}

}  // namespace dunlin::api
