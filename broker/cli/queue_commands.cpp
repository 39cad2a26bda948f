// dunlin queue: the message queue inside the node.
#include <algorithm>
#include <iostream>
#include <iterator>
#include <memory>
#include <optional>

#include "broker/cli/command_line.hpp"
#include "broker/config/tree.hpp"

namespace dunlin::commands {
namespace {

struct queue_command {
  std::string topic, group;
  // get
  uint32_t most = 1, wait_s = 0, invisible_s = 30;
  bool acknowledge = false, create = false;
  bool silent = false;                // ack: prints only errors
  std::vector<std::string> receipts;  // ack
  // put
  std::optional<std::string> body;  // none: standard input
  std::string tag;
  std::vector<std::string> properties;  // NAME=VALUE
};

std::string path_of(const queue_command& q, const char* what) {
  return "/api/v1/queues/" + api::percent_encode(q.topic) + '/' + what;
}

std::string queues_text(const api::Queues& all) {
  if (all.queues().empty()) return "there are no queues yet\n";
  std::vector<row> rows{{"queue", "messages", "size", "groups", "expired"}};
  for (const auto& q : all.queues())
    rows.push_back({q.topic(), number(q.messages()), bytes(q.bytes()),
                    std::to_string(q.groups_size()), number(q.expired())});
  return table(rows);
}

std::string groups_text(const api::ConsumerGroups& all) {
  if (all.groups().empty()) return "no consumer group reads this queue\n";
  std::vector<row> rows{{"group", "lag", "delivered", "last polled", "missed"}};
  for (const auto& g : all.groups())
    rows.push_back({g.group(), number(g.lag()), number(g.delivered()),
                    duration(g.idle_s() * 1000) + " ago", number(g.damaged())});
  return table(rows);
}

int list_queues(const node_command& c) { return show(c, "/api/v1/queues", queues_text); }
int list_groups(const node_command& c, const queue_command& q) {
  return show(c, path_of(q, "groups"), groups_text);
}

int remove_group(const node_command& c, const queue_command& q) {
  api::Done done;
  if (!understood(ask(c, "DELETE", path_of(q, "groups/") + api::percent_encode(q.group)), done))
    return failed;
  return report_done(c, "removed");
}

template <bool remove>
int purge_queue(const node_command& c, const queue_command& q) {
  const std::string path =
      remove ? "/api/v1/queues/" + api::percent_encode(q.topic) : path_of(q, "messages");
  api::Done done;
  if (!understood(ask(c, "DELETE", path), done)) return failed;
  return report_done(
      c,
      (remove ? "deleted the queue and " : "deleted ") + std::to_string(done.count()) + " messages",
      done.count());
}

int acknowledge(const node_command& c, const queue_command& q) {
  api::Ack what;
  what.set_group(q.group);
  what.mutable_receipts()->Assign(q.receipts.begin(), q.receipts.end());
  const auto reply = ask(c, "POST", path_of(q, "ack"), api::to_request_json(what));
  const bool all_refused = reply && reply->status == 422;
  api::Settled told;
  if (!understood(reply, told, all_refused ? 422 : 200)) return failed;
  if (!q.silent)
    std::cout << (c.json ? reply->body : std::to_string(told.count()) + " messages acknowledged\n");
  for (const auto& receipt : told.refused())
    std::cerr << "refused: " << printable(receipt)
              << " belongs to another queue or group, or its message has since been redelivered\n";
  return told.refused().empty() ? ok : failed;
}

// Reading a queue creates it, so a mistyped name is refused here. False: it has printed why.
bool check_queue_exists(const node_command& c, const std::string& name) {
  const auto listed = ask(c, "GET", "/api/v1/queues");
  if (!listed) return false;
  api::Queues queues;
  // The key of a backend may not list queues, and the node limits it to its own.
  if (listed->status != 200 || api::from_answer(listed->body, queues)) return true;
  std::vector<std::string> names;
  for (const auto& q : queues.queues()) names.push_back(q.topic());
  if (std::ranges::count(names, name) > 0) return true;
  const auto of_rules = ask(c, "GET", "/api/v1/rules");
  api::Rules rules;
  if (!of_rules || of_rules->status != 200 || api::from_answer(of_rules->body, rules))
    return of_rules.has_value();
  for (const auto& r : rules.rules()) names.push_back(r.queue());
  if (std::ranges::count(names, name) > 0) return true;
  const std::string meant = configuration::nearest(name, names);
  std::cerr << "there is no queue \"" << printable(name)
            << "\". Hint: " << (meant.empty() ? "" : "did you mean \"" + printable(meant) + "\"? ")
            << "`dunlin queue list` lists the queues, and --create creates this one\n";
  return false;
}

int get(const node_command& c, const queue_command& q) {
  if (!q.create && !check_queue_exists(c, q.topic)) return failed;
  const auto reply =
      ask(c, "GET",
          path_of(q, "messages") + "?group=" + api::percent_encode(q.group) +
              "&max=" + std::to_string(q.most) + "&wait=" + std::to_string(q.wait_s) +
              "s&invisible=" + std::to_string(q.invisible_s) + "s");
  api::Messages got;
  if (!understood(reply, got)) return failed;
  if (c.json) {
    std::cout << reply->body;
  } else if (got.messages().empty()) {
    std::cout << "there is no message for this group\n";
  } else {
    std::vector<row> rows{{"receipt", "attempt", "born", "message"}};
    for (const auto& m : got.messages())
      rows.push_back({m.receipt(), std::to_string(m.attempt()), utc(m.born_ms()),
                      printable(m.has_body() ? m.body() : m.body_base64())});
    std::cout << table(rows);
  }
  if (!q.acknowledge || got.messages().empty()) return ok;
  queue_command done = q;
  for (const auto& m : got.messages()) done.receipts.push_back(m.receipt());
  done.silent = c.json;  // the output stays one JSON document
  return acknowledge(c, done);
}

// Says nothing if the caller's key may not read the node's state.
void warn_if_clustered(const node_command& c) {
  const auto reply = try_to_ask(c, "GET", "/api/v1", "");
  api::Index index;
  if (!reply.ok() || reply->status != 200 || api::from_answer(reply->body, index)) return;
  if (std::ranges::count(index.features(), "cluster") > 0)
    std::cerr << "warning: only this node has the queue; consumers on other nodes do not get the "
                 "message, and it is lost with the node's disk. Hint: in a cluster, use RocketMQ "
                 "or Kafka\n";
}

int put(const node_command& c, const queue_command& q) {
  api::Put what;
  api::set_body(q.body ? *q.body
                       : std::string(std::istreambuf_iterator<char>(std::cin),
                                     std::istreambuf_iterator<char>()),
                what);
  what.set_tag(q.tag);
  for (const auto& p : q.properties) {
    const size_t equals = p.find('=');
    if (equals == std::string::npos || equals == 0) {
      std::cerr << printable(p) << ": not a property. Hint: NAME=VALUE\n";
      return wrong_configuration;
    }
    (*what.mutable_properties())[p.substr(0, equals)] = p.substr(equals + 1);
  }
  const auto reply = ask(c, "POST", path_of(q, "messages"), api::to_request_json(what));
  api::Stored stored;
  if (!understood(reply, stored)) return failed;
  warn_if_clustered(c);
  if (c.json)
    std::cout << reply->body;
  else
    std::cout << "stored as " << stored.message_ids(0) << '\n';
  return ok;
}

}  // namespace

void add_queue_commands(command_line& c) {
  const auto q = std::make_shared<queue_command>();
  CLI::App& queue = c.group("queue", "read and write the embedded queue");
  c.ask(queue, "list", "list the queues", list_queues);
  const auto add = [&](const char* name, const char* help,
                       int (*run)(const node_command&, const queue_command&)) -> CLI::App& {
    CLI::App& command =
        c.ask(queue, name, help, [q, run](const node_command& n) { return run(n, *q); });
    command.add_option("QUEUE", q->topic, "the name of the queue")->required();
    return command;
  };
  add("groups", "list the consumer groups of a queue, and how far they are behind", list_groups);
  add("purge", "delete all messages of a queue; its consumer groups stay", purge_queue<false>);
  add("delete", "delete a queue with its messages and consumer groups", purge_queue<true>);
  CLI::App& remove = add(
      "remove-group", "remove a consumer group, so that it no longer keeps messages in the queue",
      remove_group);
  CLI::App& take =
      add("get", "receive messages; they are redelivered unless you acknowledge them", get);
  take.add_option("--max", q->most, "how many (default 1)");
  add_seconds(take, "--wait", q->wait_s, "seconds to wait for a message (default 0; at most 30)")
      .check(CLI::Range(0, 30));
  add_seconds(take, "--invisible", q->invisible_s,
              "seconds until unacknowledged messages are redelivered (default 30)");
  take.add_flag("--ack", q->acknowledge, "acknowledge the messages at once");
  take.add_flag("--create", q->create, "create the queue if it does not exist");
  CLI::App& ack = add("ack", "acknowledge messages", acknowledge);
  ack.add_option("RECEIPT", q->receipts, "the receipts of the messages")->required();
  for (CLI::App* command : {&remove, &take, &ack})
    command->add_option("-g,--group", q->group, "the consumer group")->required();
  CLI::App& store = add("put", "put a message into a queue", put);
  store.add_option("MESSAGE", q->body, "the message (default: standard input)");
  store.add_option("--tag", q->tag, "the message's tag");
  store.add_option("--property", q->properties, "NAME=VALUE; may be given several times")
      ->allow_extra_args(false)
      ->take_all();
}

}  // namespace dunlin::commands
