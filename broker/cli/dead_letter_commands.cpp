// dunlin dead-letters: list, retry, delete.
#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>

#include <algorithm>
#include <iostream>
#include <map>
#include <memory>

#include "broker/cli/command_line.hpp"

namespace dunlin::commands {
namespace {

struct letter_options {
  std::string rule, text;
  uint32_t listed_max = 1000, retried_max = UINT32_MAX;

  std::string rule_path() const { return "/api/v1/rules/" + api::percent_encode(rule); }
  std::string path() const { return rule_path() + "/dead-letters"; }
};

int count_letters_by_rule(const node_command& c) {
  api::Rules all, with_letters;
  if (!understood(ask(c, "GET", "/api/v1/rules?cluster=true"), all)) return failed;
  *with_letters.mutable_not_heard() = all.not_heard();
  for (const auto& node : all.not_heard())
    std::cerr << "warning: node " << printable(node)
              << " did not respond; its dead letters may be missing\n";
  std::vector<row> rows{{"rule", "state", "dead letters"}};
  for (const api::Rule& r : all.rules()) {
    if (r.dead_letters_kept() == 0) continue;
    *with_letters.add_rules() = r;
    rows.push_back({printable(r.id()), r.state(), number(r.dead_letters_kept())});
  }
  std::cout << (c.json            ? api::to_json(with_letters)
                : rows.size() > 1 ? table(rows)
                                  : "there are no dead letters\n");
  return ok;
}

std::string letters_text(const api::DeadLetters& all) {
  if (all.dead_letters().empty()) return "no dead letters were found\n";
  std::vector<row> rows{{"time", "topic or queue", "client or message", "reason", "properties"}};
  for (const api::DeadLetter& l : all.dead_letters()) {
    const std::map<std::string, std::string> sorted(l.properties().begin(), l.properties().end());
    rows.push_back({utc(l.time_ms()), printable(l.topic()), printable(l.client_id()),
                    printable(l.reason()),
                    printable(absl::StrJoin(sorted, " ", absl::PairFormatter("=")))});
  }
  return table(rows);
}

int list_rule_letters(const node_command& c, const letter_options& o) {
  if (o.rule.empty()) return count_letters_by_rule(c);
  constexpr int64_t page_max = 1000;
  api::DeadLetters all;
  const auto room = [&] { return int64_t{o.listed_max} - all.dead_letters_size(); };
  do {
    std::string path = absl::StrCat(o.path(), "?max=", std::min(page_max, room()));
    if (!o.text.empty()) path += "&contains=" + api::percent_encode(o.text);
    if (!all.next().empty()) path += "&from=" + api::percent_encode(all.next());
    api::DeadLetters page;
    if (!understood(ask(c, "GET", path), page)) return failed;
    all.clear_next();
    all.MergeFrom(page);
  } while (!all.next().empty() && room() > 0);
  if (!all.next().empty()) std::cerr << "There may be more dead letters. Hint: raise --max\n";
  std::cout << (c.json ? api::to_json(all) : letters_text(all));
  return ok;
}

// Only as many as there are now, since those that fail again return to the list. The first request
// does not rely on the rule's count, which can lag behind the other nodes.
int retry_rule_letters(const node_command& c, const letter_options& o) {
  constexpr int64_t part_max = 100;
  api::Rule rule;
  if (!understood(ask(c, "GET", o.rule_path()), rule)) return failed;
  const int64_t most = o.retried_max;
  const int64_t total = std::min(most, static_cast<int64_t>(rule.dead_letters_kept()));
  int64_t retried = 0;
  for (int64_t left = most; left > 0; left = total - retried) {
    api::Done part;
    const std::string path = absl::StrCat(o.path(), "/retry?max=", std::min(part_max, left));
    if (!understood(ask(c, "POST", path), part)) {
      if (retried > 0) std::cerr << retried << " were retried before that\n";
      return failed;
    }
    if (part.count() == 0) break;
    retried += part.count();
  }
  return report_done(c, absl::StrCat("retried ", retried), static_cast<uint64_t>(retried));
}

int delete_rule_letters(const node_command& c, const letter_options& o) {
  api::Done deleted;
  if (!understood(ask(c, "DELETE", o.path()), deleted)) return failed;
  return report_done(c, absl::StrCat("deleted ", deleted.count()), deleted.count());
}

}  // namespace

void add_dead_letter_commands(command_line& c) {
  const auto o = std::make_shared<letter_options>();
  CLI::App& group = c.group("dead-letters", "manage the messages that rules could not deliver");
  const auto add = [&](const char* name, const char* help,
                       int (*run)(const node_command&, const letter_options&)) -> CLI::App& {
    return c.ask(group, name, help, [o, run](const node_command& n) { return run(n, *o); });
  };
  CLI::App& list = add("list", "list dead letters; --json adds payloads", list_rule_letters);
  CLI::Option* rule = list.add_option("RULE", o->rule, "omit it to count them by rule");
  list.add_option("--contains", o->text, "search for this text")->needs(rule);
  list.add_option("--max", o->listed_max, "default: 1000")->check(CLI::Range(1, 10'000'000));
  CLI::App& retry = add("retry", "retry dead letters, oldest first", retry_rule_letters);
  retry.add_option("RULE", o->rule, "the rule's ID")->required();
  retry.add_option("--max", o->retried_max, "default: all")->check(CLI::Range(1, 10'000'000));
  add("delete", "delete all of a rule's dead letters", delete_rule_letters)
      .add_option("RULE", o->rule, "the rule's ID")
      ->required();
}

}  // namespace dunlin::commands
