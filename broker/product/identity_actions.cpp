// Custom identities and their permissions. Those of the type USER are users of the catalog with
// a sign mode; those of the type CLIENT are kept by their client ID
// (docs/develop/alibaba-cloud.md).
//
// A key of the product neither sees nor changes other users, and gives no right beyond
// product.topics. Else it could get more rights than the operator has given to it.
#include <absl/strings/ascii.h>
#include <absl/strings/numbers.h>

#include <algorithm>
#include <array>

#include "broker/access/catalog/catalog.hpp"
#include "broker/product/actions.hpp"
#include "proto/catalog.pb.h"
#include "proto/product.pb.h"

namespace dunlin::product {
namespace {

using catalog::is_operators;
using catalog::User;

constexpr std::pair<const char*, const char*> acts[] = {
    {"PUB_SUB", "all"}, {"PUB", "publish"}, {"SUB", "subscribe"}};

std::string route_of(bool of_client) { return of_client ? "/api/v1/identities" : "/api/v1/users"; }
bool is_of_client(const User& u) { return !u.client_id().empty(); }
const std::string& id_of(const User& u) { return is_of_client(u) ? u.client_id() : u.name(); }

template <class Message>
Message with_success(Message out) {
  out.set_code(200);
  out.set_success(true);
  out.set_message("operation success");
  return out;
}

// -- changes --------------------------------------------------------------------

// Stores the identity, or removes it when nothing is left of it.
task<CodedResult> put(const exchange& x, User u) {
  const std::string path = route_of(is_of_client(u));
  if (u.secret().empty() && (!is_of_client(u) || u.topics().empty()))
    co_await x.look_for("DELETE", path + '/' + api::percent_encode(id_of(u)));
  else
    co_await x.ask("POST", path, u);
  co_return with_success(CodedResult());
}

task<std::optional<User>> look_for_identity(const exchange& x, bool of_client,
                                            const std::string& id) {
  return x.look_for<User>("GET", route_of(of_client) + '/' + api::percent_encode(id));
}

// Finds the identity that one of the two parameters names. One that is not stored has no secret.
task<User> find_identity(const exchange& x, const char* user_parameter,
                         const char* client_parameter) {
  const bool of_client = x["IdentityType"] == "CLIENT";
  if (!of_client && x["IdentityType"] != "USER")
    co_return wrong_parameter("IdentityType must be USER or CLIENT");
  const std::string parameter = of_client ? client_parameter : user_parameter, id = x[parameter];
  if (id.empty()) co_return wrong_parameter("the parameter " + parameter + " is missing");
  User u = (co_await look_for_identity(x, of_client, id)).value_or(User());
  if (is_operators(u))
    co_return refusal(400, "PermissionCheckFailed", '"' + id + "\" is not a custom identity");
  if (of_client)
    u.set_client_id(id);
  else
    u.set_name(id);
  co_return u;
}

api::failure unknown_identity(const User& u) {
  return refusal(404, "ResourceNotFound", "there is no identity \"" + id_of(u) + '"');
}

template <bool must_exist>
task<CodedResult> set_identity(const exchange& x) {
  if (x["Secret"].empty()) co_return wrong_parameter("Secret is empty");
  if (x["SignMode"] != "ORIGIN" && x["SignMode"] != "SIGNED")
    co_return wrong_parameter("SignMode must be ORIGIN or SIGNED");
  User u = co_await find_identity(x, "Username", "ClientId");
  if (must_exist && u.secret().empty()) co_return unknown_identity(u);
  u.set_name(x["Username"]);
  u.set_secret(x["Secret"]);
  u.set_sign_mode(absl::AsciiStrToLower(x["SignMode"]));
  u.set_any_client_id(true);
  co_return co_await put(x, std::move(u));
}

// The permissions of a client ID stay, since they hold for other identities, too.
task<CodedResult> remove_identity(const exchange& x) {
  User u = co_await find_identity(x, "Username", "ClientId");
  if (u.name() != x["Username"]) {  // an empty change, which waits for the commit like any other
    co_await x.ask("POST", "/api/v1/catalog/items", catalog::Page());
    co_return with_success(CodedResult());
  }
  u.clear_secret();
  u.clear_sign_mode();
  if (is_of_client(u)) u.clear_name();
  co_return co_await put(x, std::move(u));
}

// The right of the request. Nothing when the act or the effect is unknown.
std::optional<catalog::Right> read_right(const exchange& x) {
  catalog::Right r;
  r.set_filter(x["Topic"]);
  const bool denies = x["Effect"] == "DENY";
  if (!denies && x["Effect"] != "ALLOW") return {};
  for (const auto& [name, act] : acts)
    if (x["PermitAction"] == name) denies ? r.set_deny(act) : r.set_allow(act);
  if (r.allow().empty() && r.deny().empty()) return {};
  return r;
}

// Takes the former right for the topic away, and adds the new one if there is one.
task<CodedResult> change_permission(const exchange& x, std::optional<catalog::Right> wanted) {
  const std::string filter = x["Topic"];
  if (filter.starts_with('$') || !access::rights(x.keys->role(), {}).may_subscribe(filter).allowed)
    co_return refusal(400, "PermissionCheckFailed",
                      '"' + filter + "\" is not a topic filter below one of product.topics");
  User u = co_await find_identity(x, "Identity", "Identity");
  if (!is_of_client(u) && u.secret().empty()) co_return unknown_identity(u);
  auto& all = *u.mutable_topics();
  all.erase(std::remove_if(all.begin(), all.end(),
                           [&](const catalog::Right& r) { return r.filter() == filter; }),
            all.end());
  if (wanted) *all.Add() = *wanted;
  co_return co_await put(x, std::move(u));
}

task<CodedResult> set_permission(const exchange& x) {
  const auto wanted = read_right(x);
  if (!wanted)
    co_return wrong_parameter(
        "PermitAction must be PUB, SUB or PUB_SUB, and Effect must be ALLOW or DENY");
  co_return co_await change_permission(x, wanted);
}

task<CodedResult> remove_permission(const exchange& x) {
  return change_permission(x, std::nullopt);
}

// -- lists ----------------------------------------------------------------------

bool is_wanted(const exchange& x, const char* parameter, const std::string& value) {
  return x.given[parameter].empty() || x.given[parameter] == value;
}
const char* type_of(bool of_client) { return of_client ? "CLIENT" : "USER"; }
const char* kind_of(bool of_client) { return of_client ? "client/" : "user/"; }

void add_results(const exchange& x, const User& u, Identities::Page& to) {
  if (u.name().empty() || !is_wanted(x, "Username", u.name()) ||
      !is_wanted(x, "ClientId", u.client_id()))
    return;
  auto& one = *to.add_results();
  one.set_username(u.name());
  one.set_client_id(u.client_id());
  one.set_identity_type(type_of(is_of_client(u)));
  one.set_secret(u.secret());
  one.set_sign_mode(absl::AsciiStrToUpper(u.sign_mode()));
}

void add_results(const exchange& x, const User& u, Permissions::Page& to) {
  for (const auto& r : u.topics()) {
    if (!is_wanted(x, "Topic", r.filter())) continue;
    auto& one = *to.add_results();
    one.set_identity(id_of(u));
    one.set_identity_type(type_of(is_of_client(u)));
    one.set_topic(r.filter());
    one.set_effect(r.deny().empty() ? "ALLOW" : "DENY");
    const std::string& act = r.deny().empty() ? r.allow() : r.deny();
    for (const auto& [name, known] : acts)
      if ((act.empty() ? "all" : act) == known) one.set_permit_action(name);
  }
}

// Goes through the users and then through the client IDs, until the answer is full. The next token
// is the place in the catalog where it stopped, so the permissions of one identity stay together.
template <class Answer>
task<Answer> list(const exchange& x, const char* user_parameter, const char* client_parameter) {
  int size = 0;
  if (!absl::SimpleAtoi(x["Size"], &size) || size < 1 || size > 100)
    co_return wrong_parameter("Size must be from 1 to 100");
  const std::string only_user = x[user_parameter], only_client = x[client_parameter];  // empty: all
  const std::string token = x["NextToken"];
  const bool is_past_users = token.starts_with("client/");
  Answer out;
  auto& data = *out.mutable_data();
  for (const bool of_client : std::array{false, true}) {
    if (is_past_users && !of_client) continue;
    if (!is_wanted(x, "IdentityType", type_of(of_client))) continue;
    // Returns whether the answer had room.
    const auto take = [&](const User& u) {
      const bool has_room = data.results_size() < size;
      if (has_room)
        add_results(x, u, data);
      else
        data.set_next_token(catalog::place_of(kind_of(of_client) + id_of(u)));
      return has_room;
    };
    if (const std::string& only = of_client ? only_client : only_user; !only.empty()) {
      const std::optional<User> found = co_await look_for_identity(x, of_client, only);
      if (found && !is_operators(*found)) take(*found);
    } else if (of_client || only_client.empty()) {  // users have no client ID
      list_query query{.kind = kind_of(of_client), .user = only_user};
      if (of_client == is_past_users) query.from = token;
      co_await x.read_list(std::move(query), [&](const catalog::Item& item) {
        User u = item.user();
        u.clear_secret();
        return take(u);
      });
    }
    if (!data.next_token().empty()) break;
  }
  co_return with_success(std::move(out));
}

task<Identities> list_identities(const exchange& x) {
  return list<Identities>(x, "Username", "ClientId");
}
task<Permissions> list_permissions(const exchange& x) {
  return list<Permissions>(x, "Identity", "Identity");
}

}  // namespace

std::vector<action> identity_actions() {
  constexpr bool in_turn = true;
  const std::vector<const char*> identity = {"InstanceId", "Username", "IdentityType"};
  const std::vector<const char*> with_secret = {"InstanceId", "Username", "Secret", "SignMode",
                                                "IdentityType"};
  const std::vector<const char*> permission = {"InstanceId", "Identity",     "IdentityType",
                                               "Topic",      "PermitAction", "Effect"};
  return {{"AddCustomAuthIdentity", with_secret, set_identity<false>, {"ClientId"}, in_turn},
          {"UpdateCustomAuthIdentity", with_secret, set_identity<true>, {"ClientId"}, in_turn},
          {"DeleteCustomAuthIdentity", identity, remove_identity, {"ClientId"}, in_turn},
          {"QueryCustomAuthIdentity",
           {"InstanceId", "Size"},
           list_identities,
           {"Username", "ClientId", "IdentityType", "NextToken"}},
          {"AddCustomAuthPermission", permission, set_permission, {}, in_turn},
          {"UpdateCustomAuthPermission", permission, set_permission, {}, in_turn},
          {"DeleteCustomAuthPermission",
           {"InstanceId", "Identity", "IdentityType", "Topic"},
           remove_permission,
           {},
           in_turn},
          {"QueryCustomAuthPermission",
           {"InstanceId", "Size"},
           list_permissions,
           {"Identity", "IdentityType", "Topic", "NextToken"}}};
}

}  // namespace dunlin::product
