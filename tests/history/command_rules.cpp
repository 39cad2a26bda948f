#include "tests/history/command_rules.hpp"

#include <algorithm>
#include <set>

namespace dunlin::history {
namespace {

bool shows_final_state(const event& e) {
  return e.kind != "queued" && e.kind != "sent" && e.kind != "awaiting_reply";
}

struct command_facts {
  // Events are in one array, so their addresses are in the order of the history.
  const event *submitted = nullptr, *first_record = nullptr, *final_record = nullptr;
  uint32_t deliveries = 0, creations = 0;
  std::set<action> responses{};  // of the client
  std::set<std::string> rules{};

  bool precedes(const command_facts& other) const {
    return first_record && other.first_record &&
           (first_record->created_ms < other.first_record->created_ms ||
            (other.submitted && first_record < other.submitted));
  }
};

class command_check {
 public:
  report run(const events& all) {
    for (const event& e : all) read(e);
    for (const auto& [name, c] : commands_) judge(name, c);
    for (const auto& [client, names] : deliveries_)
      for (size_t i = 1; i < names.size(); ++i)
        if (commands_[names[i]].precedes(commands_[names[i - 1]]))
          found(violation::out_of_order, names[i] + " arrived after " + names[i - 1]);
    return std::move(report_);
  }

 private:
  void found(violation v, std::string text) { report_.findings.push_back({v, std::move(text)}); }

  void read(const event& e) {
    if (e.what == action::rule) rules_.insert(e.subject);
    if (e.what == action::fault) faults_.emplace_back(e.ms, UINT64_MAX);
    if (e.what == action::heal && !faults_.empty()) faults_.back().second = e.ms;
    if (e.message.empty()) return;
    const std::string client = e.subject.substr(0, e.subject.find('#'));
    const std::string name = client + '/' + e.message;
    command_facts& c = commands_[name];
    if (e.what == action::submit) {
      if (!c.submitted) c.submitted = &e;
    } else if (e.what == action::deliver) {
      ++c.deliveries;
      deliveries_[client].push_back(name);
    } else if (e.what == action::record || e.what == action::receipt) {
      read_record(e, c);
    } else {
      c.responses.insert(e.what);
    }
  }

  void read_record(const event& e, command_facts& c) {
    if (!c.first_record) c.first_record = &e;
    if (!c.final_record && shows_final_state(e)) c.final_record = &e;
    if (e.what == action::receipt) c.rules.insert(e.group);
    if ((e.is_new && ++c.creations > 1) || e.created_ms != c.first_record->created_ms ||
        e.expires_ms != c.first_record->expires_ms)
      found(violation::repetition_applied, to_text(e));
    if (c.final_record ? e.kind != c.final_record->kind || e.digest != c.final_record->digest
                       : e.what == action::receipt)
      found(violation::differing_receipt, to_text(e));
    if (e.attempts > 0 && e.sent_ms >= e.expires_ms) found(violation::late_attempt, to_text(e));
  }

  // A sweep is due twice a second. This leaves time for a busy machine.
  bool has_ended_late(const event& r) const {
    constexpr uint64_t patience_ms = 30'000;
    uint64_t due_ms = r.expires_ms;
    for (const auto& [from_ms, until_ms] : faults_)
      if (from_ms < r.finished_ms) due_ms = std::max(due_ms, until_ms);
    return r.finished_ms > due_ms && r.finished_ms - due_ms > patience_ms;
  }

  static bool is_true(const event& r, const command_facts& c) {
    if (c.deliveries > r.attempts) return false;
    if (r.kind == "acknowledged") return c.responses.contains(action::complete);
    if (r.kind == "rejected") return c.responses.contains(action::refuse);
    if (r.kind == "replied") return c.responses.contains(action::publish);
    if (r.kind == "expired" && r.finished_ms < r.expires_ms) return false;
    return (r.kind == "unconfirmed") == (r.attempts > 0);
  }

  void judge(const std::string& name, const command_facts& c) {
    if (!c.submitted) return found(violation::unexpected_message, name + " was never submitted");
    if (!c.first_record && c.deliveries == 0) return;  // it may not have been stored
    ++report_.counts["commands"];
    if (!c.final_record) return found(violation::no_final_state, name);
    const event& r = *c.final_record;
    ++report_.counts[r.kind];
    if (has_ended_late(r)) found(violation::no_final_state, "too late: " + to_text(r));
    if (!is_true(r, c)) found(violation::false_receipt, to_text(r));
    if (!std::ranges::includes(c.rules, rules_)) found(violation::missing_receipt, name);
  }

  std::map<std::string, command_facts> commands_;
  std::map<std::string, std::vector<std::string>> deliveries_;  // by client
  std::set<std::string> rules_;
  std::vector<std::pair<uint64_t, uint64_t>> faults_;
  report report_;
};

}  // namespace

report check_commands(const events& all) { return command_check().run(all); }

}  // namespace dunlin::history
