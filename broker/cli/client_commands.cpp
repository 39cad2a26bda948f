// dunlin clients, subscribers, messages.
#include <algorithm>
#include <iostream>
#include <memory>

#include "base/wall_clock.hpp"
#include "broker/cli/client_text.hpp"
#include "broker/cli/command_line.hpp"
#include "broker/config/value.hpp"

namespace dunlin::commands {
namespace {

std::string path_of(const std::string& id) { return "/api/v1/clients/" + api::percent_encode(id); }

// Which clients to list. Empty: any.
struct client_filter {
  std::string prefix, contains, user, listener, address, topic;
  bool connected = false, offline = false;
  uint32_t most = 1000;
};

std::string query_of(const client_filter& f) {
  std::string out;
  const auto add = [&](const char* name, const std::string& value) {
    if (!value.empty()) out += std::string("&") + name + '=' + api::percent_encode(value);
  };
  add("prefix", f.prefix);
  add("contains", f.contains);
  add("userName", f.user);
  add("listener", f.listener);
  add("address", f.address);
  add("topic", f.topic);
  if (f.connected != f.offline) add("connected", f.connected ? "true" : "false");
  return out;
}

// Gets pages until there are enough clients or no more.
bool get_clients(const node_command& c, const client_filter& f, api::Clients& all) {
  constexpr uint32_t page_max = 1000;
  do {
    const uint32_t left = f.most - static_cast<uint32_t>(all.clients_size());
    const auto reply = ask(c, "GET",
                           "/api/v1/clients?max=" + std::to_string(std::min(left, page_max)) +
                               "&from=" + api::percent_encode(all.next()) + query_of(f));
    api::Clients page;
    if (!understood(reply, page)) return false;
    all.mutable_clients()->MergeFrom(page.clients());
    all.mutable_not_heard()->Swap(page.mutable_not_heard());
    all.set_next(page.next());
  } while (!all.next().empty() && static_cast<uint32_t>(all.clients_size()) < f.most);
  for (const auto& node : all.not_heard())
    std::cerr << "warning: node " << printable(node)
              << " did not respond: its clients are missing\n";
  if (!all.next().empty())
    std::cerr << "there are more than " << f.most << " clients. Hint: --max\n";
  return true;
}

int list(const node_command& c, const client_filter& f) {
  api::Clients all;
  if (!get_clients(c, f, all)) return failed;
  if (c.json)
    std::cout << api::to_json(all);
  else if (all.clients().empty())
    std::cout << "no client has a session" << (query_of(f).empty() ? "\n" : " that matches\n");
  else
    std::cout << clients_text({all.clients().begin(), all.clients().end()});
  return ok;
}

int list_subscribers(const node_command& c, const client_filter& f) {
  api::Clients all;
  if (!get_clients(c, f, all)) return failed;
  if (c.json) {
    std::cout << api::to_json(all);
    return ok;
  }
  api::Rules rules;
  if (!understood(ask(c, "GET", "/api/v1/rules"), rules)) return failed;
  const std::string text =
      subscribers_text({all.clients().begin(), all.clients().end()}, rules, f.topic);
  std::cout << (text.empty() ? "no client or rule receives messages on this topic\n" : text);
  return ok;
}

int show_client(const node_command& c, const std::string& id) {
  return show(c, path_of(id), client_text);
}

// For a remark, which is omitted if the node lacks the feature or the key lacks the permission.
bool get_quietly(const node_command& c, const std::string& path, google::protobuf::Message& to) {
  const auto reply = try_to_ask(c, "GET", path, "");
  return reply.ok() && reply->status == 200 && !api::from_answer(reply->body, to);
}

int show_pending(const node_command& c, const std::string& id) {
  const int code = show<api::PendingMessages>(
      c, path_of(id) + "/queue?max=1000", [](const api::PendingMessages& all) {
        return pending_text(all, static_cast<double>(wall_clock_ms()));
      });
  api::CommandList open;
  if (!c.json && get_quietly(c, path_of(id) + "/commands?open=true&max=1", open) &&
      !open.commands().empty())
    std::cout
        << "the client has open commands, which are not in the queue. Hint: dunlin commands list "
        << printable(id) << '\n';
  return code;
}

// The events alone can mislead: they expire, and a crash records no disconnect.
std::string connection_remark(const node_command& c, const std::string& id,
                              const api::ClientEvents& all) {
  api::Online now;
  if (std::ranges::count(all.not_heard(), std::string("(database)")) > 0 ||
      !get_quietly(c, path_of(id) + "/online", now))
    return "";
  if (now.online()) return "the client is online now\n";
  const std::string ms = std::to_string(static_cast<int64_t>(all.last_seen_ms()));
  api::ClientEvents last;
  if (!all.has_last_seen_ms() || !get_quietly(c, path_of(id) + "/events?sinceMs=" + ms, last) ||
      std::ranges::count(last.events(), std::string("disconnected"), &api::ClientEvent::what) > 0)
    return "";
  return "the client is offline since an unknown later time: the end of its connection was not "
         "recorded, as after a crash of its node\n";
}

// Turns a time, or a period before now, into milliseconds since the epoch.
std::string to_event_time(const std::string& given) {
  const auto to_text = [](int64_t ms) { return std::to_string(std::max<int64_t>(ms, 0)); };
  if (const auto ms = configuration::parse_utc(given)) return to_text(*ms);
  const auto s = configuration::parse_number(given, configuration::unit::seconds);
  if (!s || *s > UINT32_MAX)
    throw CLI::ValidationError(
        "write a period such as 2h, or a time in UTC such as 2027-01-31 or 2027-01-31T12:00:00Z");
  return to_text(wall_clock_ms() - static_cast<int64_t>(*s) * 1000);
}

struct event_filter {
  std::string id, since_ms, until_ms;
  bool messages = false;
  int most = 1000;
};

int show_events(const node_command& c, std::string path, const event_filter& f,
                const std::function<std::string(const api::ClientEvents&)>& text) {
  path += f.messages ? "/events?messages=true&" : "/events?";
  if (!f.since_ms.empty()) path += "sinceMs=" + f.since_ms + '&';
  if (!f.until_ms.empty()) path += "untilMs=" + f.until_ms + '&';
  api::ClientEvents all;
  do {
    std::string query = "max=" + std::to_string(std::min(f.most - all.events_size(), 1000));
    if (all.has_next()) query += "&from=" + api::percent_encode(all.next());
    api::ClientEvents older;
    if (!understood(ask(c, "GET", path + query), older)) return failed;
    older.mutable_events()->MergeFrom(all.events());
    if (older.not_heard().empty()) older.mutable_not_heard()->Swap(all.mutable_not_heard());
    all.Swap(&older);
  } while (all.has_next() && all.events_size() < f.most);
  std::cout << (c.json ? api::to_json(all) : text(all));
  return ok;
}

int show_client_events(const node_command& c, const event_filter& f) {
  return show_events(c, path_of(f.id), f, [&](const api::ClientEvents& all) {
    return events_text(all) + connection_remark(c, f.id, all) +
           (f.messages ? "" : "Hint: with history, --messages adds commands and messages\n");
  });
}

void add_event_commands(command_line& c, CLI::App& clients) {
  const auto f = std::make_shared<event_filter>();
  CLI::App& of_client = c.ask(clients, "events",
                              "show a client's connects, disconnects, denials and dropped messages",
                              [f](const node_command& n) { return show_client_events(n, *f); });
  of_client.add_option("ID", f->id, "the client ID")->required();
  of_client.add_flag("--messages", f->messages,
                     "also its commands and the messages of history.topics");
  of_client
      .add_option("--since", f->since_ms,
                  "the earliest time: 2h (ago), 2027-01-31 (0:00 UTC) or 2027-01-31T12:00:00+08:00")
      ->transform(to_event_time);
  of_client.add_option("--until", f->until_ms, "the latest time, in the same forms")
      ->transform(to_event_time);
  CLI::App& of_message =
      c.ask(c.group("messages", "look up a message in the history"), "events",
            "show who published a message or command, and who got or lost it",
            [f](const node_command& n) {
              return show_events(n, "/api/v1/messages/" + api::percent_encode(f->id), *f,
                                 message_events_text);
            });
  of_message.add_option("ID", f->id, "the message ID or command ID")->required();
  for (CLI::App* command : {&of_client, &of_message})
    command->add_option("--max", f->most, "how many of the latest events to show (default 1000)")
        ->check(CLI::PositiveNumber);
}

int disconnect(const node_command& c, const std::string& id) {
  api::Done done;
  if (!understood(ask(c, "DELETE", path_of(id)), done)) return failed;
  return report_done(c, done.count() ? "disconnected" : "it is not connected", done.count());
}

int end_session_of(const node_command& c, const std::string& id) {
  api::Done done;
  if (!understood(ask(c, "DELETE", path_of(id) + "/session"), done)) return failed;
  return report_done(c, "its session has ended");
}

void add_list(command_line& c, CLI::App& clients) {
  const auto f = std::make_shared<client_filter>();
  CLI::App& list_them = c.ask(clients, "list", "list the clients that have a session, on all nodes",
                              [f](const node_command& n) { return list(n, *f); });
  list_them.add_option("PREFIX", f->prefix, "a prefix of their client IDs");
  list_them.add_option("--contains", f->contains, "a substring of their client IDs");
  list_them.add_option("--user", f->user, "their user name");
  list_them.add_option("--listener", f->listener, "the name of the listener that they use");
  list_them.add_option("--address", f->address, "their address or network, such as 10.0.0.0/8");
  list_them.add_flag("--connected", f->connected, "only those that are connected");
  list_them.add_flag("--offline", f->offline, "only those that are not connected");
  list_them.add_option("--max", f->most, "how many to list (default 1000)")
      ->check(CLI::PositiveNumber);

  const auto s = std::make_shared<client_filter>();
  CLI::App& subscribers =
      c.ask(c.top(), "subscribers", "list the clients and rules that receive messages on a topic",
            [s](const node_command& n) { return list_subscribers(n, *s); });
  subscribers.add_option("TOPIC", s->topic, "the topic, for example sensors/1")->required();
  subscribers.add_option("--max", s->most, "how many clients to list (default 1000)")
      ->check(CLI::PositiveNumber);
}

}  // namespace

void add_client_commands(command_line& c) {
  CLI::App& clients = c.group("clients", "inspect or disconnect clients, or end their sessions");
  add_list(c, clients);
  const auto id = std::make_shared<std::string>();
  const auto add = [&](const char* name, const char* help,
                       int (*run)(const node_command&, const std::string&)) {
    c.ask(clients, name, help, [id, run](const node_command& n) { return run(n, *id); })
        .add_option("ID", *id, "the client ID")
        ->required();
  };
  add("show", "show one client's connection, queue and subscriptions", show_client);
  add_event_commands(c, clients);
  add("queue", "list the first 1000 messages in a client's queue, without payloads", show_pending);
  add("disconnect",
      "close a client's connection (reason 0x98); its session is kept, and it may reconnect",
      disconnect);
  add("end",
      "end a client's session, including its subscriptions and queue, and close its connection",
      end_session_of);
  add_retained_commands(c);
  add_share_commands(c);
}

}  // namespace dunlin::commands
