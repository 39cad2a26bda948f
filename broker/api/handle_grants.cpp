// Grants: single ACL rules of a catalog user, besides its role or its own topics. Changing one
// leaves the user's credential and connections as they are.
#include <algorithm>
#include <functional>

#include "broker/access/catalog/accounts.hpp"
#include "broker/api/handle_catalog.hpp"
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
auto find_grant(catalog::User& u, const Right& like) {
  return std::ranges::find_if(*u.mutable_grants(), [&](const Right& g) {
    return g.filter() == like.filter() && g.deny().empty() == like.deny().empty();
  });
}

// Nothing: `item` is the user's.
std::optional<response> find_grantee(const catalog_calls& c, const catalog::store& items,
                                     const std::string& name, catalog::Item& item) {
  if (c.is_configured_user && c.is_configured_user(name))
    return error_response(409, '"' + name + "\" is a user of access.users, which has no grants",
                          "change its role, or move it to the catalog with `dunlin users add`");
  auto found = items.find("user/" + name);
  if (!found.ok()) return disk_fault(found.status());
  item = found->value_or(catalog::Item());
  if (!*found) return error_response(404, "there is no \"" + name + "\" in the catalog");
  if (!item.user().sign_mode().empty())
    return error_response(409, '"' + name + "\" is a custom identity, which has no grants");
  return {};
}

// `edit` changes the grants in place. The item is written if they differ afterwards.
void change_grants(const catalog_ptr& c, const request& r, const respond& done,
                   std::function<response(catalog::User&)> edit) {
  change_item(c, "user/" + r.parameters.at("name"), done,
              [c, name = r.parameters.at("name"),
               edit = std::move(edit)](const catalog::store& items) -> catalog_change {
                catalog::Item item;
                if (const auto refusal = find_grantee(*c, items, name, item)) return *refusal;
                const std::string before = item.SerializeAsString();
                const response answer = edit(*item.mutable_user());
                if (item.SerializeAsString() == before) return answer;
                item.set_credential_stamp(catalog::credential_version(item));
                return {answer, {std::move(item)}};
              });
}

void add_grant(const catalog_ptr& c, const request& r, const respond& done) {
  catalog::User alone;
  Right& wanted = *alone.add_grants();
  if (const auto wrong = from_json(r.body, wanted))
    return done(error_response(400, *wrong, grant_form));
  if (const std::string fault = fault_of_rights(alone); !fault.empty())
    return done(error_response(400, fault, grant_form));
  if (wanted.allow().empty() && wanted.deny().empty()) wanted.set_allow("all");
  if (const char* why = why_not_for_key(r.by, wanted)) return done(refuse_grant(r.by, wanted, why));
  change_grants(c, r, done, [wanted, who = r.by](catalog::User& u) {
    if (const auto there = find_grant(u, wanted); there != u.mutable_grants()->end()) {
      if (const char* why = why_not_for_key(who, *there)) return refuse_grant(who, *there, why);
      *there = wanted;
      return json_response(wanted, 201);
    }
    if (u.grants_size() >= catalog::grants_max)
      return error_response(
          507, "the user has " + std::to_string(catalog::grants_max) + " grants already",
          "remove some, or replace several with one that has a wildcard");
    *u.add_grants() = wanted;
    return json_response(wanted, 201);
  });
}

void remove_grant(const catalog_ptr& c, const request& r, const respond& done) {
  Right like;
  like.set_filter(clean(r.text("filter")));
  r.is_true("deny") ? like.set_deny("all") : like.set_allow("subscribe");
  if (const char* why = why_not_for_key(r.by, like)) return done(refuse_grant(r.by, like, why));
  change_grants(c, r, done, [like, who = r.by](catalog::User& u) {
    const auto there = find_grant(u, like);
    if (there == u.mutable_grants()->end())
      return error_response(404, "the user has no such grant for \"" + like.filter() + '"',
                            "`dunlin users show` lists its grants");
    if (const char* why = why_not_for_key(who, *there)) return refuse_grant(who, *there, why);
    u.mutable_grants()->erase(there);
    return count_response(1);
  });
}

void list_grants(const catalog_ptr& c, const request& r, const respond& done) {
  with_catalog(c, done,
               [c, name = r.parameters.at("name"), who = r.by, done](const catalog::store& items) {
                 catalog::Item item;
                 if (const auto refusal = find_grantee(*c, items, name, item))
                   return done(*refusal);
                 catalog::Grants out;
                 for (const Right& g : item.user().grants())
                   if (!why_not_for_key(who, g)) *out.add_grants() = g;
                 done(json_response(out));
               });
}

}  // namespace

void add_grants(router& r, const catalog_ptr& c) {
  const auto is_not_empty = [](std::string_view s) { return !s.empty(); };
  r.add("GET", "/api/v1/users/{name}/grants", right::grant, with(c, list_grants))
      .describe<catalog::Grants>("The grants of a user that the caller may manage.");
  r.add("POST", "/api/v1/users/{name}/grants", right::grant, with(c, add_grant))
      .describe<catalog::Right>("Adds a grant, or changes what it allows or denies.", {201})
      .body<catalog::Right>("filter");
  r.add("DELETE", "/api/v1/users/{name}/grants", right::grant, with(c, remove_grant))
      .describe<Done>("Removes a grant.")
      .query({param::required_text("filter", is_not_empty, "is missing")
                  .about("The topic filter of the grant."),
              param::boolean("deny").about("Selects the grant that denies.")});
}

}  // namespace dunlin::api
