#include "broker/cli/catalog_commands.hpp"

#include <fstream>
#include <iostream>
#include <map>
#include <memory>
#include <string>

#include "base/wall_clock.hpp"
#include "broker/access/catalog/accounts.hpp"
#include "broker/access/catalog/item_stamps.hpp"
#include "broker/cli/password_file.hpp"
#include "broker/guard/ban_writer.hpp"
#include "proto/catalog.pb.h"

namespace dunlin::commands {
namespace {

constexpr const char* items_path = "/api/v1/catalog/items";

void print(const catalog::User& u) {
  std::cout << printable(u.name());
  if (u.topics_size() > 0 || !u.sign_mode().empty())
    std::cout << "  topics of its own";
  else
    std::cout << "  role " << printable(u.role().empty() ? "default" : u.role());
  if (!u.secret().empty()) std::cout << "  secret " << printable(u.secret());
  std::cout << '\n';
}
void print(const catalog::Device& d) {
  std::cout << printable(d.client_id()) << "  key " << printable(d.key());
  if (!d.secret().empty()) std::cout << "  secret " << printable(d.secret());
  std::cout << '\n';
}

const auto& items_of(const catalog::Users& page) { return page.users(); }
const auto& items_of(const catalog::Devices& page) { return page.devices(); }

template <class List>
int list(const node_command& c, const std::string& path, const char* if_empty) {
  std::string next;
  bool any = false;
  List all;  // --json prints one document
  do {
    const auto reply = ask(c, "GET", path + "?from=" + api::percent_encode(next));
    List page;
    if (!understood(reply, page)) return failed;
    if (c.json) all.MergeFrom(page);
    if (!c.json)
      for (const auto& one : items_of(page)) print(one);
    any |= !items_of(page).empty();
    next = page.next();
  } while (!next.empty());
  all.clear_next();
  if (c.json) std::cout << api::to_json(all);
  if (!any && !c.json) std::cerr << if_empty << '\n';  // scripts count the lines of the output
  return ok;
}

template <class T>
int add(const node_command& c, const std::string& path, const T& what) {
  const auto reply = ask(c, "POST", path, api::to_request_json(what));
  T told;
  if (!understood(reply, told, 201)) return failed;
  if (c.json)
    std::cout << reply->body;
  else
    print(told);
  return ok;
}

int remove(const node_command& c, const std::string& path, const std::string& id) {
  const auto reply = ask(c, "DELETE", path + "/" + api::percent_encode(id));
  if (!reply) return failed;
  if (reply->status != 200) return refused(*reply);
  return report_done(c, "removed");
}

// -- files ----------------------------------------------------------------------

int cannot(const char* what, const std::string& file) {
  std::cerr << "cannot " << what << ' ' << printable(file) << '\n';
  return failed;
}

// One page in each line. Only its owner may read the file: it has secrets.
int save(const node_command& c, const std::string& file) {
  std::string all, next;
  uint64_t count = 0;
  do {
    const auto reply =
        ask(c, "GET", std::string(items_path) + "?from=" + api::percent_encode(next));
    catalog::Page page;
    if (!understood(reply, page)) return failed;
    all += reply->body;
    count += static_cast<uint64_t>(page.items_size());
    next = page.next();
  } while (!next.empty());
  if (!guard::replace_file(file, all).ok()) return cannot("write", file);
  return report_done(c, std::to_string(count) + " items saved", count);
}

int load(const node_command& c, const std::string& file) {
  std::ifstream in(file);
  if (!in) return cannot("read", file);
  uint64_t count = 0, number = 0;
  for (std::string line; std::getline(in, line);) {
    ++number;
    if (line.find_first_not_of(" \t\r") == line.npos) continue;
    const auto reply = ask(c, "POST", items_path, line);
    if (reply && reply->status != 200) std::cerr << printable(file) << ':' << number << ": ";
    api::Done done;
    if (!understood(reply, done)) return failed;
    count += done.count();
  }
  return report_done(c, std::to_string(count) + " items loaded; newer items on the node were kept",
                     count);
}

int send(const node_command& c, catalog::Page& page) {
  const auto reply = ask(c, "POST", items_path, api::to_request_json(page));
  api::Done done;
  page.Clear();
  return understood(reply, done) ? ok : failed;
}

// Gives the users that exist already their former creation time and, unless they have a role, their
// former permissions. False: the node did not list them.
bool keep_permissions(const node_command& c, std::vector<catalog::User>& users) {
  std::multimap<std::string, catalog::User*> by_name;
  for (catalog::User& u : users) by_name.emplace(u.name(), &u);
  catalog::Users page;
  do {
    const auto reply = ask(c, "GET", "/api/v1/users?from=" + api::percent_encode(page.next()));
    page.Clear();
    if (!understood(reply, page)) return false;
    for (const catalog::User& before : page.users())
      for (auto [at, end] = by_name.equal_range(before.name()); at != end; ++at) {
        catalog::User& u = *at->second;
        u.set_created_ms(before.created_ms());
        if (!u.role().empty() || !before.sign_mode().empty()) continue;
        u.set_role(before.role());
        *u.mutable_topics() = before.topics();
        u.set_any_client_id(before.any_client_id());
      }
  } while (!page.next().empty());
  return true;
}

// Nothing is sent before all lines are good.
int import_file(const node_command& c, const std::string& file, const std::string& role) {
  std::ifstream in(file);
  if (!in) return cannot("read", file);
  const password_file read = read_password_file(in);
  if (in.bad()) return cannot("read", file);
  for (const size_t line : read.skipped_lines)
    std::cerr << "warning: " << printable(file) << ':' << line << ": skipped: it has no colon\n";
  std::vector<catalog::User> users;
  for (const auto& entry : read.entries) {
    catalog::User& u = users.emplace_back();
    u.set_name(entry.name);
    u.set_hash(entry.hash);
    u.set_role(role);
    const auto fault = utf8_valid(entry.name) ? fault_of(u) : "the name is not UTF-8";
    if (!fault.empty()) {
      std::cerr << printable(file) << ':' << entry.line << ": " << printable(u.name()) << ": "
                << fault << '\n';
      return wrong_configuration;
    }
  }
  if (users.empty() && !read.skipped_lines.empty()) {
    std::cerr << printable(file) << ": not a password file: no line is NAME:HASH\n";
    return wrong_configuration;
  }
  if (!keep_permissions(c, users)) return failed;
  constexpr int users_in_page = 500;
  catalog::stamps stamps;
  catalog::Page page;
  for (catalog::User& u : users) {
    const int64_t now_ms = wall_clock_ms();
    u.set_changed_ms(static_cast<double>(now_ms));
    if (u.created_ms() == 0) u.set_created_ms(u.changed_ms());
    catalog::Item item;
    item.set_key("user/" + u.name());
    item.set_stamp(stamps.next(now_ms));
    *item.mutable_user() = u;
    page.add_items(item.SerializeAsString());
    if (page.items_size() == users_in_page && send(c, page) != ok) return failed;
  }
  if (page.items_size() > 0 && send(c, page) != ok) return failed;
  return report_done(c,
                     std::to_string(users.size()) +
                         " users imported; existing users got the passwords of the file",
                     users.size());
}

// A user who is there already keeps its rights, unless `role` names others.
int add_user(const node_command& c, const std::string& path, const std::string& name,
             const std::string& role) {
  catalog::User u;
  if (role.empty()) {
    const auto before = ask(c, "GET", path + "/" + api::percent_encode(name));
    if (!before || (before->status != 404 && !understood(before, u))) return failed;
    u.clear_secret();
    u.clear_hash();
  } else {
    u.set_role(role);
  }
  u.set_name(name);
  return add(c, path, u);
}

void add_user_commands(command_line& c) {
  constexpr const char* path = "/api/v1/users";
  const auto text = std::make_shared<std::pair<std::string, std::string>>();  // name, role
  CLI::App& users = c.group("users", "list, add or remove users while the node runs");
  c.ask(users, "list", "list the users that are not in the configuration",
        [](const node_command& n) {
          return list<catalog::Users>(
              n, path, "there are no users in the catalog; those of access.users are not listed");
        });
  add_user_file_commands(c, users);
  CLI::App& add_one =
      c.ask(users, "add", "add a user, or change a user's secret; prints the secret",
            [text](const node_command& n) { return add_user(n, path, text->first, text->second); });
  add_one.add_option("name", text->first, "the user name")->required();
  add_one.add_option("--role", text->second,
                     "a role of access.roles (default: the user's current role, or \"default\")");
  c.ask(users, "remove", "remove a user, and disconnect its clients",
        [text](const node_command& n) { return remove(n, path, text->first); })
      .add_option("name", text->first, "the user name")
      ->required();
}

void add_device_commands(command_line& c) {
  constexpr const char* path = "/api/v1/devices";
  const auto id = std::make_shared<std::string>();
  CLI::App& devices =
      c.group("devices", "list, add or remove device credentials while the node runs");
  c.ask(devices, "list", "list the client IDs that have a credential, with their keys",
        [](const node_command& n) {
          return list<catalog::Devices>(n, path, "there are no device credentials");
        });
  c.ask(devices, "add",
        "create a device credential, or rotate its secret; prints the key and the secret",
        [id](const node_command& n) {
          catalog::Device d;
          d.set_client_id(*id);
          return add(n, path, d);
        })
      .add_option("client", *id, "the client ID")
      ->required();
  c.ask(devices, "remove", "remove a credential, and disconnect the device",
        [id](const node_command& n) { return remove(n, path, *id); })
      .add_option("client", *id, "the client ID")
      ->required();
}

}  // namespace

void add_catalog_commands(command_line& c) {
  add_user_commands(c);
  add_device_commands(c);
  add_certificate_commands(c);
  const auto file = std::make_shared<std::string>(), role = std::make_shared<std::string>(),
             format = std::make_shared<std::string>();  // as long as the commands
  CLI::App& all =
      c.group("catalog", "save and load all users, devices and rules created through the API");
  c.ask(all, "save", "write the catalog to a file, including secrets",
        [file](const node_command& n) { return save(n, *file); })
      .add_option("file", *file, "the file")
      ->required();
  c.ask(all, "load", "load a saved catalog; newer items on the node are kept",
        [file](const node_command& n) { return load(n, *file); })
      .add_option("file", *file, "the file")
      ->required();
  CLI::App& import_users =
      c.ask(all, "import", "import the users of another broker's password file",
            [file, role, format](const node_command& n) { return import_file(n, *file, *role); });
  import_users.add_option("format", *format, "the file format: mosquitto")
      ->required()
      ->check(CLI::IsMember({"mosquitto"}));
  import_users.add_option("file", *file, "the password file")->required();
  import_users.add_option(
      "--role", *role, "a role of access.roles (default: the user's current role, or \"default\")");
}

}  // namespace dunlin::commands
