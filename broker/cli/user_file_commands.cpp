// dunlin users import, export; dunlin devices import.
#include <algorithm>
#include <chrono>
#include <fstream>
#include <functional>
#include <iostream>
#include <map>
#include <memory>
#include <optional>

#include "base/read_at_most.hpp"
#include "broker/cli/catalog_commands.hpp"
#include "broker/cli/user_file.hpp"
#include "broker/guard/ban_writer.hpp"

namespace dunlin::commands {
namespace {

struct user_file_arguments {
  std::string file, format;
  user_file_options options;
  bool dry_run = false, without_secrets = false;
  uint32_t grace_s = 0;
};

// Takes some of user_file::users, concatenated.
using batch_sender =
    std::function<std::optional<api::http_reply>(const std::string& packed, bool with_grants)>;

// Sends the users in batches, each of which the node takes whole or not at all.
// Nothing: it has printed an error.
std::optional<catalog::ImportResult> send_batches(const user_file& f, const char* noun,
                                                  bool dry_run, const batch_sender& send) {
  const std::deque<std::string>& users = f.users;
  constexpr size_t batch_bytes = 512 << 10, batch_users = 4'000;
  using clock = std::chrono::steady_clock;
  catalog::ImportResult total;
  auto told = clock::now();
  for (size_t sent = 0; sent < users.size();) {
    const bool with_grants = sent < f.users_with_grants;
    const size_t limit = with_grants ? f.users_with_grants : users.size();
    std::string packed;
    size_t end = sent;
    while (end < limit && packed.size() < batch_bytes && end - sent < batch_users)
      packed.append(users[end++]);
    catalog::ImportResult result;
    if (!understood(send(packed, with_grants), result)) {
      if (!dry_run)
        std::cerr << "stopped after " << sent << " of " << users.size() << ' ' << noun
                  << ". Hint: run the command again; it leaves imported " << noun
                  << " as they are\n";
      return {};
    }
    total.set_added(total.added() + result.added());
    total.set_changed(total.changed() + result.changed());
    total.set_unchanged(total.unchanged() + result.unchanged());
    total.mutable_shadowed()->MergeFrom(result.shadowed());
    sent = end;
    if (clock::now() - told < std::chrono::seconds(1)) continue;
    told = clock::now();
    std::cerr << sent << " of " << users.size() << ' ' << noun << '\n';
  }
  return total;
}

std::optional<catalog::ImportResult> send_user_batches(const node_command& c, const user_file& f,
                                                       bool dry_run) {
  return send_batches(f, "users", dry_run, [&](const std::string& packed, bool with_grants) {
    catalog::UserBatch batch;
    batch.set_packed(packed);
    batch.set_replace_grants(with_grants);
    batch.set_keep_any_client_id(!f.has_any_client_id);
    batch.set_dry_run(dry_run);
    return ask(c, "POST", "/api/v1/import/users", api::to_request_json(batch));
  });
}

std::optional<catalog::ImportResult> send_device_batches(const node_command& c,
                                                         const user_file_arguments& a,
                                                         const user_file& f, bool dry_run) {
  // Only the node knows which devices exist, and which are still in a grace period.
  if (!dry_run && (f.needs_dry_run || a.grace_s > 0) && !send_device_batches(c, a, f, true))
    return {};
  return send_batches(f, "devices", dry_run, [&](const std::string& packed, bool) {
    catalog::Devices batch;
    batch.ParseFromString(packed);
    if (a.grace_s > 0)
      for (catalog::Device& d : *batch.mutable_devices()) d.set_grace_s(a.grace_s);
    return ask(c, "POST", std::string("/api/v1/import/devices") + (dry_run ? "?dryRun=true" : ""),
               api::to_request_json(batch));
  });
}

// The catalog does not record who was a superuser, so without --superuser-role any role may be
// theirs. With it, an earlier import may still have given them another role that allows everything.
bool may_be_superuser_role(const api::AccessRole& role, const std::string& superuser_role) {
  const auto allows_all = [](const auto& p) { return p.filter() == "#" && p.allow() != "none"; };
  return role.name() != "default" && (superuser_role.empty() || role.name() == superuser_role ||
                                      std::ranges::any_of(role.topics(), allows_all));
}

// An import keeps the role that it does not replace, so is_superuser=false demotes nobody.
void warn_of_kept_superusers(const node_command& c, const user_file_arguments& a,
                             const user_file& f, const api::AccessRoles& roles) {
  std::map<std::string, std::vector<std::string>> names_by_role;
  for (std::string from;;) {
    catalog::Users page;
    if (!understood(ask(c, "GET", "/api/v1/users?from=" + api::percent_encode(from)), page))
      std::cerr << "warning: cannot check whether former superusers keep their role\n";
    for (const catalog::User& u : page.users())
      if (f.not_superusers.contains(u.name())) names_by_role[u.role()].push_back(u.name());
    from = page.next();
    if (from.empty()) break;
  }

  // The limit is for each role, so that a fleet of devices does not hide one administrator.
  for (const auto& role : roles.roles()) {
    if (!may_be_superuser_role(role, a.options.superuser_role)) continue;
    const auto& names = names_by_role[role.name()];
    const size_t shown = std::min(names.size(), user_file::errors_max);
    for (size_t i = 0; i < shown; ++i)
      std::cerr << "warning: " << printable(a.file) << ':' << f.lines.at(names[i]) << ": \""
                << printable(names[i]) << "\" keeps the role \"" << printable(role.name())
                << "\" although is_superuser is false. Hint: to replace the role, add a column "
                   "role, or use --role\n";
    if (names.size() > shown)
      std::cerr << "warning: " << names.size() - shown << " more users keep this role\n";
  }
}

int send_user_file(const node_command& c, const user_file_arguments& a, const user_file& f,
                   const api::AccessRoles& roles) {
  const auto total = a.options.of_devices ? send_device_batches(c, a, f, a.dry_run)
                                          : import_users(c, a.file, f, a.dry_run);
  if (!total) return failed;
  if (!f.not_superusers.empty() && total->changed() + total->unchanged() > 0)
    warn_of_kept_superusers(c, a, f, roles);
  if (c.json)
    std::cout << api::to_json(*total);
  else
    std::cout << (a.dry_run ? "dry run: " : "") << number(total->added()) << " added, "
              << number(total->changed()) << " changed, " << number(total->unchanged())
              << " unchanged\n";
  return ok;
}

int import_user_file(const node_command& c, user_file_arguments& a) {
  std::ifstream in(a.file, std::ios::binary);
  auto text = read_at_most(in, user_file::bytes_max);
  if (!text) {
    std::cerr << printable(a.file) << ": is larger than " << (user_file::bytes_max >> 20)
              << " MiB. Hint: split it, and import each part\n";
    return wrong_configuration;
  }
  if (in.bad() || text->empty()) {
    std::cerr << printable(a.file) << ": cannot be read, or is empty\n";
    return wrong_configuration;
  }
  api::AccessRoles roles;
  if (!understood(ask(c, "GET", "/api/v1/roles"), roles)) return failed;
  for (const auto& r : roles.roles()) a.options.roles.insert(r.name());
  const user_file f = read_user_file(std::move(*text), a.options);
  for (const std::string& error : f.errors) std::cerr << printable(a.file) << ':' << error << '\n';
  for (const std::string& warning : f.warnings)
    std::cerr << "warning: " << printable(a.file) << ':' << warning << '\n';
  if (f.warning_count > f.warnings.size())
    std::cerr << "warning: " << f.warning_count - f.warnings.size() << " more warnings\n";
  if (f.error_count == 0) return send_user_file(c, a, f, roles);
  std::cerr << f.error_count << (f.error_count == 1 ? " error" : " errors")
            << "; nothing was imported\n";
  return wrong_configuration;
}

// Begins again, with the column `grants`, when it finds the first user that has some.
int export_user_file(const node_command& c, const user_file_arguments& a,
                     bool with_grants = false) {
  const bool as_csv = a.format.empty() ? !a.file.ends_with(".jsonl") : a.format == "csv";
  std::string text, next;
  api::Done done;
  do {
    catalog::Users page;
    if (!understood(ask(c, "GET", "/api/v1/export/users?from=" + api::percent_encode(next)), page))
      return failed;
    for (catalog::User& u : *page.mutable_users()) {
      if (!with_grants && u.grants_size() > 0) return export_user_file(c, a, true);
      if (a.without_secrets) {
        u.clear_secret();
        u.clear_hash();
      }
      text += as_csv ? to_csv_line(u, with_grants) : to_json_line(u, with_grants);
    }
    done.set_count(done.count() + page.users_size());
    next = page.next();
  } while (!next.empty());
  // With the byte order mark, spreadsheets read the file as UTF-8.
  if (as_csv) text.insert(0, "\xEF\xBB\xBF" + user_csv_header(with_grants));
  if (const auto s = guard::replace_file(a.file, text); !s.ok()) {
    std::cerr << printable(a.file) << ": " << s.message() << '\n';
    return failed;
  }
  std::cout << (c.json ? api::to_json(done) : number(done.count()) + " users exported\n");
  return ok;
}

}  // namespace

std::optional<catalog::ImportResult> import_users(const node_command& c, const std::string& path,
                                                  const user_file& f, bool dry_run) {
  // Only the node knows which users are new, and a file with an error must change nothing.
  if (f.needs_dry_run && !dry_run && !send_user_batches(c, f, true)) return {};
  auto total = send_user_batches(c, f, dry_run);
  if (!total) return {};
  for (const catalog::User& u : total->shadowed().users())
    if (const auto line = f.lines.find(u.name()); line != f.lines.end())
      std::cerr << "warning: " << printable(path) << ':' << line->second << ": \""
                << printable(u.name())
                << "\" has no effect while access.users has a user of this name\n";
  total->clear_shadowed();
  return total;
}

void add_device_import(command_line& c, CLI::App& devices) {
  const auto a = std::make_shared<user_file_arguments>();
  a->options.of_devices = true;
  CLI::App& in =
      c.ask(devices, "import", "add or update the credentials of a CSV or JSON Lines file",
            [a](const node_command& n) { return import_user_file(n, *a); });
  in.add_option("file", a->file, "its columns are client_id, key, secret and role")->required();
  in.add_flag("--dry-run", a->dry_run, "change nothing");
  in.add_option("--role", a->options.role, "for lines without one");
  add_seconds(in, "--grace", a->grace_s, "how long replaced secrets may stay valid");
  in.add_option("--ignore-column", a->options.ignored_columns, "a column to skip")
      ->allow_extra_args(false);
}

void add_user_file_commands(command_line& c, CLI::App& users) {
  const auto a = std::make_shared<user_file_arguments>();
  CLI::App& in = c.ask(
      users, "import",
      "add or update the users of a CSV or JSON Lines file; a file with an error changes nothing",
      [a](const node_command& n) { return import_user_file(n, *a); });
  in.add_option("file", a->file,
                "a file with the columns name, and password or hash; optionally role or topics")
      ->required();
  in.add_flag("--dry-run", a->dry_run, "check the file and count the changes, but make none");
  in.add_option("--role", a->options.role,
                "the role of users whose line names none (default: an existing user keeps its "
                "permissions, and a new one gets \"default\")");
  in.add_option("--superuser-role", a->options.superuser_role,
                "the role of users whose is_superuser is true");
  in.add_option("--hash-scheme", a->options.hash_scheme,
                "the scheme of hashes from EMQX: plain, DIGEST-prefix, DIGEST-suffix (the position "
                "of the salt) or DIGEST-pbkdf2-ITERATIONS; DIGEST is md5, sha1, sha256 or sha512");
  in.add_option("--ignore-column", a->options.ignored_columns, "a column to skip; may be repeated")
      ->allow_extra_args(false);
  in.add_flag("--without-password", a->options.without_password,
              "allow users without a password, who log in by certificate");
  CLI::App& out = c.ask(users, "export", "write the users into a file that only its owner can read",
                        [a](const node_command& n) { return export_user_file(n, *a); });
  out.add_option("file", a->file, "the file")->required();
  out.add_option("--format", a->format,
                 "the format: csv or jsonl (default: jsonl for *.jsonl, else csv)")
      ->check(CLI::IsMember({"csv", "jsonl"}));
  out.add_flag("--without-secrets", a->without_secrets, "leave out passwords and hashes");
}

}  // namespace dunlin::commands
