// Users, and credentials of devices, that change while the node runs
// (docs/security/access-control.md), and the pages of the catalog for other nodes and `dunlin
// catalog save`.
#include "broker/api/handle_catalog.hpp"

#include <algorithm>
#include <functional>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>

#include "base/control_characters.hpp"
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
#include "broker/api/routes.hpp"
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
  static bool is_usable(const catalog_provider& c) { return c.roles() != nullptr; }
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
  static bool is_usable(const catalog_provider&) { return true; }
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
  static bool is_usable(const catalog_provider& c) { return c.product() != nullptr; }
  static std::string fault(const Device& d) { return fault_of(d); }
  static constexpr const char *prefix = "device/", *parameter = "id";
  static std::string id(const Device& d) { return d.client_id(); }
  static const Device& of(const Item& i) { return i.device(); }
  static Device* add(Devices& to) { return to.add_devices(); }
  static void hide(Device& d) { d.clear_secret(); }
};

failure not_found(const std::string& id) {
  return error_response(404, "there is no \"" + clean(id) + "\" in the catalog");
}

template <class T, class List>
task<List> list_items(provider& p, request r) {
  const catalog_search what{kind<T>::prefix, r.text("prefix"), r.text("contains"),
                            r.text("from"),  r.number("max"),  r.is_true("ignoreCase")};
  const bool by_name = r.query.size() > r.query.count("from");
  const catalog::store* items = co_await read_catalog(p);
  const auto page =
      by_name ? search_catalog(*items, what) : items->read(what.kind, what.from, page_bytes, false);
  if (!page.ok()) co_return disk_fault(page.status());
  List out;
  for (const std::string& bytes : page->items()) {
    Item item;
    item.ParseFromString(bytes);
    auto& one = *kind<T>::add(out);
    one = kind<T>::of(item);
    kind<T>::hide(one);
  }
  out.set_next(page->next());
  co_return out;
}

template <class T>
task<typename kind<T>::message> show_item(provider& p, request r) {
  const std::string& id = r.parameters.at(kind<T>::parameter);
  const catalog::store* items = co_await read_catalog(p);
  const auto found = items->find(kind<T>::prefix + id);
  if (!found.ok()) co_return disk_fault(found.status());
  if (!*found) co_return not_found(id);
  co_return kind<T>::of(**found);
}

// Sessions and %u belong to a user name, so a custom identity must not share one with another kind
// of login. Nothing: the name is free.
std::optional<failure> check_identity_name(const catalog_provider& c, const catalog::store& items,
                                           const User& u) {
  if (u.sign_mode().empty()) return {};
  const auto keys = c.product();
  bool taken = (keys && keys->has(u.name())) || c.is_configured_user(u.name());
  if (!taken && !u.client_id().empty()) {  // without a client ID it replaces the user
    const catalog::verdict v = check_id_is_free(u.name(), items);
    if (v.code == mqtt::reason::server_unavailable) return error_response(503, v.why);
    taken = v.code != mqtt::reason::success;
  }
  if (!taken) return {};
  return error_response(403, '"' + clean(u.name()) + "\" is the name of a user or a key",
                        "give the custom identity another name");
}

std::optional<failure> check_role_exists(const catalog_provider& c, const std::string& name) {
  const auto roles = c.roles();
  if (!roles || name.empty() || roles->find(name)) return {};
  return unknown_role(name);
}

// `shown` becomes the item as the response has it.
template <class T, class Message>
result<catalog_change> replace_item(const catalog_provider& c, const catalog::store& items,
                                    Message what, [[maybe_unused]] bool keeps_grants,
                                    Message& shown) {
  const auto before = items.find(kind<T>::prefix + kind<T>::id(what));
  if (!before.ok()) return disk_fault(before.status());
  const Message old = kind<T>::of(before->value_or(Item()));
  kind<T>::complete(what, old);
  if constexpr (std::is_same_v<T, User>)
    if (keeps_grants) *what.mutable_grants() = old.grants();
  if (const auto fault = kind<T>::fault(what); !fault.empty())
    return error_response(400, fault, kind<T>::form);
  if constexpr (std::is_same_v<Message, User>) {
    what.clear_purged_former_user();
    // A stored user with such a name can still get another password or role.
    if (what.name() != old.name() && has_control_character(what.name()))
      return error_response(400, "the name contains a control character", kind<T>::form);
    if (const auto refusal = check_identity_name(c, items, what)) return *refusal;
  }
  what.set_changed_ms(static_cast<double>(wall_clock_ms()));
  what.set_created_ms(*before ? old.created_ms() : what.changed_ms());
  Item item;
  item.set_key(kind<T>::prefix + kind<T>::id(what));
  kind<T>::put(what, item);
  if constexpr (std::is_same_v<T, User>)
    if (User& u = *item.mutable_user();
        !u.secret().empty() && u.sign_mode().empty() &&
        c.hashes_password(*before && (*before)->user().secret() == u.secret())) {
      u.set_hash(access::hash_password(u.secret()));
      u.clear_secret();  // the response shows it for the last time
    }
  shown = std::move(what);
  return catalog_change{.items = {std::move(item)}};
}

// Makes it, or puts it in the place of the one that there is.
template <class T, class Message>
task<Message> add_item(provider& p, request, Message in) {
  if (!kind<T>::is_usable(*p.catalog)) co_return no_catalog();
  Message out;
  co_await change_item(p, kind<T>::prefix + kind<T>::id(in), [&](const catalog::store& items) {
    return replace_item<T>(*p.catalog, items, in, false, out);
  });
  co_return out;
}

task<User> add_user(provider& p, request r, User in) {
  if (!kind<User>::is_usable(*p.catalog)) co_return no_catalog();
  if (const auto refusal = check_role_exists(*p.catalog, in.role())) co_return *refusal;
  User out;
  later_users later(p);
  const std::string key = kind<User>::prefix + in.name();
  co_await later.change(key, [&](const catalog::store& items) -> result<catalog_change> {
    auto change = replace_item<User>(*p.catalog, items, in, r.is_true("keepGrants"), out);
    if (!change) return change;
    if (const auto refusal = later.admit(items, in, change->items)) return *refusal;
    return change;
  });
  if (later.has_purged()) out.set_purged_former_user(true);
  co_return out;
}

// Replaces a user with an edited copy, and gives that with its secret.
task<User> edit_user(provider& p, std::string name, std::function<void(User&)> edit) {
  const std::string key = kind<User>::prefix + name;
  User out;
  co_await change_item(p, key, [&](const catalog::store& items) -> result<catalog_change> {
    const auto found = items.find(key);
    if (!found.ok()) return disk_fault(found.status());
    if (!*found) return not_found(name);
    User u = (*found)->user();
    edit(u);
    return replace_item<User>(*p.catalog, items, std::move(u), true, out);
  });
  co_return out;
}

task<User> set_user_password(provider& p, request r, NewPassword in) {
  co_return co_await edit_user(p, r.parameters.at("name"), [&](User& u) {
    u.clear_hash();
    u.set_secret(in.secret());
  });
}

task<User> set_user_role(provider& p, request r, NewRole in) {
  if (in.role().empty()) in.set_role("default");  // so that the checks see a role
  if (const auto refusal = check_role_exists(*p.catalog, in.role())) co_return *refusal;
  User out = co_await edit_user(p, r.parameters.at("name"), [&](User& u) {
    u.set_role(in.role());
    u.clear_topics();
    u.clear_any_client_id();
  });
  kind<User>::hide(out);
  co_return out;
}

template <class T>
task<Done> remove_item(provider& p, request r) {
  const std::string& id = r.parameters.at(kind<T>::parameter);
  const std::string key = kind<T>::prefix + id;
  co_await change_item(p, key, [&](const catalog::store& items) -> result<catalog_change> {
    const auto found = items.find(key);
    if (!found.ok()) return disk_fault(found.status());
    if (!*found) return not_found(id);
    catalog_change change;
    change.items.emplace_back().set_key(key);
    return change;
  });
  co_return counted(1);
}

// Also removes the name's external grants, except its denials. A custom identity is unrelated to an
// external user of its name, and the product keys that manage identities must not affect that user.
task<Done> remove_user(provider& p, request r) {
  const std::string name = r.parameters.at("name"), key = kind<User>::prefix + name;
  const bool removes_external = r.by.is == role::admin && p.catalog->has_external_grants();
  co_await change_item(p, key, [&](const catalog::store& items) -> result<catalog_change> {
    const auto found = items.find(key);
    if (!found.ok()) return disk_fault(found.status());
    catalog_change change;
    if (*found)
      if (const auto s = add_removal(*p.catalog, items, **found, change.items); !s.ok())
        return disk_fault(s);
    if (*found ? (*found)->user().sign_mode().empty() : removes_external)
      if (const auto s = catalog::remove_external_permissions(items, name, change.items); !s.ok())
        return disk_fault(s);
    if (change.items.empty()) return not_found(name);
    return change;
  });
  co_return counted(1);
}

// -- pages, for other nodes and for files ------------------------------------------

task<response> show_sums(provider& p, request r) {
  const catalog::store* const items = p.catalog->items();
  if (!items) co_return no_catalog();
  const catalog::Sums sums = items->sums();
  co_return r.text("known") == total_of(sums) ? text_response(304, "") : json_response(sums);
}

task<catalog::Page> show_page(provider& p, request r) {
  const catalog::store* items = co_await read_catalog(p);
  auto page = items->read(r.text("within"), r.text("from"), page_bytes, true);
  if (!page.ok()) co_return disk_fault(page.status());
  co_return *std::move(page);
}

// The checks of add_item(), for one item of a file. Nothing: it passes.
template <class T>
std::optional<failure> check_item(const catalog_provider& c, const Item& item) {
  if (!item.key().starts_with(kind<T>::prefix) || item.what_case() == Item::WHAT_NOT_SET) return {};
  if (!kind<T>::is_usable(c)) return no_catalog();
  const auto& what = kind<T>::of(item);
  std::string fault = kind<T>::fault(what);
  if (fault.empty() && item.key() != kind<T>::prefix + kind<T>::id(what))
    fault = "the key does not match the item";
  if (!fault.empty()) return error_response(400, clean(item.key()) + ": " + fault);
  if constexpr (std::is_same_v<T, User>) return check_role_exists(c, what.role());
  if constexpr (std::is_same_v<T, Device>)
    if (const auto product = c.product(); product && !product->device_role(what.role()))
      return unknown_role(what.role());
  return {};
}

// Accepted also while access.external_grants is off, so that every saved catalog can be loaded.
std::optional<failure> check_external_grants(const catalog_provider&, const Item& item) {
  if (!item.key().starts_with(catalog::external_grants_kind) ||
      item.what_case() == Item::WHAT_NOT_SET)
    return {};
  const std::string fault = catalog::fault_of_external_grants(item);
  if (fault.empty()) return {};
  return error_response(400, clean(item.key()) + ": " + fault);
}

result<catalog_change> restore_of(const catalog_provider& c, const catalog::Page& page) {
  catalog_change restore{.is_restore = true};
  for (const std::string& bytes : page.items()) {
    Item& item = restore.items.emplace_back();
    if (!from_binary(bytes, item))
      return error_response(400, "an item of the catalog is damaged, or has more than " +
                                     std::to_string(binary_fields_max) + " fields");
    // Such an item in the database would keep every node from loading its catalog.
    if (item.key().find('/') == std::string::npos || !catalog::stamps::is_sane(item.stamp()))
      return error_response(400, "an item of the catalog is damaged");
    for (const auto check : {check_item<User>, check_item<Device>, check_item<of_client_id>,
                             check_item<Resource>, check_external_grants})
      if (const auto refusal = check(c, item)) return *refusal;
  }
  // Of two items with one key, the database takes the last, and the catalog the newer one.
  std::ranges::sort(restore.items, {}, &Item::stamp);
  return restore;
}

task<Done> import_page(provider& p, request r, catalog::Page page) {
  if (!p.catalog->items()) co_return no_catalog();
  const Done imported = counted(page.items_size());
  // Another node may have another configuration for a while, and its items must not be lost.
  if (r.from_node) {
    co_await p.catalog->learn(std::move(page));
    co_return imported;
  }
  // The page is freed before the request waits.
  const result<catalog_change> restore = restore_of(*p.catalog, std::exchange(page, {}));
  if (!restore) co_return restore.error();
  if (p.catalog->has_external_grants() &&
      std::ranges::any_of(restore->items, &Item::has_external_grants))
    co_await require_of_all_nodes(p, {external_grants_feature});
  co_await change_catalog(p, [&](const catalog::store&) { return restore; });
  co_return imported;
}

void add_device_routes(router& r, provider& p, const std::vector<query_parameter>& search) {
  r.add("GET", "/api/v1/devices", right::administer, with(p, list_items<Device, Devices>))
      .describe("Devices that have a credential.")
      .query(search);
  r.add("POST", "/api/v1/devices", right::administer, with(p, put_device))
      .describe("Creates a device credential, or rotates its secret.", {201})
      .body("clientId", device_form);
  r.add("POST", "/api/v1/import/devices", right::administer, with(p, import_devices))
      .describe("Adds or updates many credentials atomically.")
      .unparsed_body<Devices>()
      .query({param::boolean("dryRun").about("Changes nothing.")});
  r.add("GET", "/api/v1/devices/{id}", right::administer, with(p, show_item<Device>))
      .describe("One device, with its secret.");
  r.add("DELETE", "/api/v1/devices/{id}", right::administer, with(p, remove_item<Device>))
      .describe("Removes a credential.");
}

}  // namespace

std::string make_secret() {
  constexpr size_t secret_bytes = 24;
  return crypto::to_base64(crypto::random_bytes(secret_bytes));
}

failure unknown_role(const std::string& name) {
  return error_response(400, "there is no role \"" + clean(name) + '"',
                        "add it to access.roles first, and reload");
}

absl::Status add_removal(const catalog_provider& c, const catalog::store& items, const Item& user,
                         std::vector<Item>& changes) {
  Item& removal = changes.emplace_back();
  removal.set_key(user.key());
  const User& u = user.user();
  if (!u.sign_mode().empty()) return absl::OkStatus();
  if (!c.is_configured_user(u.name())) {
    removal.set_credential_hash(catalog::credential_hash(u));
    removal.set_shared_its_name(!c.has_external_grants());
  }
  return catalog::set_restricted_name(items, u.name(), catalog::is_restricted(u), changes);
}

void add_catalog(router& r, provider& p) {
  const std::vector search{param::text("prefix").about("The beginning of the name or ID."),
                           param::text("contains").about("A part of the name or ID."),
                           param::page_size(), param::cursor(), param::ignore_case()};
  r.add("GET", "/api/v1/users", right::administer, with(p, list_items<User, Users>))
      .describe(
          "Users in the catalog, without those of access.users. With prefix, contains or max they "
          "are sorted by name, and a short page need not be the last.")
      .query(search);
  r.add("POST", "/api/v1/users", right::administer, with(p, add_user))
      .describe("Adds or replaces a user, and purges a former one of its name.", {201})
      .body("name", kind<User>::form)
      .query({param::boolean("keepGrants").about("Keeps the grants of a replaced user.")});
  r.add("GET", "/api/v1/users/{name}", right::administer, with(p, show_item<User>))
      .describe("One user, with its secret.");
  r.add("DELETE", "/api/v1/users/{name}", right::administer, with(p, remove_user))
      .describe("Removes a user, and the external grants of its name except denials.");
  r.add("PUT", "/api/v1/users/{name}/password", right::administer, with(p, set_user_password))
      .describe("Replaces a user's password, and disconnects its clients.")
      .body("", R"(send {"secret": "..."}, or {} to generate one)");
  r.add("PUT", "/api/v1/users/{name}/role", right::administer, with(p, set_user_role))
      .describe("Replaces a user's role or own topics with a role, and disconnects its clients.")
      .body("", R"(send {"role": "default"})");

  add_device_routes(r, p, search);

  r.add("GET", "/api/v1/identities", right::administer, with(p, list_items<of_client_id, Users>))
      .describe("Custom identities: credentials and permissions of individual client IDs.")
      .query(search);
  r.add("POST", "/api/v1/identities", right::administer, with(p, add_item<of_client_id, User>))
      .describe("Adds or replaces the custom identity of a client ID.", {201})
      .body("clientId", kind<of_client_id>::form);
  r.add("GET", "/api/v1/identities/{id}", right::administer, with(p, show_item<of_client_id>))
      .describe("The custom identity of one client ID.");
  r.add("DELETE", "/api/v1/identities/{id}", right::administer, with(p, remove_item<of_client_id>))
      .describe("Removes the custom identity of a client ID.");

  r.add("GET", "/api/v1/resources", right::administer,
        with(p, list_items<Resource, catalog::Resources>))
      .describe("Alibaba Cloud compatible groups and tags.")
      .query(search);
  r.add("POST", "/api/v1/resources", right::administer, with(p, add_item<Resource, Resource>))
      .describe("Adds or replaces a group.", {201})
      .body("id", kind<Resource>::form);
  r.add("GET", "/api/v1/resources/{id}", right::administer, with(p, show_item<Resource>))
      .describe("One group.");
  r.add("DELETE", "/api/v1/resources/{id}", right::administer, with(p, remove_item<Resource>))
      .describe("Removes a group.");

  r.add("GET", "/api/v1/catalog/sums", right::administer, with(p, show_sums))
      .describe<catalog::Sums>("Checksums of the catalog, for comparing nodes.")
      .query({param::text("known").about(
          "Between nodes: the caller's total checksum. A match gets 304.")});
  r.add("GET", "/api/v1/catalog/items", right::administer, with(p, show_page))
      .describe("All users and devices as they are stored.")
      .query({param::cursor(),
              param::text("within").about("Between nodes: a prefix of the stored keys.")});
  r.add("POST", "/api/v1/catalog/items", right::administer, with(p, import_page))
      .describe("Imports catalog items that are newer than the node's.")
      .body("", "send a page of GET /api/v1/catalog/items");
}

}  // namespace dunlin::api
