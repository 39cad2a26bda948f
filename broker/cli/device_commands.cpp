// dunlin commands: send, show, list, cancel.
#include <absl/strings/escaping.h>
#include <absl/strings/str_cat.h>

#include <chrono>
#include <iostream>
#include <iterator>
#include <memory>

#include "base/crypto.hpp"
#include "broker/cli/command_line.hpp"
#include "broker/cli/fleet_send.hpp"

namespace dunlin::commands {
namespace {

struct command_options {
  std::string client, id, topic, message, key, requirement, response_topic;
  uint32_t expiry_s = 0, wait_s = 0;
  uint32_t attempts_max = 0;
  std::optional<std::string> user;
  bool only_open = false, all = false;
  std::string state;
  uint32_t listed_max = 1000;
  fleet_options fleet;

  std::string list_path() const {
    return "/api/v1/clients/" + api::percent_encode(client) + "/commands";
  }
  std::string path() const { return list_path() + '/' + api::percent_encode(id); }
};

std::string state_with_reason(const api::Command& c) {
  return c.reason().empty() ? c.state() : c.state() + " (" + c.reason() + ')';
}

std::string command_text(const api::Command& c) {
  std::vector<row> rows{{"command", printable(c.command_id())},
                        {"state", state_with_reason(c)},
                        {"topic", printable(c.topic())},
                        {"attempts", std::to_string(c.attempts())},
                        {"created", utc(c.created_ms())}};
  if (c.attempts() > 0) rows.push_back({"sent", utc(c.sent_ms())});
  rows.push_back(c.final() ? row{"finished", utc(c.finished_ms())}
                           : row{"expires", utc(c.expires_ms())});
  if (!c.key().empty()) rows.push_back({"key", printable(c.key())});
  if (!c.replaced_by().empty()) rows.push_back({"replaced by", printable(c.replaced_by())});
  if (c.reply().has_payload()) rows.push_back({"reply", printable(c.reply().payload())});
  if (c.reply().has_payload_base64())
    rows.push_back({"reply (base64)", crypto::to_base64(c.reply().payload_base64())});
  return table(rows);
}

bool read_command(const std::optional<api::http_reply>& r, api::Command& to) {
  return understood(r, to, r && r->status / 100 == 2 ? r->status : 200);
}

int send_command(const node_command& c, command_options o, bool has_message) {
  if (!has_message) o.message.assign(std::istreambuf_iterator<char>(std::cin), {});
  if (o.id.empty()) o.id = absl::BytesToHexString(crypto::random_bytes(16));
  api::CommandRequest wanted;
  wanted.set_topic(o.topic);
  wanted.set_payload_base64(o.message);
  wanted.set_requirement(o.requirement);
  wanted.set_response_topic(o.response_topic);
  if (!o.key.empty()) wanted.set_key(o.key);
  if (o.user) wanted.set_user(*o.user);
  if (o.attempts_max > 0) wanted.set_attempts_max(o.attempts_max);
  if (o.expiry_s > 0) wanted.set_expiry_s(o.expiry_s);
  if (!o.fleet.file.empty())
    return send_to_fleet(c, o.fleet, o.id, wanted, std::chrono::seconds(o.wait_s));
  auto reply = ask(c, "PUT", o.path(), api::to_request_json(wanted));
  const auto until = std::chrono::steady_clock::now() + std::chrono::seconds(o.wait_s);
  for (api::Command now; read_command(reply, now); now.Clear()) {
    if (!now.final() && std::chrono::steady_clock::now() < until) {
      reply = ask(c, "GET", o.path() + "?wait=1s");
      continue;
    }
    std::cout << (c.json ? reply->body : command_text(now));
    return is_send_success(now.state(), wanted, o.wait_s > 0) ? ok : failed;
  }
  if (!reply || reply->status >= 500)
    std::cerr << "The command may be stored. Repeat it with --id " << printable(o.id) << '\n';
  return failed;
}

int usage_error(const char* what) {
  std::cerr << what << '\n';
  return wrong_configuration;
}

// With --clients there is no CLIENT, so the parser has put each argument one place too early.
int check_and_send(const node_command& c, command_options o, const CLI::App& send) {
  const size_t arguments = send.count("CLIENT") + send.count("TOPIC") + send.count("MESSAGE");
  if (send.count("--clients") == 0) {
    if (arguments < 2) return usage_error("CLIENT and TOPIC are required");
    return send_command(c, std::move(o), arguments == 3);
  }
  if (o.fleet.dry_run && arguments < 3) {
    api::CommandRequest topics;
    topics.set_topic(o.client);
    topics.set_response_topic(o.response_topic);
    return show_fleet(c, o.fleet, topics);
  }
  if (arguments == 0 || arguments == 3 || o.fleet.file.empty())
    return usage_error("write --clients FILE TOPIC [MESSAGE], without a CLIENT");
  if (o.id.empty())
    return usage_error("--clients needs --id, which makes a repetition safe. Hint: --id update-7");
  if (o.fleet.file == "-" && arguments == 1)
    return usage_error("--clients - reads standard input, so give the MESSAGE as an argument");
  o.message = std::exchange(o.topic, o.client);
  return send_command(c, std::move(o), arguments == 2);
}

int cancel_command(const node_command& c, const command_options& o) {
  const auto reply = ask(c, "DELETE", o.path());
  api::Command now;
  if (!read_command(reply, now)) return failed;
  if (c.json)
    std::cout << reply->body;
  else
    std::cout << (now.final()
                      ? "cancelled\n"
                      : "withdrawn: it will not be sent again, but the client may have it\n");
  return ok;
}

// Reads all pages, or the first `most` commands. False: it has printed an error.
bool read_command_pages(const node_command& c, const std::string& path, int64_t most,
                        api::CommandList& all) {
  constexpr int64_t page_max = 1000;
  do {
    const std::string page_path =
        absl::StrCat(path, "max=", std::min(page_max, most - all.commands_size()),
                     "&from=", api::percent_encode(all.next()));
    api::CommandList page;
    if (!understood(ask(c, "GET", page_path), page)) return false;
    all.clear_next();
    all.MergeFrom(page);
  } while (!all.next().empty() && all.commands_size() < most);
  return true;
}

int cancel_open_commands(const node_command& c, const command_options& o) {
  const std::string path = o.client.empty() ? "/api/v1/commands" : o.list_path();
  api::CommandList open;
  if (!read_command_pages(c, path + "?open=true&", INT64_MAX, open)) return failed;
  return cancel_listed(c, o.fleet, open);
}

int check_and_cancel(const node_command& c, const command_options& o, const CLI::App& cancel) {
  const size_t arguments = cancel.count("CLIENT") + cancel.count("ID") + cancel.count("--id");
  if (o.all) {
    if (arguments != (o.client.empty() ? 0u : 1u))  // such as an unset variable for CLIENT
      return usage_error("write --all alone, or with one CLIENT");
    return cancel_open_commands(c, o);
  }
  if (cancel.count("--clients") == 0)
    return arguments == 2 ? cancel_command(c, o) : usage_error("CLIENT and ID are required");
  const std::string& id = cancel.count("--id") > 0 ? o.id : o.client;
  if (arguments != 1 || id.empty() || o.fleet.file.empty())
    return usage_error("write --clients FILE --id ID, without a CLIENT");
  return o.fleet.dry_run ? show_fleet(c, o.fleet) : cancel_for_fleet(c, o.fleet, id);
}

int list_stored_commands(const node_command& c, const command_options& o) {
  const bool of_all = o.client.empty();
  std::string path = of_all ? "/api/v1/commands?state=" + api::percent_encode(o.state) +
                                  "&commandId=" + api::percent_encode(o.id) + '&'
                            : o.list_path() + '?';
  if (o.only_open) path += "open=true&";
  api::CommandList all;
  if (!read_command_pages(c, path, of_all ? o.listed_max : INT64_MAX, all)) return failed;
  if (!all.next().empty()) std::cerr << "There may be more commands. Hint: raise --max\n";

  std::vector<row> rows{{"client", "command", "state", "attempts", "created", "topic"}};
  for (const api::Command& one : all.commands())
    rows.push_back({printable(one.client_id()), printable(one.command_id()), state_with_reason(one),
                    std::to_string(one.attempts()), utc(one.created_ms()), printable(one.topic())});
  if (!of_all)
    for (row& r : rows) r.erase(r.begin());
  std::cout << (c.json            ? api::to_json(all)
                : rows.size() > 1 ? table(rows)
                                  : "there are no commands\n");
  return ok;
}

void add_client_selection(CLI::App& to, command_options& o) {
  to.add_option("CLIENT", o.client, "the client ID; omit it with --clients");
  CLI::Option* file = to.add_option("--clients", o.fleet.file,
                                    "address all clients in this file (one ID per line, CSV, or a "
                                    "saved listing; -: standard input); needs --id")
                          ->type_name("FILE");
  to.add_option("--column", o.fleet.column, "the column with the IDs (default: client_id)")
      ->needs(file);
  to.add_option("--parallel", o.fleet.parallel, "concurrent requests for --clients (default: 32)")
      ->check(CLI::Range(1, 1000))
      ->needs(file);
  to.add_flag("--dry-run", o.fleet.dry_run, "only print the client IDs that --clients addresses")
      ->needs(file);
}

void add_command_filters(CLI::App& list, command_options& o) {
  CLI::Option* client = list.add_option("CLIENT", o.client, "the client ID (default: all clients)");
  list.add_option("--state", o.state, "without CLIENT: only commands in this state")
      ->excludes(client);
  list.add_option("--id", o.id, "without CLIENT: only commands with this ID")->excludes(client);
  list.add_option("--max", o.listed_max,
                  "without CLIENT: the most commands to list (default: 1000)")
      ->check(CLI::Range(1, 10'000'000))
      ->excludes(client);
}

}  // namespace

void add_commands_for_devices(command_line& c) {
  const auto o = std::make_shared<command_options>();
  CLI::App& group = c.group("commands", "send commands to clients, and see what became of them");
  CLI::App& send = c.ask(group, "send", "send a command; the exit code is 1 if it is dropped",
                         [o, &group](const node_command& n) {
                           return check_and_send(n, *o, *group.get_subcommand("send"));
                         });
  CLI::App& one = c.ask(group, "show", "show the state of a command",
                        [o](const node_command& n) { return show(n, o->path(), command_text); });
  CLI::App& list = c.ask(
      group, "list", "list the commands of all clients, grouped by client, or those of one by age",
      [o](const node_command& n) { return list_stored_commands(n, *o); });
  CLI::App& cancel = c.ask(group, "cancel", "cancel a queued command, or withdraw a sent one",
                           [o, &group](const node_command& n) {
                             return check_and_cancel(n, *o, *group.get_subcommand("cancel"));
                           });
  one.add_option("CLIENT", o->client, "the client ID")->required();
  one.add_option("ID", o->id, "the command ID")->required();
  add_client_selection(send, *o);
  add_client_selection(cancel, *o);
  cancel.add_option("ID", o->id, "the command ID");
  cancel.add_option("--id", o->id, "the command ID, in place of the argument");
  cancel.add_flag("--all", o->all, "all queued and sent commands, or those of CLIENT")
      ->excludes("--clients");
  add_command_filters(list, *o);
  list.add_flag("--open", o->only_open, "only commands that have no final state yet");
  send.add_option("TOPIC", o->topic,
                  "the topic that the client sees (required); with --clients, a level %c becomes "
                  "each client's ID, also in --response-topic");
  send.add_flag("--literal-topic", o->fleet.literal_topic, "send the levels %c and %u as they are")
      ->needs("--clients");
  send.add_option("MESSAGE", o->message, "the payload (default: standard input)");
  send.add_option("--id", o->id, "the command ID, which makes a repetition safe (default: random)");
  send.add_option("--key", o->key, "replace the client's queued and sent commands with this key");
  add_seconds(send, "--expiry", o->expiry_s,
              "the time until the deadline, such as 90s (default: commands.expiry_s)");
  send.add_option("--requires", o->requirement, "what the client must have now (default: session)")
      ->check(CLI::IsMember({"session", "connection", "nothing"}));
  send.add_option("--response-topic", o->response_topic, "await the client's reply on this topic");
  send.add_option("--attempts-max", o->attempts_max,
                  "transmit it at most this often (default: commands.attempts_max)")
      ->check(CLI::Range(1u, UINT32_MAX));
  send.add_option_function<std::string>(
      "--user", [o](const std::string& name) { o->user = name; },
      "deliver it only to a client that has authenticated as this user");
  add_seconds(send, "--wait", o->wait_s,
              "wait this long, such as 10s; the exit code is 1 unless the PUBACK or the awaited "
              "reply came");
}

}  // namespace dunlin::commands
