// dunlin commands: send, show, list, cancel.
#include <absl/strings/escaping.h>

#include <chrono>
#include <iostream>
#include <iterator>
#include <memory>

#include "base/crypto.hpp"
#include "broker/cli/command_line.hpp"

namespace dunlin::commands {
namespace {

struct command_options {
  std::string client, id, topic, message, key, requirement, response_topic;
  uint32_t expiry_s = 0, wait_s = 0;
  bool only_open = false;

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
  if (o.expiry_s > 0) wanted.set_expiry_s(o.expiry_s);
  auto reply = ask(c, "PUT", o.path(), api::to_request_json(wanted));
  const auto until = std::chrono::steady_clock::now() + std::chrono::seconds(o.wait_s);
  for (api::Command now; read_command(reply, now); now.Clear()) {
    if (!now.final() && std::chrono::steady_clock::now() < until) {
      reply = ask(c, "GET", o.path() + "?wait=1s");
      continue;
    }
    std::cout << (c.json ? reply->body : command_text(now));
    if (o.wait_s == 0) return now.state() == "dropped" ? failed : ok;
    return now.state() == (o.response_topic.empty() ? "acknowledged" : "replied") ? ok : failed;
  }
  if (!reply || reply->status >= 500)
    std::cerr << "The command may be stored. Repeat it with --id " << printable(o.id) << '\n';
  return failed;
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

int list_client_commands(const node_command& c, const command_options& o) {
  const std::string path = o.list_path() + (o.only_open ? "?open=true&" : "?") + "max=1000&from=";
  api::CommandList all;
  do {
    api::CommandList page;
    if (!understood(ask(c, "GET", path + api::percent_encode(all.next())), page)) return failed;
    all.clear_next();
    all.MergeFrom(page);
  } while (!all.next().empty());
  std::vector<row> rows{{"command", "state", "attempts", "created", "topic"}};
  for (const api::Command& one : all.commands())
    rows.push_back({printable(one.command_id()), state_with_reason(one),
                    std::to_string(one.attempts()), utc(one.created_ms()), printable(one.topic())});
  std::cout << (c.json            ? api::to_json(all)
                : rows.size() > 1 ? table(rows)
                                  : "there are no commands\n");
  return ok;
}

}  // namespace

void add_commands_for_devices(command_line& c) {
  const auto o = std::make_shared<command_options>();
  CLI::App& group = c.group("commands", "send commands to a client, and see what became of them");
  CLI::App& send =
      c.ask(group, "send", "send a command; the exit code is 1 if it is dropped",
            [o, &group](const node_command& n) {
              return send_command(n, *o, group.get_subcommand("send")->count("MESSAGE") > 0);
            });
  CLI::App& one = c.ask(group, "show", "show the state of a command",
                        [o](const node_command& n) { return show(n, o->path(), command_text); });
  CLI::App& list = c.ask(group, "list", "list the commands of a client, oldest first",
                         [o](const node_command& n) { return list_client_commands(n, *o); });
  CLI::App& cancel = c.ask(group, "cancel", "cancel a queued command, or withdraw a sent one",
                           [o](const node_command& n) { return cancel_command(n, *o); });
  for (CLI::App* each : {&send, &one, &list, &cancel})
    each->add_option("CLIENT", o->client, "the client ID")->required();
  for (CLI::App* each : {&one, &cancel})
    each->add_option("ID", o->id, "the command ID")->required();
  list.add_flag("--open", o->only_open, "only commands that have no final state yet");
  send.add_option("TOPIC", o->topic, "the topic that the client sees")->required();
  send.add_option("MESSAGE", o->message, "the payload (default: standard input)");
  send.add_option("--id", o->id, "the command ID, which makes a repetition safe (default: random)");
  send.add_option("--key", o->key, "replace the client's queued and sent commands with this key");
  add_seconds(send, "--expiry", o->expiry_s,
              "the time until the deadline, such as 90s (default: commands.expiry_s)");
  send.add_option("--requires", o->requirement, "what the client must have now (default: session)")
      ->check(CLI::IsMember({"session", "connection", "nothing"}));
  send.add_option("--response-topic", o->response_topic, "await the client's reply on this topic");
  add_seconds(send, "--wait", o->wait_s,
              "wait this long, such as 10s; the exit code is 1 unless the PUBACK or the awaited "
              "reply came");
}

}  // namespace dunlin::commands
