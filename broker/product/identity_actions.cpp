// Custom identities and their permissions. Those of the type USER are users of the catalog with
// a sign mode; those of the type CLIENT are kept by their client ID
// (docs/develop/alibaba-cloud.md).
//
// A key of the product neither sees nor changes other users, and gives no right beyond
// product.topics. Else it could get more rights than the operator has given to it.
#include <absl/strings/ascii.h>
#include <absl/strings/numbers.h>

#include <algorithm>
#include <functional>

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

void answer_success(const exchange& x, auto out) {
  out.set_code(200);
  out.set_success(true);
  out.set_message("operation success");
  x.answer(out);
}

// -- changes --------------------------------------------------------------------

// Stores the identity, or removes it when nothing is left of it.
void put(const exchange_ptr& x, const User& u) {
  const auto answer = [x](const std::string&) { answer_success(*x, CodedResult()); };
  const std::string path = route_of(is_of_client(u));
  if (u.secret().empty() && (!is_of_client(u) || u.topics().empty()))
    return x->look_for("DELETE", path + '/' + api::percent_encode(id_of(u)), answer);
  x->ask("POST", path, api::to_request_json(u), answer);
}

// Finds the identity that one of the two parameters names. One that is not stored has no secret.
void with_identity(const exchange_ptr& x, const char* user_parameter, const char* client_parameter,
                   const std::function<void(User&)>& then) {
  const bool of_client = (*x)["IdentityType"] == "CLIENT";
  if (!of_client && (*x)["IdentityType"] != "USER")
    return x->refuse(wrong_parameter("IdentityType must be USER or CLIENT"));
  const std::string parameter = of_client ? client_parameter : user_parameter, id = (*x)[parameter];
  if (id.empty()) return x->refuse(wrong_parameter("the parameter " + parameter + " is missing"));
  x->look_for("GET", route_of(of_client) + '/' + api::percent_encode(id),
              [=](const std::string& body) {
                User u;
                api::from_answer(body, u);
                if (is_operators(u))
                  return x->refuse(
                      {400, "PermissionCheckFailed", '"' + id + "\" is not a custom identity"});
                of_client ? u.set_client_id(id) : u.set_name(id);
                then(u);
              });
}

void refuse_unknown(const exchange& x, const User& u) {
  x.refuse({404, "ResourceNotFound", "there is no identity \"" + id_of(u) + '"'});
}

template <bool must_exist>
void set_identity(const exchange_ptr& x) {
  if ((*x)["Secret"].empty()) return x->refuse(wrong_parameter("Secret is empty"));
  if ((*x)["SignMode"] != "ORIGIN" && (*x)["SignMode"] != "SIGNED")
    return x->refuse(wrong_parameter("SignMode must be ORIGIN or SIGNED"));
  with_identity(x, "Username", "ClientId", [x](User& u) {
    if (must_exist && u.secret().empty()) return refuse_unknown(*x, u);
    u.set_name((*x)["Username"]);
    u.set_secret((*x)["Secret"]);
    u.set_sign_mode(absl::AsciiStrToLower((*x)["SignMode"]));
    u.set_any_client_id(true);
    put(x, u);
  });
}

// The permissions of a client ID stay, since they hold for other identities, too.
void remove_identity(const exchange_ptr& x) {
  with_identity(x, "Username", "ClientId", [x](User& u) {
    if (u.name() != (*x)["Username"])  // an empty change, which waits for the commit like any other
      return x->ask("POST", "/api/v1/catalog/items", "{}",
                    [x](const std::string&) { answer_success(*x, CodedResult()); });
    u.clear_secret();
    u.clear_sign_mode();
    if (is_of_client(u)) u.clear_name();
    put(x, u);
  });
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
void change_permission(const exchange_ptr& x, const std::optional<catalog::Right>& wanted) {
  const std::string filter = (*x)["Topic"];
  if (filter.starts_with('$') || !access::rights(x->keys->role(), {}).may_subscribe(filter).allowed)
    return x->refuse({400, "PermissionCheckFailed",
                      '"' + filter + "\" is not a topic filter below one of product.topics"});
  with_identity(x, "Identity", "Identity", [x, wanted, filter](User& u) {
    if (!is_of_client(u) && u.secret().empty()) return refuse_unknown(*x, u);
    auto& all = *u.mutable_topics();
    all.erase(std::remove_if(all.begin(), all.end(),
                             [&](const catalog::Right& r) { return r.filter() == filter; }),
              all.end());
    if (wanted) *all.Add() = *wanted;
    put(x, u);
  });
}

void set_permission(const exchange_ptr& x) {
  const auto wanted = read_right(*x);
  if (!wanted)
    return x->refuse(wrong_parameter(
        "PermitAction must be PUB, SUB or PUB_SUB, and Effect must be ALLOW or DENY"));
  change_permission(x, wanted);
}

void remove_permission(const exchange_ptr& x) { change_permission(x, {}); }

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
struct listing : std::enable_shared_from_this<listing<Answer>> {
  exchange_ptr x;
  std::string only_user, only_client;  // empty: all
  int size = 0;
  Answer out;

  void read(bool of_client, const std::string& from) {
    if (!is_wanted(*x, "IdentityType", type_of(of_client))) return go_on(of_client);
    const auto self = this->shared_from_this();
    if (const std::string& only = of_client ? only_client : only_user; !only.empty())
      return x->look_for("GET", route_of(of_client) + '/' + api::percent_encode(only),
                         [self, of_client](const std::string& body) {
                           User u;
                           api::from_answer(body, u);
                           if (!body.empty() && !is_operators(u)) self->take(of_client, u);
                           self->go_on(of_client);
                         });
    if (!of_client && !only_client.empty()) return go_on(of_client);  // users have no client ID
    x->read_list(
        {.kind = kind_of(of_client), .from = from, .user = only_user},
        [self, of_client](const catalog::Item& item) {
          User u = item.user();
          u.clear_secret();
          return self->take(of_client, u);
        },
        [self, of_client](size_t) { self->go_on(of_client); });
  }

  // Returns whether the answer had room.
  bool take(bool of_client, const User& u) {
    auto& data = *out.mutable_data();
    const bool has_room = data.results_size() < size;
    if (has_room)
      add_results(*x, u, data);
    else
      data.set_next_token(catalog::place_of(kind_of(of_client) + id_of(u)));
    return has_room;
  }

  void go_on(bool of_client) {
    const bool is_full = !out.mutable_data()->next_token().empty();
    of_client || is_full ? answer_success(*x, out) : read(true, "");
  }
};

template <class Answer>
void list(const exchange_ptr& x, const char* user_parameter, const char* client_parameter) {
  const auto l = std::make_shared<listing<Answer>>();
  if (!absl::SimpleAtoi((*x)["Size"], &l->size) || l->size < 1 || l->size > 100)
    return x->refuse(wrong_parameter("Size must be from 1 to 100"));
  l->x = x;
  l->only_user = (*x)[user_parameter];
  l->only_client = (*x)[client_parameter];
  const std::string from = (*x)["NextToken"];
  l->read(from.starts_with("client/"), from);
}

void list_identities(const exchange_ptr& x) { list<Identities>(x, "Username", "ClientId"); }
void list_permissions(const exchange_ptr& x) { list<Permissions>(x, "Identity", "Identity"); }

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
