// Users or device credentials as CSV or JSON Lines, for `dunlin users import` and `export`, `dunlin
// devices import` and dunlin-load. Pure.
//
//   const user_file f = read_user_file(text, {.roles = {"default"}});
//   if (f.errors.empty()) send(f.users);
#pragma once

#include <deque>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

#include "proto/catalog.pb.h"

namespace dunlin::commands {

struct user_file_options {
  std::set<std::string> roles = {};  // that exist
  std::string role = {};             // for users without a role and topics
  std::string superuser_role = {};   // for those whose is_superuser is true
  std::string hash_scheme = {};      // of bare hashes, as for access::salted_hash(); or "plain"
  std::vector<std::string> ignored_columns = {};
  bool without_password = false;  // a user may have neither a password nor a hash
  bool of_devices = false;        // the columns are client_id, key, secret and role
  bool ignores_unknown_columns = false;
};

struct user_file {
  static constexpr size_t bytes_max = 256 << 20;
  static constexpr size_t users_max = 1'000'000;  // over: an error, and the rest is not read
  static constexpr size_t errors_max = 20;        // also of warnings; over: only counted
  // Each is a binary catalog::Users with one user, so that they can be concatenated. A parsed ACL
  // would take ten times the memory of its text. With `of_devices`, each is a catalog::Devices.
  std::deque<std::string> users = {};
  bool has_any_client_id = false;  // the file has this column or field
  size_t users_with_grants = 0;    // the first so many have that column or field
  bool needs_dry_run = false;      // a line is valid only if its user or device exists already
  std::vector<std::string> errors = {};  // "LINE: WHAT"; never with a password or hash
  size_t error_count = 0;
  std::vector<std::string> warnings = {};  // in the same form: what is skipped or has no effect
  size_t warning_count = 0;
  std::unordered_map<std::string, size_t> lines = {};  // by user name or client ID
  // Users whose is_superuser is false, and who get no role or topics that would replace a role.
  std::set<std::string> not_superusers = {};
};

// A text that begins with a brace is JSON Lines, any other is CSV.
user_file read_user_file(std::string bytes, const user_file_options& o);

// The column `grants` is last, and only there if some user has grants.
std::string user_csv_header(bool with_grants);
std::string to_csv_line(const catalog::User& u, bool with_grants);
std::string to_json_line(catalog::User u, bool with_grants = false);

}  // namespace dunlin::commands
