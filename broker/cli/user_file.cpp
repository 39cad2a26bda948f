#include "broker/cli/user_file.hpp"

#include <absl/strings/ascii.h>
#include <google/protobuf/struct.pb.h>

#include <algorithm>
#include <array>
#include <unordered_map>
#include <utility>

#include "base/control_characters.hpp"
#include "base/utf8.hpp"
#include "broker/access/catalog/accounts.hpp"
#include "broker/access/password_hash.hpp"
#include "broker/api/http/proto_json.hpp"
#include "broker/cli/csv.hpp"
#include "broker/cli/text.hpp"

namespace dunlin::commands {
namespace {

struct user_column {
  enum id : uint8_t {
    name,
    password,
    hash,
    salt,
    key,
    role,
    topics,
    grants,
    any_id,
    superuser,
    escaped,
    ignored,
    unnamed,
    unknown
  };
};
using user_cells = std::array<std::string, user_column::ignored>;

std::string without_blanks(const std::string& text) { return std::string(unpadded(text)); }

// A serial number with a fraction or thousands separators: "860123456789012.0", "860,123,456,789".
bool is_formatted_number(const std::string& text) {
  constexpr size_t digits_min = 7;
  const size_t digits = text.find_first_not_of("0123456789");
  if (digits == text.npos || digits == 0) return false;
  if (digits >= digits_min) return text.substr(digits) == ".0" || text.substr(digits) == ".00";
  // An IPv4 address has three dots.
  return digits <= 3 && text.find_first_not_of("0123456789,. ") == text.npos &&
         std::ranges::count(text, text[digits]) >= (text[digits] == '.' ? 4 : 2) &&
         (text.size() - digits) == 4 * static_cast<size_t>(std::ranges::count(text, text[digits]));
}

std::optional<bool> truth_in_cell(const std::string& text) {
  const std::string word = absl::AsciiStrToLower(text);
  if (word == "true" || word == "yes" || word == "1") return true;
  if (word.empty() || word == "false" || word == "no" || word == "0") return false;
  return {};
}

class user_file_reader {
 public:
  explicit user_file_reader(const user_file_options& o) : o_(o) {}

  void read_csv(std::string_view text) {
    const auto header = find_csv_header(
        text, [this](const std::string& h) { return column_of(h) == user_column::name; });
    if (!header && text.find("\n{\"") != text.npos)
      return report(1, "not a JSON object. Hint: remove the lines before the first user");
    if (!header && o_.of_devices)
      return report(1,
                    "no header with a column \"client_id\". Hint: begin with the line "
                    "client_id,key,secret");
    if (!header)
      return report(
          1, "no header with a column \"name\". Hint: begin with the line name,password,role");

    const size_t header_line = header->record.line;
    csv_reader reader(text, header->delimiter);
    for (auto r = reader.next(); r && r->line < header_line; r = reader.next())
      if (!r->first_text().empty() && !r->first_text().starts_with("sep="))
        warn(r->line, "skipped: it is above the header on line " + std::to_string(header_line) +
                          ". Hint: if it is a user, move the header to the top");

    std::vector<user_column::id> columns;
    for (const csv_cell& c : header->record.cells) columns.push_back(column_of(c.text));
    line_has_grants_ = std::ranges::count(columns, user_column::grants) > 0;
    line_has_superuser_ = std::ranges::count(columns, user_column::superuser) > 0;
    header_is_spaced_ = header->record.has_spaced_delimiters();
    if (!check_header(header->record, columns)) return;
    file.has_any_client_id = std::ranges::count(columns, user_column::any_id) > 0;
    for (auto record = reader.next(); record && !is_full_; record = reader.next())
      report(record->line, take_record(*record, columns));
  }

  void read_json_lines(std::string_view text) {
    for (size_t number = 1; !text.empty() && !is_full_; ++number) {
      const size_t end = std::min(text.find_first_of("\r\n"), text.size());
      const std::string line = without_blanks(std::string(text.substr(0, end)));
      text.remove_prefix(end);
      if (!text.empty()) text.remove_prefix(text.starts_with("\r\n") ? 2 : 1);
      if (!line.empty()) report(number, take_object(line, number));
    }
  }

  void report(size_t line, const std::string& error) {
    if (!error.empty() && ++file.error_count <= user_file::errors_max)
      file.errors.push_back(std::to_string(line) + ": " + error);
  }

  void warn(size_t line, const std::string& warning) {
    if (++file.warning_count <= user_file::errors_max)
      file.warnings.push_back(std::to_string(line) + ": " + warning);
  }

  user_file file;

 private:
  user_column::id column_of(const std::string& title) const {
    using c = user_column;
    static const std::unordered_map<std::string, c::id> known = {
        {"name", c::name},          {"user", c::name},
        {"username", c::name},      {"userid", c::name},
        {"password", c::password},  {"secret", c::password},
        {"hash", c::hash},          {"passwordhash", c::hash},
        {"salt", c::salt},          {"role", c::role},
        {"topics", c::topics},      {"grants", c::grants},
        {"anyclientid", c::any_id}, {"issuperuser", c::superuser},
        {"escaped", c::escaped},    {"", c::unnamed}};
    // Also the names of Alibaba Cloud's GetDeviceCredential.
    static const std::unordered_map<std::string, c::id> of_devices = {
        {"clientid", c::name},
        {"key", c::key},
        {"deviceaccesskeyid", c::key},
        {"secret", c::password},
        {"deviceaccesskeysecret", c::password},
        {"role", c::role},
        {"escaped", c::escaped},
        {"", c::unnamed}};
    const std::string key = folded_heading(title);
    for (const std::string& skipped : o_.ignored_columns)
      if (folded_heading(skipped) == key) return c::ignored;
    const auto& columns = o_.of_devices ? of_devices : known;
    if (const auto it = columns.find(key); it != columns.end()) return it->second;
    return o_.ignores_unknown_columns ? c::ignored : c::unknown;
  }

  std::string unknown_column(const std::string& title) const {
    return "unknown column \"" + printable(title) + "\". Hint: the columns are " +
           (o_.of_devices ? "client_id, key, secret and role"
                          : "name, password, hash, role, topics, grants and any_client_id") +
           "; --ignore-column skips another one";
  }

  bool check_header(const csv_record& header, const std::vector<user_column::id>& columns) {
    for (size_t i = 0; i < columns.size(); ++i)
      if (columns[i] == user_column::unknown)
        report(header.line, unknown_column(header.cells[i].text));
      else if (columns[i] < user_column::ignored && std::ranges::count(columns, columns[i]) > 1)
        report(header.line,
               "another column means the same as \"" + printable(header.cells[i].text) + '"');
    return file.error_count == 0;
  }

  std::string take_record(const csv_record& record, const std::vector<user_column::id>& columns) {
    if (!record.error.empty()) return record.error;
    user_cells cells;
    bool is_empty = true, has_blanks = false, is_total = false;
    // One space belongs to the delimiter only if the header and this whole row agree on that.
    const bool is_spaced = header_is_spaced_ && record.has_spaced_delimiters();
    for (size_t i = 0; i < record.cells.size(); ++i) {
      const csv_cell& cell = record.cells[i];
      const auto column = i < columns.size() ? columns[i] : user_column::unnamed;
      const bool is_exact = column == user_column::name || column == user_column::password ||
                            column == user_column::key;
      std::string text = cell.quoted && is_exact ? cell.text : without_blanks(cell.text);
      if (text.empty() || column == user_column::ignored) continue;
      if (column == user_column::unnamed)
        return "cell " + std::to_string(i + 1) +
               " has no column title. Hint: put a value that contains the delimiter in quotation "
               "marks";
      if (is_exact && is_rounded_number(text))
        return "cell " + std::to_string(i + 1) +
               " is a number that a spreadsheet has rounded. Hint: format the column as text";
      if (column == user_column::name && is_formatted_number(text))
        return "cell " + std::to_string(i + 1) +
               " is a number that a spreadsheet has formatted. Hint: format the column as text";
      if (is_exact && is_spreadsheet_error(text))
        return "cell " + std::to_string(i + 1) + " is a spreadsheet error. Hint: fix its formula";
      if (is_exact && text.starts_with("=\"") && text.ends_with('"'))
        return "cell " + std::to_string(i + 1) + " is a formula. Hint: save the values instead";
      if (!cell.quoted && column == user_column::password && is_placeholder(text))
        return "the password is a placeholder for a missing value. Hint: give the user a password; "
               "put it in quotation marks if it is one";
      is_total |= !cell.quoted && column == user_column::name && is_total_label(text);
      if (column == user_column::password && !cell.quoted)
        has_blanks = text != cell.text.substr(is_spaced && cell.spaced ? 1 : 0);
      cells[column] = std::move(text);
      is_empty = false;
    }
    if (is_empty) return {};
    if (has_blanks)
      return "the password begins or ends with a space. Hint: remove it, or put the password in "
             "quotation marks";
    if (column_of(cells[user_column::name]) == user_column::name &&
        (column_of(cells[user_column::password]) == user_column::password ||
         column_of(cells[user_column::hash]) == user_column::hash)) {
      warn(record.line, "skipped: it looks like a header. Hint: import such a user as JSON Lines");
      return {};
    }
    if (const std::string& sum = cells[user_column::password];
        is_total && !sum.empty() && sum.find_first_not_of("0123456789.,") == sum.npos) {
      warn(record.line,
           "skipped: it looks like a total. Hint: put the name in quotation marks if it is a user");
      return {};
    }
    if (truth_in_cell(cells[user_column::escaped]) == true)
      for (std::string& text : cells) text = unescape_formulas(text);
    return take(cells, record.line);
  }

  std::string take_object(const std::string& line, size_t number) {
    google::protobuf::Struct object;
    if (api::from_json(line, object)) return "not a JSON object. Hint: each line has one user";
    user_cells cells;
    std::array<std::string, user_column::ignored> keys;
    line_has_grants_ = line_has_superuser_ = false;
    for (const auto& [key, value] : object.fields()) {
      const auto column = column_of(key);
      if (column > user_column::ignored) return unknown_column(key);
      if (column == user_column::ignored) continue;
      if (const std::string other = std::exchange(keys[column], key); !other.empty())
        return '"' + printable(std::min(key, other)) + "\" and \"" +
               printable(std::max(key, other)) +
               "\" mean the same. Hint: --ignore-column skips one of them";
      if (value.has_null_value()) continue;
      line_has_grants_ |= column == user_column::grants;
      line_has_superuser_ |= column == user_column::superuser;
      file.has_any_client_id |= column == user_column::any_id;
      if (value.has_number_value()) return '"' + printable(key) + "\" must not be a number";
      if (column <= user_column::role && !value.has_string_value())
        return '"' + printable(key) + "\" must be a string";
      cells[column] =
          value.has_string_value() ? value.string_value() : without_blanks(api::to_json(value));
    }
    return take(cells, number);
  }

  std::string set_credential(const user_cells& cells, catalog::User& u) const {
    const std::string& hash = cells[user_column::hash];
    u.set_secret(cells[user_column::password]);
    if (hash.empty()) {
      if (!u.secret().empty()) return {};
      u.set_hash(access::hash_of_no_password());
      return o_.without_password ? ""
                                 : "no password and no hash. Hint: --without-password allows that, "
                                   "for users with certificates";
    }
    if (!u.secret().empty()) return "both a password and a hash";
    if (o_.hash_scheme == "plain") {
      u.set_secret(hash);
      return cells[user_column::salt].empty() ? "" : "a plain password cannot have a salt";
    }
    if (hash.starts_with('$')) {
      u.set_hash(hash);
      return {};
    }
    if (o_.hash_scheme.empty())
      return "the hash does not name its algorithm. Hint: for EMQX, give that of its "
             "authenticator and its salt_position, such as --hash-scheme sha256-prefix or "
             "sha256-suffix; then test a login";
    u.set_hash(access::salted_hash(o_.hash_scheme, cells[user_column::salt], hash));
    return access::is_password_hash(u.hash()) ? "" : "the hash does not fit --hash-scheme";
  }

  std::string take(const user_cells& cells, size_t line) {
    if (!std::ranges::all_of(cells, [](const std::string& text) { return utf8_valid(text); }))
      return "the text is not UTF-8. Hint: save the file as \"CSV UTF-8\"";
    const std::string& name = cells[user_column::name];
    const std::string what = o_.of_devices ? "the client ID" : "the name";
    if (name.empty()) return what + " is empty";
    if (has_control_character(name))
      return what + " \"" + printable(name) +
             "\" contains a control character. Hint: remove tabs, line breaks and the like";
    return o_.of_devices ? take_device(cells, line) : take_user(cells, line);
  }

  std::string check_role(const std::string& role) const {
    if (role.empty() || o_.roles.contains(role)) return {};
    return "there is no role \"" + printable(role) + "\" in access.roles";
  }

  std::string claim_line(const std::string& name, size_t line) {
    const std::string noun = o_.of_devices ? "device" : "user";
    const auto [first, is_new] = file.lines.emplace(name, line);
    if (!is_new)
      return noun + " \"" + printable(name) + "\" is also on line " + std::to_string(first->second);
    is_full_ = file.users.size() == user_file::users_max;
    if (!is_full_) return {};
    return "the file has more than " + std::to_string(user_file::users_max) + ' ' + noun +
           "s. Hint: split it, and import each part";
  }

  std::string take_device(const user_cells& cells, size_t line) {
    catalog::Devices one;
    catalog::Device& d = *one.add_devices();
    d.set_client_id(cells[user_column::name]);
    d.set_key(cells[user_column::key]);
    d.set_secret(cells[user_column::password]);
    const std::string& role = cells[user_column::role].empty() ? o_.role : cells[user_column::role];
    if (!role.empty()) d.set_role(role);
    if (std::string error = check_role(role); !error.empty()) return error;
    const bool is_complete = !d.key().empty() && !d.secret().empty();
    if (std::string error = is_complete ? fault_of(d) : ""; !error.empty()) return error;
    if (std::string error = claim_line(d.client_id(), line); !error.empty()) return error;
    file.needs_dry_run |= !is_complete;
    file.users.push_back(one.SerializeAsString());
    return {};
  }

  std::string take_user(const user_cells& cells, size_t line) {
    catalog::User u;
    if (const std::string& topics = cells[user_column::topics]; !topics.empty())
      if (api::from_json("{\"topics\":" + topics + '}', u) || u.topics().empty())
        return R"(topics is not a list such as [{"filter": "a/#", "allow": "subscribe"}])";
    if (const std::string& grants = cells[user_column::grants]; !grants.empty()) {
      catalog::Grants given;
      if (api::from_json("{\"grants\":" + grants + '}', given))
        return R"(grants is not a list such as [{"filter": "a/#", "allow": "subscribe"}])";
      *u.mutable_grants() = given.grants();
    }
    u.set_name(cells[user_column::name]);
    if (std::string error = set_credential(cells, u); !error.empty()) return error;
    const auto any_id = truth_in_cell(cells[user_column::any_id]),
               is_super = truth_in_cell(cells[user_column::superuser]);
    if (!any_id || !is_super) return "any_client_id and is_superuser must be true or false";
    if (*is_super && o_.superuser_role.empty())
      return "a superuser. Hint: give such users a role with --superuser-role";
    u.set_any_client_id(*any_id);
    u.set_role(*is_super ? o_.superuser_role : cells[user_column::role]);
    if (u.role().empty() && u.topics().empty()) u.set_role(o_.role);
    if (std::string error = check_role(u.role()); !error.empty()) return error;
    file.needs_dry_run |= u.role().empty() && u.topics().empty() && !o_.roles.contains("default");
    if (std::string error = fault_of(u); !error.empty()) return printable(error);
    if (std::string error = claim_line(u.name(), line); !error.empty()) return error;
    if (u.any_client_id() && u.topics().empty())
      warn(line,
           "any_client_id applies only to a user with topics of its own. Hint: for others, "
           "set client_id: any in the role");
    if (line_has_superuser_ && u.role().empty() && u.topics().empty())
      file.not_superusers.insert(u.name());
    catalog::Users one;
    one.add_users()->Swap(&u);
    file.users.push_back(one.SerializeAsString());
    if (line_has_grants_) file.users[file.users_with_grants++].swap(file.users.back());
    return {};
  }

  const user_file_options& o_;
  bool is_full_ = false, header_is_spaced_ = false;
  bool line_has_grants_ = false, line_has_superuser_ = false;  // the column or field
};

// An import keeps what a file leaves out, so an export names the default role.
std::string exported_role(const catalog::User& u) {
  return u.role().empty() && u.topics().empty() ? "default" : u.role();
}

std::string to_json_list(const google::protobuf::RepeatedPtrField<catalog::Right>& all) {
  std::string text;
  for (const catalog::Right& r : all)
    text += (text.empty() ? "[" : ",") + without_blanks(api::to_request_json(r));
  return text.empty() ? text : text + ']';
}

}  // namespace

user_file read_user_file(std::string bytes, const user_file_options& o) {
  const std::string text = to_utf8(std::move(bytes));
  user_file_reader reader(o);
  const size_t first = text.find_first_not_of(" \t\r\n");
  if (text.find('\0') != text.npos)
    reader.report(1, "this is not a text file in UTF-8. Hint: save it as \"CSV UTF-8\"");
  else if (first != text.npos && text[first] == '{')
    reader.read_json_lines(text);
  else if (first != text.npos && text[first] == '[' &&
           text.find_first_not_of(" \t\r\n", first + 1) == text.find('{'))
    reader.report(1, "this is a JSON array. Hint: write one user per line, as jq -c '.[]' does");
  else
    reader.read_csv(text);
  return std::move(reader.file);
}

std::string user_csv_header(bool with_grants) {
  return std::string("name,password,hash,role,topics,any_client_id,escaped") +
         (with_grants ? ",grants\r\n" : "\r\n");
}

std::string to_csv_line(const catalog::User& u, bool with_grants) {
  bool escaped = false;
  const auto cell = [&escaped](const std::string& text) {
    const std::string safe = escape_formulas(text);
    escaped |= safe != text;
    return is_placeholder(safe) || is_total_label(safe) ? '"' + safe + '"' : csv_quoted(safe);
  };
  std::string line;
  for (const std::string& text :
       {u.name(), u.secret(), u.hash(), exported_role(u), to_json_list(u.topics())})
    line += cell(text) + ',';
  const std::string grants = with_grants ? ',' + cell(to_json_list(u.grants())) : "";
  return line + (u.any_client_id() ? "true," : ",") + (escaped ? "true" : "") + grants + "\r\n";
}

std::string to_json_line(catalog::User u, bool with_grants) {
  u.clear_created_ms();
  u.clear_changed_ms();
  u.set_role(exported_role(u));
  std::string line = api::to_request_json(u);
  if (!u.topics().empty() && !u.any_client_id())
    line.insert(line.rfind('}'), R"(,"anyClientId":false)");
  if (with_grants && u.grants().empty()) line.insert(line.rfind('}'), R"(,"grants":[])");
  return line;
}

}  // namespace dunlin::commands
