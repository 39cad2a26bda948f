#include "load/identity.hpp"

#include <algorithm>
#include <cctype>
#include <cerrno>
#include <cstring>
#include <fstream>
#include <map>
#include <unordered_set>

#include "broker/mqtt/topic.hpp"

namespace dunlin::load {
namespace {

using csv_row = std::map<std::string, std::string>;  // by column, without empty cells

csv_row to_row(const std::vector<std::string>& header, const std::vector<std::string>& cells) {
  csv_row row;
  for (size_t i = 0; i < cells.size(); ++i)
    if (!cells[i].empty()) row[header[i]] = cells[i];
  return row;
}

std::string column_name(std::string_view cell) {
  std::string name;
  for (const unsigned char c : cell)
    if (std::isspace(c) == 0) name += char(std::tolower(c));
  return name;
}

uint64_t first_device_of(const options& o, uint32_t worker) {
  return o.fleet.first_device + uint64_t(worker) * o.fleet.devices;
}

std::string read_rows(const options& o, std::vector<csv_row>& rows) {
  const std::string where = "--credentials " + o.fleet.credentials + ":";
  std::ifstream file(o.fleet.credentials);
  if (!file) return where + " " + strerror(errno);
  std::vector<std::string> header;
  uint64_t line_number = 0, found = 0;
  for (std::string line; std::getline(file, line);) {
    if (++line_number == 1 && line.starts_with("\xEF\xBB\xBF")) line.erase(0, 3);
    if (line.ends_with('\r')) line.pop_back();
    if (line.empty()) continue;
    const auto at_line = [&](const char* what) {
      return where + std::to_string(line_number) + ": " + what;
    };
    const auto cells = split_csv(line);
    if (!cells) return at_line("a quotation mark is not closed");
    if (header.empty()) {
      for (const std::string& cell : *cells) header.push_back(column_name(cell));
      if (std::ranges::count(header, "name") + std::ranges::count(header, "client_id") == 0)
        return at_line("the header needs the column name or client_id");
    } else if (cells->size() != header.size()) {
      return at_line("the number of cells differs from the header's");
    } else if (found++ >= first_device_of(o, o.worker) && rows.size() < o.fleet.devices) {
      rows.push_back(to_row(header, *cells));
    }
  }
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
  d.client_id = value(o.fleet.client_id, "client_id");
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

std::optional<std::vector<std::string>> split_csv(std::string_view line) {
  std::vector<std::string> cells(1);
  bool quoted = false;
  for (size_t i = 0; i < line.size(); ++i) {
    if (quoted && line.substr(i, 2) == "\"\"") {
      cells.back() += line[++i];
    } else if (line[i] == '"' && (quoted || cells.back().empty())) {
      quoted = !quoted;
    } else if (line[i] == ',' && !quoted) {
      cells.emplace_back();
    } else {
      cells.back() += line[i];
    }
  }
  if (quoted) return std::nullopt;
  return cells;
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
