#include "broker/cli/catalog_commands.hpp"

#include <fstream>
#include <iostream>
#include <memory>
#include <string>

#include "base/control_characters.hpp"
#include "broker/access/catalog/accounts.hpp"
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
  if (u.grants_size() > 0) std::cout << "  grants " << u.grants_size();
  if (!u.secret().empty()) std::cout << "  secret " << printable(u.secret());
  std::cout << '\n';
}
void print(const catalog::Device& d) {
  std::cout << printable(d.client_id()) << "  key " << printable(d.key());
  if (!d.secret().empty()) std::cout << "  secret " << printable(d.secret());
  if (!d.role().empty()) std::cout << "  role " << printable(d.role());
  if (d.has_previous_until_ms())
    std::cout << "  previous secret until " << utc(d.previous_until_ms());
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

// Nothing is sent before all lines are good.
int import_file(const node_command& c, const std::string& file, const std::string& role) {
  std::ifstream in(file);
  if (!in) return cannot("read", file);
  const password_file read = read_password_file(in);
  if (in.bad()) return cannot("read", file);
  for (const size_t line : read.skipped_lines)
    std::cerr << "warning: " << printable(file) << ':' << line << ": skipped: it has no colon\n";
  user_file users;
  users.needs_dry_run = role.empty();
  for (const auto& entry : read.entries) users.lines[entry.name] = entry.line;
  for (const auto& entry : read.entries) {
    catalog::Users one;
    catalog::User& u = *one.add_users();
    u.set_name(entry.name);
    u.set_hash(entry.hash);
    u.set_role(role);
    const auto fault = !utf8_valid(entry.name)             ? "the name is not UTF-8"
                       : has_control_character(entry.name) ? "the name contains a control character"
                                                           : fault_of(u);
    if (!fault.empty()) {
      std::cerr << printable(file) << ':' << entry.line << ": " << printable(u.name()) << ": "
                << fault << '\n';
      return wrong_configuration;
    }
    if (const size_t last = users.lines[entry.name]; last != entry.line)
      std::cerr << "warning: " << printable(file) << ':' << entry.line << ": skipped: line " << last
                << " has the same user\n";
    else
      users.users.push_back(one.SerializeAsString());
  }
  if (users.users.empty() && !read.skipped_lines.empty()) {
    std::cerr << printable(file) << ": not a password file: no line is NAME:HASH\n";
    return wrong_configuration;
  }
  if (!import_users(c, file, users, false)) return failed;
  return report_done(c,
                     std::to_string(users.users.size()) +
                         " users imported; existing users got the passwords of the file",
                     users.users.size());
}

struct user_arguments {
  std::string name, role;
  bool password_from_stdin = false, purges = false;
};

void warn_if_configured_user(const node_command& c, const std::string& name) {
  const auto reply =
      ask(c, "GET", "/api/v1/access?action=connect&userName=" + api::percent_encode(name));
  api::AccessDecision d;
  if (reply && reply->status == 200 && understood(reply, d) && d.source() == "configuration")
    std::cerr << "warning: this has no effect while access.users has a user \"" << printable(name)
              << "\". Hint: change or remove it in the configuration, and reload\n";
}

// A user who is there already keeps its grants, and its other rights unless `role` names others.
int add_user(const node_command& c, const std::string& path, const user_arguments& a) {
  std::string password;
  if (a.password_from_stdin) {
    std::getline(std::cin, password);
    if (password.starts_with("\xEF\xBB\xBF")) password.erase(0, 3);  // a byte order mark
    if (password.ends_with('\r')) password.pop_back();
    if (password.empty() || !utf8_valid(password)) {
      std::cerr << "the first line of standard input must be the password, in UTF-8\n";
      return wrong_configuration;
    }
  }
  catalog::User u;
  const auto before = ask(c, "GET", path + "/" + api::percent_encode(a.name));
  if (!before || (before->status != 404 && !understood(before, u))) return failed;
  u.clear_hash();
  u.clear_grants();
  if (!a.role.empty()) {
    u.Clear();
    u.set_role(a.role);
  }
  u.set_name(a.name);
  u.set_secret(password);
  catalog::User told;
  if (!understood(ask(c, "POST", path + "?keepGrants=true", api::to_request_json(u)), told, 201))
    return failed;
  warn_if_configured_user(c, a.name);
  if (before->status != 404 && !a.role.empty() && !a.password_from_stdin)
    std::cerr << "note: the user existed, and its password was replaced too. Hint: `dunlin users "
                 "role NAME ROLE` changes only the role\n";
  if (told.purged_former_user())
    std::cerr << "note: a removed user had this name and another password, so its sessions, queued "
                 "messages and open commands were deleted\n";
  if (a.password_from_stdin) told.clear_secret();
  if (c.json)
    std::cout << api::to_json(told);
  else
    print(told);
  return ok;
}

int change_user_role(const node_command& c, const std::string& path, const user_arguments& a) {
  if (a.role.empty()) {
    std::cerr << "the role is empty. Hint: the default role is \"default\"\n";
    return failed;
  }
  warn_if_configured_user(c, a.name);
  const std::string user = path + "/" + api::percent_encode(a.name);
  auto reply = ask(c, "GET", user);
  catalog::User told;
  if (!understood(reply, told)) return failed;
  if (told.role() != a.role || !told.topics().empty()) {  // a change disconnects its clients
    api::NewRole wanted;
    wanted.set_role(a.role);
    reply = ask(c, "PUT", user + "/role", api::to_request_json(wanted));
    told.Clear();
    if (!understood(reply, told)) return failed;
  }
  if (c.json)
    std::cout << reply->body;
  else
    print(told);
  return ok;
}

int remove_user(const node_command& c, const std::string& path, const std::string& name) {
  const int status = remove(c, path, name);
  if (status == ok)
    std::cerr
        << "note: the user's sessions, queued messages and open commands remain, until another "
           "user gets that name with another password or a token; only clients that are connected "
           "lose their subscriptions and messages now. Hint: to delete all, repeat this with "
           "--purge\n";
  return status;
}

int purge_user(const node_command& c, const std::string& path, const std::string& name) {
  const std::string target = path + "/" + api::percent_encode(name) + "/purge?from=";
  api::UserPurged all, page;
  do {
    const auto reply = ask(c, "POST", target + api::percent_encode(page.next()));
    page.Clear();
    if (!understood(reply, page)) return failed;
    all.set_removed(all.removed() || page.removed());
    all.set_sessions(all.sessions() + page.sessions());
    all.set_commands(all.commands() + page.commands());
  } while (!page.next().empty());
  if (c.json)
    std::cout << api::to_json(all);
  else
    std::cout << (all.removed() ? "removed" : "not in the catalog")
              << "; sessions ended: " << all.sessions()
              << ", commands cancelled: " << all.commands() << '\n';
  return ok;
}

void add_user_commands(command_line& c) {
  constexpr const char* path = "/api/v1/users";
  const auto a = std::make_shared<user_arguments>();
  CLI::App& users = c.group("users", "list, add or remove users while the node runs");
  c.ask(users, "list", "list the users that are not in the configuration",
        [](const node_command& n) {
          return list<catalog::Users>(
              n, path, "there are no users in the catalog; those of access.users are not listed");
        });
  add_user_file_commands(c, users);
  CLI::App& add_one =
      c.ask(users, "add", "add a user, or change a user's secret; prints a generated secret",
            [a](const node_command& n) { return add_user(n, path, *a); });
  add_one.add_option("name", a->name, "the user name")->required();
  add_one.add_option("--role", a->role,
                     "a role of access.roles (default: the user's current role, or \"default\")");
  add_one.add_flag("--password-stdin", a->password_from_stdin,
                   "read the password from the first line of standard input");
  CLI::App& role = c.ask(users, "role", "change a user's role, and keep its password",
                         [a](const node_command& n) { return change_user_role(n, path, *a); });
  role.add_option("name", a->name, "the user name")->required();
  role.add_option("role", a->role, "a role of access.roles")->required();
  CLI::App& remove_one = c.ask(
      users, "remove", "remove a user, and disconnect its clients", [a](const node_command& n) {
        return a->purges ? purge_user(n, path, a->name) : remove_user(n, path, a->name);
      });
  remove_one.add_option("name", a->name, "the user name")->required();
  remove_one.add_flag("--purge", a->purges,
                      "also end its sessions and cancel its open commands; works for users "
                      "outside the catalog, and can be repeated");
  add_grant_commands(c, users);
}

struct credential_arguments {
  std::string id;
  std::optional<std::string> role;
  uint32_t grace_s = 0;

  catalog::Device to_device() const {
    catalog::Device d;
    d.set_client_id(id);
    if (role) d.set_role(*role);
    if (grace_s > 0) d.set_grace_s(grace_s);
    return d;
  }
};

int set_device_role(const node_command& c, const credential_arguments& a) {
  catalog::Devices one;
  *one.add_devices() = a.to_device();
  catalog::ImportResult result;
  if (!understood(ask(c, "POST", "/api/v1/import/devices", api::to_request_json(one)), result))
    return failed;
  return report_done(c, "role set");
}

void add_device_commands(command_line& c) {
  constexpr const char* path = "/api/v1/devices";
  const auto a = std::make_shared<credential_arguments>();
  const auto set_role = [a](const std::string& role) { a->role = role; };
  CLI::App& devices =
      c.group("devices", "list, add or remove device credentials while the node runs");
  c.ask(devices, "list", "list the client IDs that have a credential, with their keys",
        [](const node_command& n) {
          return list<catalog::Devices>(n, path, "there are no device credentials");
        });
  add_device_import(c, devices);
  CLI::App& add_one =
      c.ask(devices, "add",
            "create a device credential, or rotate its secret; prints the key and the secret",
            [a](const node_command& n) { return add(n, path, a->to_device()); });
  add_one.add_option("client", a->id, "the client ID")->required();
  add_one.add_option_function<std::string>("--role", set_role, "its role (default: unchanged)");
  add_seconds(add_one, "--grace", a->grace_s, "how long the replaced secret may stay valid");
  CLI::App& role = c.ask(devices, "role", "change only a credential's role",
                         [a](const node_command& n) { return set_device_role(n, *a); });
  role.add_option("client", a->id, "the client ID")->required();
  role.add_option_function<std::string>("role", set_role, "\"\" for product.device_role")
      ->required();
  c.ask(devices, "remove", "remove a credential, and disconnect the device",
        [a](const node_command& n) { return remove(n, path, a->id); })
      .add_option("client", a->id, "the client ID")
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
