#include "broker/operate/metrics/metrics.hpp"

#include <functional>

#include "base/version.hpp"
#include "broker/access/rights.hpp"
#include "broker/mqtt/packet.hpp"
#include "broker/mqtt/reason.hpp"
#include "broker/operate/metrics/prometheus_text.hpp"
#include "runtime/rule_refusals.hpp"
#include "runtime/waits.hpp"
#include "storage/open_writes.hpp"
#include "storage/repair_count.hpp"
#include "storage/sync_times.hpp"

namespace dunlin::metrics {

namespace {

using blocks = std::vector<const counters*>;
using getter = std::function<const relaxed_counter&(const counters&)>;

struct series {
  std::string label;  // value of the family's label; empty: none
  getter of;
  bool only_if_any = false;  // left out at zero, since there are many reasons and few occur
};
struct family {
  const char* name;
  metric_type type;
  const char* help;
  const char* label;
  std::vector<series> all;
};

getter one(relaxed_counter counters::*m) {
  return [m](const counters& c) -> const relaxed_counter& { return c.*m; };
}
std::vector<series> plain(relaxed_counter counters::*m) { return {{"", one(m)}}; }

std::vector<series> by_type(counters_by_type counters::*m) {
  constexpr const char* names[] = {"connect",  "connack", "publish",   "puback",     "pubrec",
                                   "pubrel",   "pubcomp", "subscribe", "suback",     "unsubscribe",
                                   "unsuback", "pingreq", "pingresp",  "disconnect", "auth"};
  std::vector<series> out;
  for (uint8_t i = 1; i <= 15; ++i)
    out.push_back({names[i - 1], [m, i](const counters& c) -> const relaxed_counter& {
                     return (c.*m)[static_cast<mqtt::packet_type>(i)];
                   }});
  return out;
}

std::vector<series> by_qos(counters_by_qos counters::*m) {
  std::vector<series> out;
  for (uint8_t q = 0; q < 3; ++q)
    out.push_back({std::to_string(q),
                   [m, q](const counters& c) -> const relaxed_counter& { return (c.*m)[q]; }});
  return out;
}

std::vector<series> by_reason(counters_by_reason counters::*m) {
  std::vector<series> out;
  constexpr uint8_t first = 0x80;
  constexpr auto last = static_cast<uint8_t>(mqtt::reason::wildcard_subscriptions_not_supported);
  for (uint8_t r = first; r <= last; ++r)
    out.push_back({std::string(mqtt::to_string(static_cast<mqtt::reason>(r))),
                   [m, r](const counters& c) -> const relaxed_counter& {
                     return (c.*m)[static_cast<mqtt::reason>(r)];
                   },
                   true});
  return out;
}

std::vector<series> disconnects() {
  std::vector<series> out = by_reason(&counters::disconnects);
  out.push_back({"client", one(&counters::disconnected_by_client)});
  out.push_back({"connection_lost", one(&counters::connections_lost)});
  out.push_back({"connect_timeout", one(&counters::connect_timeouts)});
  return out;
}

std::vector<series> drops() {
  constexpr const char* names[] = {"no_subscriber", "queue_full",    "slow_subscriber",
                                   "too_large",     "session_ended", "not_connected",
                                   "memory_full",   "session_failed"};
  static_assert(std::size(names) == drop_reasons);
  std::vector<series> out;
  for (size_t i = 0; i < drop_reasons; ++i)
    out.push_back({names[i], [i](const counters& c) -> const relaxed_counter& {
                     return c.dropped[static_cast<drop_reason>(i)];
                   }});
  return out;
}

std::vector<series> control_characters() {
  const auto of = [](size_t place) {
    return [place](const counters& c) -> const relaxed_counter& {
      return c.control_characters[place];
    };
  };
  return {{"topic", of(0)}, {"property", of(1)}};
}

std::vector<series> forbidden() {
  std::vector<series> out;
  for (const auto a : {access::act::connect, access::act::publish, access::act::subscribe})
    out.push_back({std::string(to_string(a)),
                   [a](const counters& c) -> const relaxed_counter& { return c.forbidden[a]; }});
  return out;
}

std::vector<family> network_families() {
  constexpr auto counter = metric_type::counter, gauge = metric_type::gauge;
  return {
      {"dunlin_connections", gauge, "Open network connections.", "", plain(&counters::connections)},
      {"dunlin_connections_total", counter, "Network connections accepted.", "",
       plain(&counters::connections_total)},
      {"dunlin_peer_connections", gauge, "Connections with other nodes of the cluster.", "",
       plain(&counters::peer_connections)},
      {"dunlin_peer_bytes_received_total", counter, "Bytes from other nodes.", "",
       plain(&counters::peer_bytes_received)},
      {"dunlin_peer_bytes_sent_total", counter, "Bytes to other nodes.", "",
       plain(&counters::peer_bytes_sent)},
      {"dunlin_connects_refused_total", counter, "CONNECT packets rejected with an error.",
       "reason", by_reason(&counters::connects_refused)},
      {"dunlin_disconnects_total", counter,
       "Connections that ended: client (DISCONNECT), connection_lost, connect_timeout, or the "
       "node's reason.",
       "reason", disconnects()},
      {"dunlin_packets_received_total", counter, "MQTT packets from clients.", "type",
       by_type(&counters::packets_received)},
      {"dunlin_packets_sent_total", counter, "MQTT packets to clients.", "type",
       by_type(&counters::packets_sent)},
      {"dunlin_bytes_received_total", counter, "MQTT bytes received from clients.", "",
       plain(&counters::bytes_received)},
      {"dunlin_bytes_sent_total", counter, "MQTT bytes sent to clients.", "",
       plain(&counters::bytes_sent)},
  };
}

std::vector<family> message_families() {
  constexpr auto counter = metric_type::counter, gauge = metric_type::gauge;
  return {
      {"dunlin_messages_received_total", counter, "PUBLISH packets from clients.", "qos",
       by_qos(&counters::received)},
      {"dunlin_messages_sent_total", counter, "PUBLISH packets to clients.", "qos",
       by_qos(&counters::sent)},
      {"dunlin_messages_published_total", counter,
       "Message copies, one for each receiver: equals delivered + queued + expired + refused + "
       "dropped.",
       "", plain(&counters::published)},
      {"dunlin_messages_delivered_total", counter,
       "Message copies written (QoS 0) or acknowledged (QoS 1, 2, rules).", "",
       plain(&counters::delivered)},
      {"dunlin_messages_queued", gauge, "Message copies that are in flight or queued.", "",
       plain(&counters::queued)},
      {"dunlin_messages_expired_total", counter, "Message copies that expired before delivery.", "",
       plain(&counters::expired)},
      {"dunlin_messages_refused_total", counter,
       "Messages rejected by a limit, an ACL or their receiver.", "", plain(&counters::refused)},
      {"dunlin_messages_dropped_total", counter,
       "Message copies that the node dropped; docs/operate/monitoring.md explains the reasons.",
       "reason", drops()},
      {"dunlin_sessions", gauge, "Sessions, connected or not.", "", plain(&counters::sessions)},
      {"dunlin_subscriptions", gauge, "Subscriptions of all sessions.", "",
       plain(&counters::subscriptions)},
      {"dunlin_retained_messages", gauge, "Retained messages.", "",
       plain(&counters::retained_messages)},
      {"dunlin_retained_bytes", gauge, "Bytes of retained messages.", "",
       plain(&counters::retained_bytes)},
      {"dunlin_retained_refused_total", counter, "Messages not retained because of a limit.", "",
       plain(&counters::retained_refused)},
      {"dunlin_delayed_received_total", counter, "Messages to $delayed/... that were accepted.", "",
       plain(&counters::received_delayed)},
      {"dunlin_delayed_published_total", counter, "Delayed messages that became due.", "",
       plain(&counters::delayed_published)},
      {"dunlin_delayed_lost_total", counter,
       "Delayed messages that were still pending when the node stopped.", "",
       plain(&counters::delayed_lost)},
      {"dunlin_delayed_messages", gauge, "Pending delayed messages.", "",
       plain(&counters::delayed)},
      {"dunlin_delayed_bytes", gauge, "Bytes of delayed messages.", "",
       plain(&counters::delayed_bytes)},
      {"dunlin_forwarded_total", counter, "Messages sent to other nodes, once for each node.", "",
       plain(&counters::forwarded)},
      {"dunlin_forwards_dropped_total", counter, "QoS 0 messages dropped for an unresponsive node.",
       "", plain(&counters::forwards_dropped)},
      {"dunlin_forwards_lost_total", counter,
       "Messages discarded because their destination node did not recover in time.", "",
       plain(&counters::forwards_lost)},
      {"dunlin_orphaned_wills", gauge,
       "Wills of a dead node's clients that this node will publish.", "",
       plain(&counters::orphaned_wills)},
      {"dunlin_publishers_held_total", counter,
       "Times a slow receiver or a long queue caused back-pressure.", "",
       plain(&counters::publishers_held)},
  };
}

std::vector<family> guard_families() {
  constexpr auto counter = metric_type::counter;
  return {
      {"dunlin_forbidden_total", counter,
       "CONNECTs, messages and subscriptions denied by the ACL of the client's role.", "act",
       forbidden()},
      {"dunlin_control_characters_total", counter,
       "Messages with a control character, which MQTT receivers get without that property, or not "
       "at all.",
       "in", control_characters()},
      {"dunlin_banned_connections_total", counter,
       "Connections closed unread because their address is banned.", "",
       plain(&counters::banned_peers)},
      {"dunlin_rate_holds_total", counter, "Times a client was throttled by a rate limit.", "",
       plain(&counters::rate_holds)},
      {"dunlin_overload_holds_total", counter,
       "Times a busy publisher was throttled by overload protection.", "",
       plain(&counters::overload_holds)},
  };
}

const std::vector<family>& table() {
  static const std::vector<family> all = [] {
    std::vector<family> families = network_families();
    for (family& f : message_families()) families.push_back(std::move(f));
    for (family& f : guard_families()) families.push_back(std::move(f));
    return families;
  }();
  return all;
}

int64_t sum(const blocks& reactors, const getter& of) {
  uint64_t n = 0;  // may wrap: a connection that moved counts up on one reactor and down on another
  for (const auto* c : reactors) n += of(*c).value();
  return static_cast<int64_t>(n);
}

void write_table(text_writer& w, const blocks& reactors) {
  for (const auto& f : table()) {
    w.family(f.name, f.type, f.help);
    for (const auto& s : f.all) {
      const int64_t n = sum(reactors, s.of);
      if (n == 0 && s.only_if_any) continue;
      w.sample(s.label.empty() ? labels{} : labels{{f.label, s.label}}, n);
    }
  }
}

void write_reactors(text_writer& w, const blocks& reactors) {
  const auto each = [&](const char* name, metric_type t, const char* help,
                        relaxed_counter counters::*m, double unit) {
    w.family(name, t, help);
    for (size_t i = 0; i < reactors.size(); ++i) {
      const uint64_t n = (reactors[i]->*m).value();
      const std::string id = std::to_string(i);
      if (unit == 1)
        w.sample({{"reactor", id}}, static_cast<int64_t>(n));
      else
        w.sample({{"reactor", id}}, static_cast<double>(n) * unit);
    }
  };
  each("dunlin_reactor_turns_total", metric_type::counter, "Iterations of a reactor's event loop.",
       &counters::turns, 1);
  each("dunlin_reactor_busy_seconds_total", metric_type::counter,
       "Time that a reactor spent working, not waiting.", &counters::busy_ns, 1e-9);
  each("dunlin_reactor_turn_max_seconds", metric_type::gauge,
       "Longest event loop iteration of the last ten seconds, which delayed the reactor's other "
       "work.",
       &counters::turn_max_ns, 1e-9);
}

void write_gates(text_writer& w, const wait_totals& t) {
  const auto each = [&](const char* name, const char* help, uint64_t lasting_wait::*figure,
                        double scale) {
    w.family(name, metric_type::gauge, help);
    for (const lasting_wait& g : t.gates)
      w.sample(
          {{"kind", wait_cause_names[static_cast<size_t>(g.cause)]}, {"receiver", g.subscriber}},
          static_cast<double>(g.*figure) * scale);
  };
  each("dunlin_gate_waiting_publishers",
       "Publishers that wait for a crowded subscriber or rule, for up to 100 of those.",
       &lasting_wait::waiting, 1);
  each("dunlin_gate_admitted_per_second", "Messages that the gate of that receiver admits.",
       &lasting_wait::admitted_per_s, 1);
  each("dunlin_gate_oldest_wait_seconds", "How long the oldest message has waited at that gate.",
       &lasting_wait::oldest_ms, 1e-3);
  w.family("dunlin_messages_forgotten_total", metric_type::counter,
           "Unacknowledged messages that were not routed, because their connection ended while "
           "they waited at a gate.");
  w.sample({}, static_cast<int64_t>(t.forgotten));
}

void write_waits(text_writer& w) {
  const wait_totals t = wait_gauge::totals();
  write_gates(w, t);
  w.family("dunlin_publishers_waiting", metric_type::gauge,
           "Publishers, nodes and inbound rules that wait for the rate of a long queue.");
  w.sample({}, static_cast<int64_t>(t.waiting[static_cast<size_t>(wait_cause::subscriber)]));
  constexpr auto first_stage = static_cast<size_t>(wait_cause::tls);
  w.family("dunlin_connects_waiting", metric_type::gauge,
           "Connecting clients that wait in a stage: tls (the handshake), password (its check), "
           "login_service (the authentication service) or session.");
  for (size_t i = first_stage; i < wait_cause_names.size(); ++i)
    w.sample({{"stage", wait_cause_names[i]}}, static_cast<int64_t>(t.waiting[i]));
  w.family("dunlin_connects_abandoned_total", metric_type::counter,
           "Connecting clients that gave up while they waited in a stage.");
  for (size_t i = first_stage; i < wait_cause_names.size(); ++i)
    w.sample({{"stage", wait_cause_names[i]}}, static_cast<int64_t>(t.abandoned[i]));
}

void write_times(text_writer& w, const blocks& reactors) {
  const auto of_reactors = [&](const char* name, const char* help, histogram counters::*m) {
    std::vector<const histogram*> all;
    for (const counters* c : reactors) all.push_back(&(c->*m));
    w.family(name, metric_type::histogram, help);
    w.sample({}, all);
  };
  of_reactors("dunlin_publish_accept_seconds",
              "Latency from reading a message to its PUBACK or PUBREC (QoS 0: to the equivalent "
              "point); sampled.",
              &counters::accept_times);
  of_reactors("dunlin_publish_deliver_seconds",
              "Latency from reading a message to writing it to a connected subscriber; sampled.",
              &counters::delivery_times);
  w.family("dunlin_disk_sync_seconds", metric_type::histogram,
           "Time that a database took to sync a write to the disk.");
  w.sample({}, {&storage::sync_times});
  w.family("dunlin_disk_oldest_write_seconds", metric_type::gauge,
           "Age of the oldest write or sync that the disk has not finished; 0 if there is none.");
  w.sample({}, std::chrono::duration<double>(storage::open_write::oldest()).count());
  w.family("dunlin_disk_repairs_total", metric_type::counter,
           "Times a database found corrupt files. Unreadable data is lost.");
  w.sample({}, static_cast<int64_t>(storage::repair_count.load()));
}

void write_filtered(text_writer& w, const std::vector<rules::rule_status>& all) {
  w.family("dunlin_rule_filtered_total", metric_type::counter,
           "Messages that a rule's condition kept out: no_match, not_json or too_large.");
  for (const auto& r : all) {
    if (r.condition.empty() && r.no_match + r.not_json + r.too_large == 0) continue;
    for (const auto& [reason, count] :
         {std::pair{"no_match", r.no_match}, {"not_json", r.not_json}, {"too_large", r.too_large}})
      w.sample({{"rule", r.id}, {"reason", reason}}, static_cast<int64_t>(count));
  }
}

void write_rules(text_writer& w, const std::vector<rules::rule_status>& all) {
  using status = rules::rule_status;
  const auto each = [&](const char* name, metric_type t, const char* help, const auto& of) {
    w.family(name, t, help);
    for (const auto& r : all) w.sample({{"rule", r.id}}, of(r));
  };
  const auto count = [](uint64_t status::*m) {
    return [m](const status& r) { return static_cast<int64_t>(r.*m); };
  };
  constexpr auto counter = metric_type::counter, gauge = metric_type::gauge;
  each("dunlin_rule_taken_total", counter, "Messages that a rule accepted.", count(&status::taken));
  each("dunlin_rule_sent_total", counter, "Messages that a rule forwarded.", count(&status::sent));
  each("dunlin_rule_refused_total", counter, "Messages that a rule rejected.",
       count(&status::refused));
  each("dunlin_rule_refusing", gauge,
       "1 while an outbound or status rule rejects messages, also by exceeding "
       "limits.rule_timeout_ms.",
       [](const status& r) { return static_cast<int64_t>(!refusal_cause_of(r.id).empty()); });
  each("dunlin_rule_dropped_total", counter,
       "Messages that a rule with when_blocked: drop skipped, because its spool was full.",
       count(&status::dropped));
  write_filtered(w, all);
  each("dunlin_rule_dead_letters_total", counter, "Messages set aside as dead letters.",
       count(&status::dead_letters));
  each("dunlin_rule_dead_letters_dropped_total", counter,
       "Dead letters deleted to make room for newer ones.", count(&status::dead_letters_dropped));
  each("dunlin_rule_expired_total", counter, "Messages that expired in a rule.",
       count(&status::expired));
  each("dunlin_rule_damaged_total", counter, "Messages lost to corruption of a rule's spool.",
       count(&status::damaged));
  each("dunlin_rule_lag", gauge, "Messages that a rule has accepted and not yet forwarded.",
       count(&status::lag));
  each("dunlin_rule_oldest_seconds", gauge,
       "Age of the oldest message that a rule has not yet forwarded. For an inbound rule, at least "
       "the time for which it could not read from a broker.",
       [](const status& r) { return static_cast<double>(r.oldest_ms) / 1000; });
  each("dunlin_rule_backlog", gauge,
       "Messages in the backend that an inbound rule has not acknowledged; 0 if unknown.",
       count(&status::backlog));
  each("dunlin_rule_spool_bytes", gauge, "Bytes of a rule's spool on disk.",
       count(&status::spool_bytes));
  w.family("dunlin_rule_send_seconds", metric_type::histogram,
           "Latency from storing a message to the queue's acknowledgement, for the oldest message "
           "of each batch.");
  for (const auto& r : all)
    if (r.send_times) w.sample({{"rule", r.id}}, {r.send_times.get()});
  w.family("dunlin_rule_state", gauge, "1 for the current state of a rule.");
  for (const auto& r : all)
    for (const char* s : {"running", "retrying", "misconfigured", "paused", "draining", "removed",
                          "stopped", "unresponsive", "standby", "blocked"})
      w.sample({{"rule", r.id}, {"state", s}}, static_cast<int64_t>(r.state == s));
}

void write_process(text_writer& w, const process_usage& p) {
  constexpr auto counter = metric_type::counter, gauge = metric_type::gauge;
  w.family("dunlin_info", gauge, "Always 1; the label has the version.");
  w.sample({{"version", version}}, int64_t{1});
  w.family("process_cpu_seconds_total", counter, "CPU time of the process.");
  w.sample({}, p.cpu_s);
  w.family("process_resident_memory_bytes", gauge, "Resident memory of the process.");
  w.sample({}, p.resident_bytes);
  w.family("process_virtual_memory_bytes", gauge, "Virtual memory of the process.");
  w.sample({}, p.virtual_bytes);
  w.family("process_open_fds", gauge,
           "Open file descriptors. Before Linux 6.2, a count above 255 lags by one scrape.");
  w.sample({}, p.open_fds);
  w.family("process_max_fds", gauge, "Maximum number of open file descriptors.");
  w.sample({}, p.max_fds);
  w.family("process_threads", gauge, "Threads of the process.");
  w.sample({}, p.threads);
  w.family("process_start_time_seconds", gauge, "When the process started, since the epoch.");
  w.sample({}, p.start_s);
}

}  // namespace

std::string render(const blocks& reactors, const std::vector<rules::rule_status>& rules,
                   const process_usage& process, const counters* more) {
  text_writer w;
  blocks all = reactors;
  if (more != nullptr) all.push_back(more);
  write_table(w, all);
  write_reactors(w, reactors);
  write_waits(w);
  write_times(w, reactors);
  write_rules(w, rules);
  write_process(w, process);
  return w.take();
}

int64_t total(const blocks& reactors, relaxed_counter counters::*which) {
  return sum(reactors, one(which));
}

}  // namespace dunlin::metrics
