#include "broker/api/handle_catalog.hpp"

#include <algorithm>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>

#include "base/crypto.hpp"
#include "base/wall_clock.hpp"
#include "broker/access/catalog/accounts.hpp"
#include "broker/access/catalog/external_grants.hpp"
#include "broker/access/catalog/former_users.hpp"
#include "broker/access/catalog/item_stamps.hpp"
#include "broker/access/catalog/restricted_names.hpp"
#include "broker/access/catalog/sharing.hpp"
#include "broker/access/password_hash.hpp"
#include "broker/api/catalog_search.hpp"
#include "broker/api/handle_devices.hpp"
#include "broker/api/handle_grants.hpp"
#include "broker/api/http/proto_json.hpp"
#include "broker/api/later_users.hpp"
#include "proto/api.pb.h"

namespace dunlin::api {

namespace {

using catalog::Device;
using catalog::Devices;
using catalog::Item;
using catalog::Resource;
using catalog::User;
using catalog::Users;

constexpr size_t page_bytes = 64 << 10;

// What differs between the kinds of items.
template <class T>
struct kind;

template <>
struct kind<User> {
  using message = User;
  static bool is_usable(const catalog_calls& c) { return c.roles() != nullptr; }
  static std::string fault(const User& u) {
    return u.client_id().empty() ? fault_of(u) : "clientId belongs to /api/v1/identities";
  }
  static constexpr const char *prefix = "user/", *parameter = "name";
  static constexpr const char* form = R"(send {"name": "ann", "role": "default"})";
  static std::string id(const User& u) { return u.name(); }
  static const User& of(const Item& i) { return i.user(); }
  static User* add(Users& to) { return to.add_users(); }
  static void complete(User& u, const User&) {
    if (u.secret().empty() && u.hash().empty()) u.set_secret(make_secret());
  }
  static void put(const User& u, Item& to) { *to.mutable_user() = u; }
  static void hide(User& u) {
    u.clear_secret();
    u.clear_hash();
  }
};
struct of_client_id;
template <>
struct kind<of_client_id> : kind<User> {
  static std::string fault(const User& u) {
    return u.client_id().empty() ? "clientId is missing" : fault_of(u);
  }
  static constexpr const char *prefix = "client/", *parameter = "id";
  static constexpr const char* form = R"(send {"clientId": "c1", "topics": [{"filter": "a/#"}]})";
  static std::string id(const User& u) { return u.client_id(); }
  static void complete(User&, const User&) {}
};
template <>
struct kind<Resource> {
  using message = Resource;
  static bool is_usable(const catalog_calls&) { return true; }
  static std::string fault(const Resource& r) {
    constexpr size_t tags_max = 20, text_bytes_max = 128;
    if (!good_name(r.id())) return "an id has up to 127 of A-Z a-z 0-9 _ - %";
    if (r.tags().size() > tags_max) return "a resource has at most 20 tags";
    for (const auto& [key, value] : r.tags())
      if (key.empty() || std::max(key.size(), value.size()) > text_bytes_max)
        return "a tag has a key, and its key and its value have at most 128 bytes";
    return {};
  }
  static constexpr const char *prefix = "resource/", *parameter = "id";
  static constexpr const char* form = R"(send {"id": "GID_lamps", "tags": {"site": "north"}})";
  static std::string id(const Resource& r) { return r.id(); }
  static const Resource& of(const Item& i) { return i.resource(); }
  static Resource* add(catalog::Resources& to) { return to.add_resources(); }
  static void complete(Resource&, const Resource&) {}
  static void put(const Resource& r, Item& to) { *to.mutable_resource() = r; }
  static void hide(Resource&) {}
};
template <>
struct kind<Device> {
  using message = Device;
  static bool is_usable(const catalog_calls& c) { return c.product() != nullptr; }
  static std::string fault(const Device& d) { return fault_of(d); }
  static constexpr const char *prefix = "device/", *parameter = "id";
  static std::string id(const Device& d) { return d.client_id(); }
  static const Device& of(const Item& i) { return i.device(); }
  static Device* add(Devices& to) { return to.add_devices(); }
  static void hide(Device& d) { d.clear_secret(); }
};

response not_found(const std::string& id) {
  return error_response(404, "there is no \"" + clean(id) + "\" in the catalog");
}

template <class T, class List>
void list_items(const catalog_ptr& c, const request& r, const respond& done) {
  const catalog_search what{kind<T>::prefix, r.text("prefix"), r.text("contains"),
                            r.text("from"),  r.number("max"),  r.is_true("ignoreCase")};
  const bool by_name = r.query.size() > r.query.count("from");
  with_catalog(c, done, [what, by_name, done](const catalog::store& items) {
    const auto page =
        by_name ? search_catalog(items, what) : items.read(what.kind, what.from, page_bytes, false);
    if (!page.ok()) return done(disk_fault(page.status()));
    List out;
    for (const std::string& bytes : page->items()) {
      Item item;
      item.ParseFromString(bytes);
      auto& one = *kind<T>::add(out);
      one = kind<T>::of(item);
      kind<T>::hide(one);
    }
    out.set_next(page->next());
    done(json_response(out));
  });
}

template <class T>
void show_item(const catalog_ptr& c, const request& r, const respond& done) {
  const std::string id = r.parameters.at(kind<T>::parameter);
  with_catalog(c, done, [id, done](const catalog::store& items) {
    const auto found = items.find(kind<T>::prefix + id);
    if (!found.ok()) return done(disk_fault(found.status()));
    done(*found ? json_response(kind<T>::of(**found)) : not_found(id));
  });
}

// Sessions and %u belong to a user name, so a custom identity must not share one with another kind
// of login. Nothing: the name is free.
std::optional<response> check_identity_name(const catalog_calls& c, const catalog::store& items,
                                            const User& u) {
  if (u.sign_mode().empty()) return {};
  const auto keys = c.product();
  bool taken =
      (keys && keys->has(u.name())) || (c.is_configured_user && c.is_configured_user(u.name()));
  if (!taken && !u.client_id().empty()) {  // without a client ID it replaces the user
    const catalog::verdict v = check_id_is_free(u.name(), items);
    if (v.code == mqtt::reason::server_unavailable) return error_response(503, v.why);
    taken = v.code != mqtt::reason::success;
  }
  if (!taken) return {};
  return error_response(403, '"' + clean(u.name()) + "\" is the name of a user or a key",
                        "give the custom identity another name");
}

bool is_configured(const catalog_calls& c, const std::string& name) {
  return c.is_configured_user && c.is_configured_user(name);
}

std::optional<response> check_role_exists(const catalog_calls& c, const User& u) {
  const auto roles = c.roles();
  if (!roles || u.role().empty() || roles->find(u.role())) return {};
  return unknown_role(u.role());
}

template <class T, class Message>
catalog_change replace_item(const catalog_calls& c, const catalog::store& items, Message what,
                            [[maybe_unused]] bool keeps_grants) {
  const auto before = items.find(kind<T>::prefix + kind<T>::id(what));
  if (!before.ok()) return disk_fault(before.status());
  const Message old = kind<T>::of(before->value_or(Item()));
  kind<T>::complete(what, old);
  if constexpr (std::is_same_v<T, User>)
    if (keeps_grants) *what.mutable_grants() = old.grants();
  if (const auto fault = kind<T>::fault(what); !fault.empty())
    return error_response(400, fault, kind<T>::form);
  if constexpr (std::is_same_v<Message, User>)
    if (const auto refusal = check_identity_name(c, items, what)) return *refusal;
  what.set_changed_ms(static_cast<double>(wall_clock_ms()));
  what.set_created_ms(*before ? old.created_ms() : what.changed_ms());
  Item item;
  item.set_key(kind<T>::prefix + kind<T>::id(what));
  kind<T>::put(what, item);
  if (std::is_same_v<T, User> && c.hashes_password)
    if (User& u = *item.mutable_user();
        !u.secret().empty() && u.sign_mode().empty() &&
        c.hashes_password(*before && (*before)->user().secret() == u.secret())) {
      u.set_hash(access::hash_password(u.secret()));
      u.clear_secret();  // the response shows it for the last time
    }
  return {json_response(what, 201), {std::move(item)}};
}

// Makes it, or puts it in the place of the one that there is.
template <class T>
void add_item(const catalog_ptr& c, const request& r, const respond& done) {
  using message = typename kind<T>::message;
  if (!kind<T>::is_usable(*c)) return done(no_catalog());
  message what;
  if (const auto wrong = from_json(r.body, what))
    return done(error_response(400, *wrong, kind<T>::form));
  const std::string key = kind<T>::prefix + kind<T>::id(what);
  change_item(c, key, done, [c, what](const catalog::store& items) {
    return replace_item<T>(*c, items, what, false);
  });
}

void add_user(const std::shared_ptr<const provider>& p, const catalog_ptr& c, const request& r,
              const respond& done) {
  if (!kind<User>::is_usable(*c)) return done(no_catalog());
  User u;
  if (const auto wrong = from_json(r.body, u))
    return done(error_response(400, *wrong, kind<User>::form));
  if (const auto refusal = check_role_exists(*c, u)) return done(*refusal);
  const auto edit = [c, u, keeps_grants = r.is_true("keepGrants")](later_users& later,
                                                                   const catalog::store& items) {
    catalog_change change = replace_item<User>(*c, items, u, keeps_grants);
    if (change.items.empty()) return change;
    if (const auto refusal = later.admit(*c, items, u, change.items))
      return catalog_change(*refusal);
    return later.needs_purges() ? catalog_change(count_response(0)) : change;
  };
  later_users::change(
      p, c, done,
      [c, key = kind<User>::prefix + u.name(), edit](const auto& later, const respond& then) {
        change_item(c, key, then, [later, edit](const auto& items) { return edit(*later, items); });
      });
}

// Replaces a user with an edited copy. The response has the secret only if `shows_secret`.
void edit_user(const catalog_ptr& c, const request& r, const respond& done, bool shows_secret,
               const std::function<void(User&)>& edit) {
  const std::string name = r.parameters.at("name"), key = kind<User>::prefix + name;
  change_item(c, key, done, [=](const catalog::store& items) -> catalog_change {
    const auto found = items.find(key);
    if (!found.ok()) return disk_fault(found.status());
    if (!*found) return not_found(name);
    User u = (*found)->user();
    edit(u);
    catalog_change change = replace_item<User>(*c, items, u, true);
    if (change.items.empty()) return change;
    User shown = change.items[0].user();
    kind<User>::hide(shown);
    if (!shows_secret) change.answer = json_response(shown);
    change.answer.status = 200;
    return change;
  });
}

void set_user_password(const catalog_ptr& c, const request& r, const respond& done) {
  NewPassword wanted;
  if (const auto wrong = from_json(r.body, wanted))
    return done(error_response(400, *wrong, R"(send {"secret": "..."}, or {} to generate one)"));
  edit_user(c, r, done, true, [wanted](User& u) {
    u.clear_hash();
    u.set_secret(wanted.secret());
  });
}

void set_user_role(const catalog_ptr& c, const request& r, const respond& done) {
  NewRole wanted;
  if (const auto wrong = from_json(r.body, wanted))
    return done(error_response(400, *wrong, R"(send {"role": "default"})"));
  if (wanted.role().empty()) wanted.set_role("default");  // so that the checks see a role
  User example;
  example.set_role(wanted.role());
  if (const auto refusal = check_role_exists(*c, example)) return done(*refusal);
  edit_user(c, r, done, false, [wanted](User& u) {
    u.set_role(wanted.role());
    u.clear_topics();
    u.clear_any_client_id();
  });
}

template <class T>
void remove_item(const catalog_ptr& c, const request& r, const respond& done) {
  const std::string id = r.parameters.at(kind<T>::parameter);
  const std::string key = kind<T>::prefix + id;
  change_item(c, key, done, [id, key](const catalog::store& items) -> catalog_change {
    Item item;
    item.set_key(key);
    const auto found = items.find(item.key());
    if (!found.ok()) return disk_fault(found.status());
    if (!*found) return not_found(id);
    return {count_response(1), {std::move(item)}};
  });
}

// Also removes the name's external grants, except its denials. A custom identity is unrelated to an
// external user of its name, and the product keys that manage identities must not affect that user.
void remove_user(const catalog_ptr& c, const request& r, const respond& done) {
  const std::string name = r.parameters.at("name"), key = kind<User>::prefix + name;
  const bool removes_external = r.by.is == role::admin && c->has_external_grants();
  change_item(c, key, done, [=](const catalog::store& items) -> catalog_change {
    const auto found = items.find(key);
    if (!found.ok()) return disk_fault(found.status());
    std::vector<Item> changes;
    if (*found)
      if (const auto s = add_removal(*c, items, **found, changes); !s.ok()) return disk_fault(s);
    if (*found ? (*found)->user().sign_mode().empty() : removes_external)
      if (const auto s = catalog::remove_external_permissions(items, name, changes); !s.ok())
        return disk_fault(s);
    if (changes.empty()) return not_found(name);
    return {count_response(1), std::move(changes)};
  });
}

// -- pages, for other nodes and for files ------------------------------------------

void show_sums(const catalog_calls& c, const request& r, const respond& done) {
  const catalog::store* const items = c.items();
  if (!items) return done(no_catalog());
  const catalog::Sums sums = items->sums();
  done(r.text("known") == total_of(sums) ? text_response(304, "") : json_response(sums));
}

void show_page(const catalog_ptr& c, const request& r, const respond& done) {
  const std::string &from = r.text("from"), &within = r.text("within");
  with_catalog(c, done, [from, within, done](const catalog::store& items) {
    const auto page = items.read(within, from, page_bytes, true);
    done(page.ok() ? json_response(*page) : disk_fault(page.status()));
  });
}

// The checks of add_item(), for one item of a file. Nothing: it passes.
template <class T>
std::optional<response> check_item(const catalog_calls& c, const Item& item) {
  if (!item.key().starts_with(kind<T>::prefix) || item.what_case() == Item::WHAT_NOT_SET) return {};
  if (!kind<T>::is_usable(c)) return no_catalog();
  const auto& what = kind<T>::of(item);
  std::string fault = kind<T>::fault(what);
  if (fault.empty() && item.key() != kind<T>::prefix + kind<T>::id(what))
    fault = "the key does not match the item";
  if (!fault.empty()) return error_response(400, clean(item.key()) + ": " + fault);
  if constexpr (std::is_same_v<T, User>) return check_role_exists(c, what);
  if constexpr (std::is_same_v<T, Device>)
    if (const auto product = c.product(); product && !product->device_role(what.role()))
      return unknown_role(what.role());
  return {};
}

// Accepted also while access.external_grants is off, so that every saved catalog can be loaded.
std::optional<response> check_external_grants(const catalog_calls&, const Item& item) {
  if (!item.key().starts_with(catalog::external_grants_kind) ||
      item.what_case() == Item::WHAT_NOT_SET)
    return {};
  const std::string fault = catalog::fault_of_external_grants(item);
  if (fault.empty()) return {};
  return error_response(400, clean(item.key()) + ": " + fault);
}

// Adds the items of the page to `to`.
std::optional<response> check_page(const catalog_calls& c, const catalog::Page& page,
                                   std::vector<Item>& to) {
  for (const std::string& bytes : page.items()) {
    Item& item = to.emplace_back();
    if (!from_binary(bytes, item))
      return error_response(400, "an item of the catalog is damaged, or has more than " +
                                     std::to_string(binary_fields_max) + " fields");
    // Such an item in the database would keep every node from loading its catalog.
    if (item.key().find('/') == std::string::npos || !catalog::stamps::is_sane(item.stamp()))
      return error_response(400, "an item of the catalog is damaged");
    for (const auto check : {check_item<User>, check_item<Device>, check_item<of_client_id>,
                             check_item<Resource>, check_external_grants})
      if (auto refusal = check(c, item)) return refusal;
  }
  return {};
}

void import_page(const std::shared_ptr<const cluster_provider>& p, const catalog_ptr& c,
                 const request& r, const respond& done) {
  catalog::Page page;
  if (const auto wrong = from_json(r.body, page))
    return done(error_response(400, *wrong, "send a page of GET /api/v1/catalog/items"));
  if (!c->items()) return done(no_catalog());
  catalog_change restore(count_response(page.items_size()));
  // Another node may have another configuration for a while, and its items must not be lost.
  if (r.from_node)
    return c->learn(page, [good = restore.answer, done](const absl::Status& s) {
      if (absl::IsInvalidArgument(s)) return done(error_response(400, std::string(s.message())));
      done(s.ok() ? good : disk_fault(s));
    });
  if (const auto refusal = check_page(*c, page, restore.items)) return done(*refusal);
  restore.is_restore = true;
  // Of two items with one key, the database takes the last, and the catalog the newer one.
  std::ranges::sort(restore.items, {}, &Item::stamp);
  const auto change = [c, done, restore] {
    change_catalog(c, done, [restore](const catalog::store&) { return restore; });
  };
  feature_list needed;
  if (c->has_external_grants() && std::ranges::any_of(restore.items, &Item::has_external_grants))
    needed.push_back(external_grants_feature);
  when_all_nodes_have(std::move(needed), p, done, change);
}

void add_device_routes(router& r, const std::shared_ptr<const provider>& p, const catalog_ptr& c,
                       const std::vector<query_parameter>& search) {
  r.add("GET", "/api/v1/devices", right::administer, with(c, list_items<Device, Devices>))
      .describe<Devices>("Devices that have a credential.")
      .query(search);
  r.add("POST", "/api/v1/devices", right::administer, std::bind_front(put_device, c))
      .describe<Device>("Creates a device credential, or rotates its secret.", {201})
      .body<Device>("clientId");
  r.add("POST", "/api/v1/import/devices", right::administer, std::bind_front(import_devices, p, c))
      .describe<catalog::ImportResult>("Adds or updates many credentials atomically.")
      .body<Devices>()
      .query({param::boolean("dryRun").about("Changes nothing.")});
  r.add("GET", "/api/v1/devices/{id}", right::administer, with(c, show_item<Device>))
      .describe<Device>("One device, with its secret.");
  r.add("DELETE", "/api/v1/devices/{id}", right::administer, with(c, remove_item<Device>))
      .describe<Done>("Removes a credential.");
}

}  // namespace

std::string make_secret() {
  constexpr size_t secret_bytes = 24;
  return crypto::to_base64(crypto::random_bytes(secret_bytes));
}

response no_catalog() {
  return error_response(409, "this feature is not enabled in the configuration",
                        "users need access.roles, and devices need product.topics "
                        "(docs/security/access-control.md): add them, and reload");
}

response unknown_role(const std::string& name) {
  return error_response(400, "there is no role \"" + clean(name) + '"',
                        "add it to access.roles first, and reload");
}

response disk_fault(const absl::Status& s) {
  return error_response(503, std::string(s.message()), "see the node's log for details");
}

absl::Status add_removal(const catalog_calls& c, const catalog::store& items, const Item& user,
                         std::vector<Item>& changes) {
  Item& removal = changes.emplace_back();
  removal.set_key(user.key());
  const User& u = user.user();
  if (!u.sign_mode().empty()) return absl::OkStatus();
  if (!is_configured(c, u.name())) {
    removal.set_credential_hash(catalog::credential_hash(u));
    removal.set_shared_its_name(!c.has_external_grants());
  }
  return catalog::set_restricted_name(items, u.name(), catalog::is_restricted(u), changes);
}

response try_again(std::string_view why) {
  response r = error_response(503, why, "try again");
  r.headers.emplace_back("Retry-After", "1");
  return r;
}

void with_catalog(const catalog_ptr& c, const respond& done,
                  std::function<void(const catalog::store&)> f) {
  const catalog::store* const items = c->items();
  if (!items) return done(no_catalog());
  c->on_worker([items, f = std::move(f)] { f(*items); });
}

void change_catalog(const catalog_ptr& c, const respond& done, catalog_editor edit) {
  change_item(c, {}, done, std::move(edit));
}

void change_item(const catalog_ptr& c, std::string key, const respond& done, catalog_editor edit) {
  if (!c->items()) return done(no_catalog());
  c->change(std::move(key), std::move(edit), done);
}

void add_catalog(router& r, const std::shared_ptr<const provider>& p, const catalog_ptr& c) {
  const std::vector search{param::text("prefix").about("The beginning of the name or ID."),
                           param::text("contains").about("A part of the name or ID."),
                           param::page_size(), param::cursor(), param::ignore_case()};
  r.add("GET", "/api/v1/users", right::administer, with(c, list_items<User, Users>))
      .describe<Users>(
          "Users in the catalog, without those of access.users. With prefix, contains or max they "
          "are sorted by name, and a short page need not be the last.")
      .query(search);
  r.add("POST", "/api/v1/users", right::administer, std::bind_front(add_user, p, c))
      .describe<User>("Adds or replaces a user, and purges a former one of its name.", {201})
      .body<User>("name")
      .query({param::boolean("keepGrants").about("Keeps the grants of a replaced user.")});
  r.add("GET", "/api/v1/users/{name}", right::administer, with(c, show_item<User>))
      .describe<User>("One user, with its secret.");
  r.add("DELETE", "/api/v1/users/{name}", right::administer, with(c, remove_user))
      .describe<Done>("Removes a user, and the external grants of its name except denials.");
  r.add("PUT", "/api/v1/users/{name}/password", right::administer, with(c, set_user_password))
      .describe<User>("Replaces a user's password, and disconnects its clients.")
      .body<NewPassword>();
  r.add("PUT", "/api/v1/users/{name}/role", right::administer, with(c, set_user_role))
      .describe<User>(
          "Replaces a user's role or own topics with a role, and disconnects its clients.")
      .body<NewRole>();

  add_device_routes(r, p, c, search);

  r.add("GET", "/api/v1/identities", right::administer, with(c, list_items<of_client_id, Users>))
      .describe<Users>("Custom identities: credentials and permissions of individual client IDs.")
      .query(search);
  r.add("POST", "/api/v1/identities", right::administer, with(c, add_item<of_client_id>))
      .describe<User>("Adds or replaces the custom identity of a client ID.", {201})
      .body<User>("clientId");
  r.add("GET", "/api/v1/identities/{id}", right::administer, with(c, show_item<of_client_id>))
      .describe<User>("The custom identity of one client ID.");
  r.add("DELETE", "/api/v1/identities/{id}", right::administer, with(c, remove_item<of_client_id>))
      .describe<Done>("Removes the custom identity of a client ID.");

  r.add("GET", "/api/v1/resources", right::administer,
        with(c, list_items<Resource, catalog::Resources>))
      .describe<catalog::Resources>("Alibaba Cloud compatible groups and tags.")
      .query(search);
  r.add("POST", "/api/v1/resources", right::administer, with(c, add_item<Resource>))
      .describe<Resource>("Adds or replaces a group.", {201})
      .body<Resource>("id");
  r.add("GET", "/api/v1/resources/{id}", right::administer, with(c, show_item<Resource>))
      .describe<Resource>("One group.");
  r.add("DELETE", "/api/v1/resources/{id}", right::administer, with(c, remove_item<Resource>))
      .describe<Done>("Removes a group.");

  r.add("GET", "/api/v1/catalog/sums", right::administer, with(c, show_sums))
      .describe<catalog::Sums>("Checksums of the catalog, for comparing nodes.")
      .query({param::text("known").about(
          "Between nodes: the caller's total checksum. A match gets 304.")});
  r.add("GET", "/api/v1/catalog/items", right::administer, with(c, show_page))
      .describe<catalog::Page>("All users and devices as they are stored.")
      .query({param::cursor(),
              param::text("within").about("Between nodes: a prefix of the stored keys.")});
  r.add("POST", "/api/v1/catalog/items", right::administer,
        [p, c](const request& q, const respond& done) { import_page(p, c, q, done); })
      .describe<Done>("Imports catalog items that are newer than the node's.")
      .body<catalog::Page>();
}

}  // namespace dunlin::api
