#include "tests/history/history.hpp"

#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>

#include <algorithm>
#include <array>
#include <sstream>
#include <utility>

namespace dunlin::history {
namespace {

template <class T>
using field = std::pair<const char*, T event::*>;

constexpr std::array action_names{
    "connect",  "connack", "subscribe",  "suback", "unsubscribe", "unsuback", "publish", "ack",
    "refuse",   "deliver", "disconnect", "close",  "closed",      "retained", "fault",   "heal",
    "complete", "end",     "rule",       "submit", "record",      "receipt"};
constexpr field<std::string> text_fields[] = {{"node", &event::node},
                                              {"message", &event::message},
                                              {"topic", &event::topic},
                                              {"kind", &event::kind},
                                              {"group", &event::group}};
constexpr field<uint32_t> number_fields[] = {
    {"qos", &event::qos},       {"expiry", &event::expiry_s},     {"delay", &event::delay_s},
    {"id", &event::id},         {"window", &event::window},       {"attempts", &event::attempts},
    {"digest", &event::digest}, {"created", &event::created_ms},  {"expires", &event::expires_ms},
    {"sent", &event::sent_ms},  {"finished", &event::finished_ms}};
constexpr field<bool> flag_fields[] = {{"clean", &event::clean},   {"present", &event::present},
                                       {"retain", &event::retain}, {"dup", &event::dup},
                                       {"empty", &event::empty},   {"new", &event::is_new}};

bool set_field(event& e, const std::string& word) {
  for (const auto& [name, member] : flag_fields)
    if (word == name) return e.*member = true;
  const size_t equals = word.find('=');
  if (equals == std::string::npos) return false;
  const std::string key = word.substr(0, equals), value = word.substr(equals + 1);
  for (const auto& [name, member] : number_fields)
    if (key == name) return absl::SimpleAtoi(value, &(e.*member));
  for (const auto& [name, member] : text_fields)
    if (key == name) return !(e.*member = value).empty();
  return false;
}

// Returns what is wrong with the line, or nothing.
std::string parse_line(const std::string& line, event& e) {
  std::istringstream words(line);
  std::string word;
  if (!(words >> e.ms >> word)) return "expected a time and an action";
  const auto* name = std::find(action_names.begin(), action_names.end(), word);
  if (name == action_names.end()) return "unknown action " + word;
  e.what = static_cast<action>(name - action_names.begin());
  if (e.what != action::end && !(words >> e.subject)) return "expected a connection or a node";
  while (words >> word)
    if (!set_field(e, word)) return "invalid field " + word;
  return {};
}

}  // namespace

std::string to_text(const event& e) {
  std::string text = absl::StrCat(e.ms, " ", action_names[static_cast<size_t>(e.what)]);
  if (!e.subject.empty()) absl::StrAppend(&text, " ", e.subject);
  for (const auto& [name, member] : text_fields)
    if (!(e.*member).empty()) absl::StrAppend(&text, " ", name, "=", e.*member);
  for (const auto& [name, member] : number_fields)
    if (e.*member) absl::StrAppend(&text, " ", name, "=", e.*member);
  for (const auto& [name, member] : flag_fields)
    if (e.*member) absl::StrAppend(&text, " ", name);
  return text;
}

std::string to_text(const events& all) {
  std::string text;
  for (const event& e : all) absl::StrAppend(&text, to_text(e), "\n");
  return text;
}

absl::StatusOr<events> parse(std::string_view text) {
  events all;
  std::istringstream lines{std::string(text)};
  size_t number = 0;
  for (std::string line; std::getline(lines, line);) {
    ++number;
    if (line.find_first_not_of(' ') == std::string::npos) continue;
    if (const std::string error = parse_line(line, all.emplace_back()); !error.empty())
      return absl::InvalidArgumentError(absl::StrCat("line ", number, ": ", error));
  }
  return all;
}

}  // namespace dunlin::history
