#include "load/identity.hpp"

#include <absl/strings/match.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <fstream>
#include <map>
#include <sstream>
#include <unordered_set>

#include "broker/access/product_keys.hpp"
#include "broker/cli/csv.hpp"
#include "broker/cli/user_file.hpp"
#include "broker/mqtt/topic.hpp"

namespace dunlin::load {
namespace {

using commands::csv_record;
using csv_row = std::map<std::string, std::string>;  // by column, without empty cells

// With the headings that `dunlin users import` takes.
std::string column_name(const std::string& heading) {
  if (heading == "user" || heading == "username" || heading == "userid") return "name";
  return heading == "secret" ? "password" : heading;
}

bool names_device(const std::string& heading) {
  return column_name(heading) == "name" || heading == "clientid";
}

csv_row to_row(const csv_record& header, const csv_record& r) {
  const bool is_spaced = header.has_spaced_delimiters() && r.has_spaced_delimiters();
  csv_row row;
  for (size_t i = 0; i < std::min(r.cells.size(), header.cells.size()); ++i) {
    const commands::csv_cell& cell = r.cells[i];
    const std::string heading = commands::folded_heading(header.cells[i].text),
                      column = column_name(heading);
    if (cell.value().empty() || (column != heading && row.contains(column))) continue;
    // Other spaces may be a part of a password.
    const bool is_exact = column == "password" && !cell.quoted;
    row[column] =
        is_exact ? cell.text.substr(is_spaced && cell.spaced ? 1 : 0) : std::string(cell.value());
  }
  if (const auto escaped = row.find("escaped");
      escaped != row.end() && absl::EqualsIgnoreCase(escaped->second, "true"))
    for (auto& [column, text] : row) text = commands::unescape_formulas(text);
  return row;
}

// False for an empty row, a repeated header and a total.
bool is_device(const commands::csv_header& header, const csv_record& r) {
  if (r.first_text().empty()) return false;
  const auto value = &commands::csv_cell::value;
  if (std::ranges::equal(r.cells, header.record.cells, {}, value, value)) return false;
  if (header.key >= r.cells.size() || r.cells[header.key].quoted) return true;
  const auto is_sum = [](std::string_view s) {
    return !s.empty() && s.find_first_not_of("0123456789.,") == s.npos;
  };
  return !commands::is_total_label(std::string(r.cells[header.key].value())) ||
         std::ranges::none_of(r.cells, is_sum, value);
}

uint64_t first_device_of(const options& o, uint32_t worker) {
  return o.fleet.first_device + uint64_t(worker) * o.fleet.devices;
}

bool is_of_this_worker(const options& o, uint64_t number) {
  return number >= first_device_of(o, o.worker) && number < first_device_of(o, o.worker + 1);
}

// These two count all devices of the file in `found`, and return "LINE: WHAT" or nothing.
std::string read_device_credentials(const options& o, std::string bytes, std::vector<csv_row>& rows,
                                    uint64_t& found) {
  const commands::user_file file = commands::read_user_file(
      std::move(bytes),
      {.ignored_columns = {"role"}, .of_devices = true, .ignores_unknown_columns = true});
  if (!file.errors.empty()) return file.errors.front();
  for (found = 0; found < file.users.size(); ++found) {
    catalog::Devices one;
    if (!is_of_this_worker(o, found) || !one.ParseFromString(file.users[found])) continue;
    const catalog::Device& d = one.devices(0);
    if (d.key().empty() || d.secret().empty())
      return std::to_string(file.lines.at(d.client_id())) + ": the key or the secret is missing";
    rows.push_back({{"clientid", d.client_id()}, {"name", d.key()}, {"password", d.secret()}});
  }
  return {};
}

std::string read_user_rows(const options& o, std::string bytes, std::vector<csv_row>& rows,
                           uint64_t& found) {
  const std::string text = commands::to_utf8(std::move(bytes));
  const auto header = commands::find_csv_header(text, names_device);
  if (!header) return "1: the header needs the column name or client_id";
  commands::csv_reader reader(text, header->delimiter);
  while (const auto r = reader.next()) {
    if (r->line <= header->record.line) continue;
    const auto at_line = [&](const std::string& what) {
      return std::to_string(r->line).append(": ").append(what);
    };
    if (!r->error.empty()) return at_line(r->error);
    if (!is_device(*header, *r)) continue;
    if (r->has_text_from(header->record.cells.size()))
      return at_line("the number of cells exceeds the header's");
    if (is_of_this_worker(o, found)) rows.push_back(to_row(header->record, *r));
    ++found;
  }
  return {};
}

std::string read_rows(const options& o, std::vector<csv_row>& rows) {
  const std::string where = "--credentials " + o.fleet.credentials + ":";
  std::ifstream file(o.fleet.credentials);
  if (!file) return where + " " + strerror(errno);
  std::ostringstream bytes;
  bytes << file.rdbuf();
  uint64_t found = 0;
  const auto read_all = o.fleet.instance.empty() ? read_user_rows : read_device_credentials;
  if (const std::string wrong = read_all(o, std::move(bytes).str(), rows, found); !wrong.empty())
    return where + wrong;
  const uint64_t needed = first_device_of(o, o.workers);
  if (found >= needed) return {};
  return where + " it has " + std::to_string(found) + " devices, but the run needs " +
         std::to_string(needed) + " (--devices times --workers, plus --first-device)";
}

std::string make_device(const options& o, const std::string& prefix, uint64_t number,
                        const csv_row& row, device& d) {
  const auto value = [&](const std::string& pattern, const char* column = "") {
    if (const auto cell = row.find(column); *column != 0 && cell != row.end()) return cell->second;
    return expand(pattern, {number, d.login.user, d.client_id}).value_or("");
  };
  d.login.user = value(o.user, "name");
  d.client_id = value(o.fleet.client_id, "clientid");
  if (d.client_id.empty()) {
    const bool named = is_pattern(o.user) || row.contains("name");
    d.client_id = named ? d.login.user : prefix + std::to_string(number);
  }
  d.login.password = value(o.password, "password");
  if (std::max({d.client_id.size(), d.login.user.size(), d.login.password.size()}) > 65'535)
    return "its client ID, user name or password exceeds 65,535 bytes";
  d.report_topic = value(o.fleet.report_topic);
  d.command_topic = value(o.fleet.command_topic);
  for (const std::string* topic : {&d.report_topic, &d.command_topic})
    if (!mqtt::valid_topic_name(*topic)) return "\"" + *topic + "\" is not a valid topic name";
  d.will_topic = value(o.fleet.will_topic);
  if (!o.fleet.will_topic.empty() && !mqtt::valid_topic_name(d.will_topic))
    return "--will-topic: \"" + d.will_topic + "\" is not a valid topic name";
  if (o.fleet.instance.empty()) {
    if (d.login.user.empty() && row.contains("password") && row.contains("key") &&
        !row.contains("cert") && o.fleet.cert.empty())
      return "it has a device credential, which needs --instance";
  } else if (d.login.user.empty() || d.login.password.empty()) {
    return "--instance needs --credentials, or a key and a secret in --user and --password";
  } else if (!access::parse_product_login(d.login.user)) {
    d.login.user = "DeviceCredential|" + d.login.user + '|' + o.fleet.instance;
  }
  d.login.is_signed = signs_login(o, d.login.user);
  std::string wrong;
  if (const std::string cert = value(o.fleet.cert, "cert"); !cert.empty()) {
    if (!o.tls) return "a certificate needs a tls:// or wss:// target";
    d.login.certificate = tls_certificate::read(cert, value(o.fleet.key, "key"), wrong);
  }
  return wrong;
}

std::string find_repeated(const std::vector<device>& devices) {
  std::unordered_set<std::string_view> ids, topics;
  for (const device& d : devices) {
    if (!ids.insert(d.client_id).second)
      return "two devices have the client ID " + d.client_id + "; put %n in --client-id";
    for (const std::string* topic : {&d.report_topic, &d.command_topic}) {
      if (topics.insert(*topic).second) continue;
      return "the topic " + *topic +
             " is used twice; --report-topic and --command-topic must differ, and contain %n, %u "
             "or %c";
    }
  }
  return {};
}

}  // namespace

bool signs_login(const options& o, std::string_view user) {
  const auto form = access::parse_product_login(user);
  return !o.fleet.instance.empty() && form && form->mode != "Token";
}

std::optional<std::string> expand(std::string_view pattern, const placeholders& with) {
  std::string out;
  for (size_t at = pattern.find('%'); at != std::string_view::npos; at = pattern.find('%')) {
    out += pattern.substr(0, at);
    pattern.remove_prefix(at + 1);
    size_t width = 0;
    if (pattern.size() > 2 && pattern[0] == '0' && pattern[1] > '0' && pattern[1] <= '9' &&
        pattern[2] == 'n') {
      width = size_t(pattern[1] - '0');
      pattern.remove_prefix(2);
    }
    if (pattern.starts_with('n')) {
      const std::string digits = std::to_string(with.number);
      out.append(width - std::min(width, digits.size()), '0').append(digits);
    } else if (pattern.starts_with('u')) {
      out += with.user;
    } else if (pattern.starts_with('c')) {
      out += with.client_id;
    } else if (pattern.starts_with('%')) {
      out += '%';
    } else {
      return std::nullopt;
    }
    pattern.remove_prefix(1);
  }
  return out.append(pattern);
}

std::string make_devices(const options& o, const std::string& prefix, std::vector<device>& out) {
  std::vector<csv_row> rows;
  if (!o.fleet.credentials.empty()) {
    if (std::string wrong = read_rows(o, rows); !wrong.empty()) return wrong;
  }
  rows.resize(o.fleet.devices);
  uint64_t number = first_device_of(o, o.worker);
  for (const csv_row& row : rows) {
    const std::string wrong = make_device(o, prefix, number, row, out.emplace_back());
    if (!wrong.empty()) return "device " + std::to_string(number) + ": " + wrong;
    ++number;
  }
  return find_repeated(out);
}

}  // namespace dunlin::load
