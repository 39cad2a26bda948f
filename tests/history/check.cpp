#include "tests/history/check.hpp"

#include <absl/strings/str_cat.h>

#include <array>

#include "tests/history/command_rules.hpp"
#include "tests/history/exemptions.hpp"
#include "tests/history/order_rules.hpp"
#include "tests/history/rules.hpp"

namespace dunlin::history {

std::string_view name_of(violation v) {
  static constexpr std::array names{
      "invalid_history",   "lost_message",       "out_of_order",
      "duplicate",         "unmarked_duplicate", "unexpected_message",
      "lost_session",      "unexpected_session", "overlapping_connections",
      "false_will",        "missing_will",       "duplicate_will",
      "late_will",         "wrong_retained",     "stale_presence",
      "unanswered",        "no_final_state",     "missing_receipt",
      "differing_receipt", "false_receipt",      "late_attempt",
      "repetition_applied"};
  static_assert(names.size() == static_cast<size_t>(violation::repetition_applied) + 1);
  return names[static_cast<size_t>(v)];
}

void report::add(const report& other) {
  findings.insert(findings.end(), other.findings.begin(), other.findings.end());
  exempted.insert(exempted.end(), other.exempted.begin(), other.exempted.end());
  for (const auto& [name, n] : other.counts) counts[name] += n;
}

std::string report::text() const {
  constexpr size_t shown_max = 5;  // of each kind
  std::string summary, details;
  std::map<std::string, size_t> found, exempt;
  for (const finding& f : exempted)
    ++exempt[std::string(f.exemption) + "/" + std::string(name_of(f.what))];
  for (const finding& f : findings)
    if (const std::string name(name_of(f.what)); ++found[name] <= shown_max)
      absl::StrAppend(&details, name, ": ", f.text, "\n");
  for (const auto& [name, n] : counts) absl::StrAppend(&summary, "count ", name, " ", n, "\n");
  for (const auto& [name, n] : exempt) absl::StrAppend(&summary, "exempt ", name, " ", n, "\n");
  for (const auto& [name, n] : found) absl::StrAppend(&summary, "found ", name, " ", n, "\n");
  return summary + details;
}

report check(const events& all, mode m) {
  if (m == mode::unsettled) return unsettled::check_order(all);
  if (m == mode::commands) return check_commands(all);
  facts f(all);
  if (const absl::Status read = f.read(); !read.ok())
    return {.findings = {{violation::invalid_history, std::string(read.message())}}};
  verdict v{.counts = {{"faults", f.faults.size()}}};
  check_messages(f, m, v);
  check_sessions(f, v);
  check_wills(f, v);
  check_retained(f, v);
  check_last_presence(f, v);
  report r{.counts = std::move(v.counts)};
  for (const breach& b : v.breaches) {
    const std::string_view name = exemption_for(f, m, b);
    (name.empty() ? r.findings : r.exempted).push_back({b.kind, b.text, name});
  }
  return r;
}

}  // namespace dunlin::history
