// dunlin retained.
#include <algorithm>
#include <iostream>
#include <memory>

#include "broker/cli/command_line.hpp"

namespace dunlin::commands {
namespace {

struct retained_filter {
  std::string filter = "#";
  uint32_t most = 1000;
};

// Lists the messages or deletes them (`method`), until there are enough or no more.
bool get_retained(const node_command& c, const std::string& method, const retained_filter& f,
                  api::RetainedMessages& all) {
  constexpr uint32_t page_max = 1000;
  do {
    const uint32_t left = f.most - static_cast<uint32_t>(all.messages_size());
    const auto reply = ask(c, method,
                           "/api/v1/retained?filter=" + api::percent_encode(f.filter) +
                               "&max=" + std::to_string(std::min(left, page_max)) +
                               "&from=" + api::percent_encode(all.next()));
    api::RetainedMessages page;
    if (!understood(reply, page)) return false;
    all.mutable_messages()->MergeFrom(page.messages());
    all.set_next(page.next());
  } while (!all.next().empty() && static_cast<uint32_t>(all.messages_size()) < f.most);
  return true;
}

int list(const node_command& c, const retained_filter& f) {
  api::RetainedMessages all;
  if (!get_retained(c, "GET", f, all)) return failed;
  if (c.json) {
    std::cout << api::to_json(all);
    return ok;
  }
  if (all.messages().empty()) {
    std::cout << "no message is retained for " << printable(f.filter) << '\n';
    return ok;
  }
  std::vector<row> rows{{"topic", "QoS", "payload", "expires"}};
  for (const auto& m : all.messages())
    rows.push_back({printable(m.topic()), std::to_string(m.qos()), bytes(m.bytes()),
                    m.has_expires_s() ? "in " + duration(m.expires_s() * 1000) : "never"});
  std::cout << table(rows);
  if (!all.next().empty())
    std::cerr << "there are more than " << f.most << " messages. Hint: --max\n";
  return ok;
}

int remove(const node_command& c, const std::string& filter) {
  api::RetainedMessages all;
  if (!get_retained(c, "DELETE", {filter, ~0u}, all)) return failed;
  if (c.json)
    std::cout << api::to_json(all);
  else
    std::cout << all.messages_size() << " retained messages deleted\n";
  return ok;
}

}  // namespace

void add_retained_commands(command_line& c) {
  CLI::App& retained = c.group("retained", "list or delete retained messages");
  const auto f = std::make_shared<retained_filter>();
  CLI::App& list_them =
      c.ask(retained, "list", "list retained messages by topic, without their payloads",
            [f](const node_command& n) { return list(n, *f); });
  list_them.add_option("FILTER", f->filter, "a topic filter (default #: all topics)");
  list_them.add_option("--max", f->most, "how many to list (default 1000)")
      ->check(CLI::PositiveNumber);
  const auto filter = std::make_shared<std::string>();
  c.ask(retained, "delete",
        "delete the retained messages of a topic or of all that a filter matches",
        [filter](const node_command& n) { return remove(n, *filter); })
      .add_option("FILTER", *filter, "a topic or a topic filter, for example old/#")
      ->required();
}

}  // namespace dunlin::commands
