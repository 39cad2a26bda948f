// dunlin trace and slow.
#include <absl/strings/escaping.h>
#include <absl/time/time.h>
#include <signal.h>

#include <iostream>
#include <memory>
#include <thread>

#include "broker/cli/command_line.hpp"

namespace dunlin::commands {
namespace {

struct trace_command {
  std::string client;
  uint32_t seconds = 60;
  uint32_t payload_bytes = 0;
};

std::string time_of(double at_ms) {
  return absl::FormatTime("%H:%M:%E3S", absl::FromUnixMillis(static_cast<int64_t>(at_ms)),
                          absl::UTCTimeZone());
}

// 12:00:00.123 <- PUBLISH sensors/1 qos=1 id=7 bytes=29  payload of 9 bytes
std::string line_of(const api::TraceEvent& e) {
  std::string out = time_of(e.at_ms());
  if (e.packet().empty())
    out += " -- " + e.what();
  else
    out += (e.what() == "in" ? " <- " : " -> ") + e.packet();
  if (!e.topic().empty()) out += ' ' + printable(e.topic());
  if (e.has_qos()) out += " qos=" + std::to_string(e.qos());
  if (e.retain()) out += " retain";
  if (e.dup()) out += " dup";
  if (e.packet_id()) out += " id=" + std::to_string(e.packet_id());
  if (e.bytes() > 0) out += " bytes=" + number(e.bytes());
  if (!e.reason().empty()) out += ' ' + e.reason();
  if (!e.detail().empty()) out += "  " + printable(e.detail());
  if (e.has_payload()) out += "  \"" + printable(e.payload()) + '"';
  if (e.has_payload_base64()) out += "  0x" + absl::BytesToHexString(e.payload_base64());
  return out;
}

// On SIGINT and SIGTERM, ends the trace at the node. The long poll of follow() then returns.
void end_on_signal(const node_command& c, uint32_t id) {
  sigset_t s;
  ::sigemptyset(&s);
  ::sigaddset(&s, SIGINT);
  ::sigaddset(&s, SIGTERM);
  ::pthread_sigmask(SIG_BLOCK, &s, nullptr);
  std::thread([c, id, s] {
    int got = 0;
    ::sigwait(&s, &got);
    ask(c, "DELETE", "/api/v1/traces/" + std::to_string(id));
  }).detach();
}

int follow(const node_command& c, uint32_t id) {
  int64_t after = 0;
  for (;;) {
    const auto reply = ask(c, "GET",
                           "/api/v1/traces/" + std::to_string(id) +
                               "/events?max=500&wait=10s&after=" + std::to_string(after));
    if (!reply) return failed;
    if (reply->status == 404) return ok;  // ended by a signal, or by another operator
    api::TraceEvents page;
    if (reply->status != 200 || api::from_answer(reply->body, page)) return refused(*reply);
    if (page.lost() > 0)
      std::cout << "(" << static_cast<int64_t>(page.lost()) << " events were lost)\n";
    if (c.json && page.events_size() > 0) std::cout << reply->body;
    if (!c.json)
      for (const auto& e : page.events()) std::cout << line_of(e) << '\n';
    std::cout.flush();
    after = static_cast<int64_t>(page.next());
    if (page.over()) return ok;
  }
}

// Prints one line for each event, until the time is over or SIGINT or SIGTERM ends the trace.
int trace_client(const node_command& c, const trace_command& t) {
  api::TraceRequest what;
  what.set_client_id(t.client);
  what.set_duration_s(t.seconds);
  what.set_payload_bytes(t.payload_bytes);
  const auto reply = ask(c, "POST", "/api/v1/traces", api::to_request_json(what));
  api::Trace started;
  if (!understood(reply, started, 201)) return failed;
  end_on_signal(c, started.id());
  std::cerr << "trace " << started.id() << " of " << printable(t.client) << " for "
            << static_cast<int64_t>(started.remaining_s() + 0.5) << " s; Ctrl-C ends it\n";
  const int code = follow(c, started.id());
  ask(c, "DELETE",
      "/api/v1/traces/" + std::to_string(started.id()));  // it may have ended by itself
  return code;
}

int show_slow(const node_command& c, const std::string& by, uint32_t most) {
  const auto reply = ask(
      c, "GET",
      "/api/v1/slow-subscribers?by=" + api::percent_encode(by) + "&max=" + std::to_string(most));
  api::SlowSubscribers all;
  if (!understood(reply, all)) return failed;
  if (c.json) {
    std::cout << reply->body;
    return ok;
  }
  for (const std::string& node : all.not_heard())
    std::cout << "node " << printable(node) << " did not respond: its clients are missing\n";
  if (all.subscribers().empty()) {
    std::cout << "no subscriber is behind\n";
    return ok;
  }
  std::vector<row> rows{{"client", "address", "unsent", "queued", "in flight", "latency",
                         "behind for", "held", "dropped", "slow", "node"}};
  for (const auto& s : all.subscribers())
    rows.push_back({printable(s.client_id()),
                    s.is_group()          ? "-"
                    : s.address().empty() ? "offline"
                                          : s.address(),
                    bytes(s.unsent_bytes()),
                    number(s.queued_messages()) + " (" + bytes(s.queued_bytes()) + ")",
                    number(s.in_flight()), number(s.latency_ms()) + " ms",
                    number(s.behind_ms()) + " ms", number(s.held()), number(s.dropped()),
                    s.slow() ? "yes" : "no", s.node().empty() ? "-" : printable(s.node())});
  std::cout << table(rows);
  return ok;
}

}  // namespace

void add_trace_commands(command_line& c) {
  const auto t = std::make_shared<trace_command>();
  CLI::App& trace = c.group("trace", "show live what one client sends and receives");
  CLI::App& client =
      c.ask(trace, "client",
            "trace the client with this ID, which may connect later; Ctrl-C ends the trace",
            [t](const node_command& n) { return trace_client(n, *t); });
  client.add_option("ID", t->client, "the client ID")->required();
  add_seconds(client, "--seconds", t->seconds,
              "how long to trace (default 60; at most trace.seconds_max)");
  client.add_option("--payload", t->payload_bytes,
                    "bytes to show of each payload (default 0: none)");

  const auto by = std::make_shared<std::string>("bytes");
  const auto most = std::make_shared<uint32_t>(20);
  CLI::App& slow = c.ask(c.top(), "slow", "list subscribers that do not keep up, the worst first",
                         [by, most](const node_command& n) { return show_slow(n, *by, *most); });
  slow.add_option("--by", *by,
                  "sort by bytes, messages, latency, behind, held or dropped (default bytes)");
  slow.add_option("--max", *most, "how many to list (default 20)");
}

}  // namespace dunlin::commands
