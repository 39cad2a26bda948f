#include "load/options.hpp"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <fstream>
#include <map>

#include "load/fleet_options.hpp"
#include "load/message.hpp"

namespace dunlin::load {
namespace {

constexpr const char* examples = R"(Scenarios:
  connect    --clients N [--hold S]          connection rate, then memory of each idle connection
  subscribe  --clients N --per-client S      subscription rate, memory of each, then a message each
  fan-in     --publishers N --subscribers M  one topic per publisher, to every subscriber
  fan-out    --subscribers N [--topics T]    each topic to N subscribers
  pairs      --pairs N [--p2p PARENT]        2N clients, each sends to its partner
  shared     --publishers N --subscribers M  each message to one member of $share/GROUP
  retained   --messages N --subscribers M    N retained messages, then M that get all
  rules      --topic T [--verify-embedded U] into a rule, read back from its queue
  failover   --pairs N [--abandon M]         persistent sessions under faults that you inject
  fleet      --devices N [--credentials F]   devices report, receive commands and reconnect
  driven     --devices N [--credentials F]   devices follow instructions from standard input

Examples:
  dunlin-load fleet --devices 5000 --user meter%n --password secret-%n --backend-user app
  dunlin-load fan-in --qos 1 --window 32 --pid $(pidof dunlin)
  dunlin-load fan-in --qos 1 --rate 10000 --goal-p99 5   # latency counts from when it was due
  dunlin-load pairs --pairs 500 --p2p chat --qos 1 --window 4
  dunlin-load fan-out --subscribers 1000 --target 127.0.0.1:1883,127.0.0.1:1884
  dunlin-load fan-in --target 127.0.0.1:1883 --subscriber-target 127.0.0.1:1884  # forwarding
  dunlin-load connect --clients 18000 --per-address 5000 --connect-rate 5000 --json -
  dunlin-load fan-in --target wss://localhost:8084/mqtt --ca ca.pem
  dunlin-load rules --topic sensors --verify-embedded http://127.0.0.1:8080 --queue sensors_up
  dunlin-load failover --abandon 30 --target 127.0.0.1:1883,127.0.0.1:1893,127.0.0.1:1903

Exit codes: 0 every message is accounted for; 1 invalid usage, or a client could not connect
or was disconnected; 2 loss, or the run ended before all messages had arrived; 3 duplicates at
QoS 2, or messages at the wrong receiver; 4 reordering; 5 the latency goal was missed;
6 fleet did not hold the stated load.

With several targets, the result names those that misbehave. A target that goes down during the
run is reported but is not a failure: the exit code covers messages between clients of the others.

failover and fleet make no such exception. A lost session or a missing will counts as loss, and an
extra will as a duplicate. The defaults of failover: --mqtt 5 --qos 1 --persistent --reconnect
--keep-alive 10 --seconds 60 --drain-max 60, and a --rate of one message a second for each client.

In fleet, --user, --password, --cert, --key, --client-id and the topics are patterns: %n is the
device's number (%06n pads it), %u its user name and %c its client ID. Its defaults: --mqtt 5
--qos 1 --persistent --keep-alive 60 --seconds 60 --drain-max 60 --batch 100, and a --rate of one
report every 10 s for each device.)";

const std::map<std::string, scenario> scenarios = {
    {"connect", scenario::connect},   {"subscribe", scenario::subscribe},
    {"fan-in", scenario::fan_in},     {"fan-out", scenario::fan_out},
    {"pairs", scenario::pairs},       {"shared", scenario::shared},
    {"retained", scenario::retained}, {"rules", scenario::rules},
    {"failover", scenario::failover}, {"fleet", scenario::fleet},
    {"driven", scenario::driven}};

struct raw {  // as on the command line, before defaults that depend on each other
  std::vector<std::string> targets{"127.0.0.1:1883"}, subscriber_targets;
  std::string version = "3.1.1";
  int qos = -1, subscribe_qos = -1;
  int64_t outstanding = -1, window = -1;
  bool clean = false;
  std::string api_key_file;
};

void add_client_options(CLI::App& app, options& o, raw& r) {
  app.add_option(
         "--target", r.targets,
         "[mqtt://]host:port, tls://host:port, ws://host:port/path, wss://host:port/path or "
         "unix:///path of a node; several take clients in turn")
      ->delimiter(',')
      ->capture_default_str();
  app.add_option("--subscriber-target", r.subscriber_targets,
                 "nodes for the clients that only subscribe, and for the backends of fleet "
                 "(default: as --target)")
      ->delimiter(',');
  app.add_flag("--reconnect", o.reconnect,
               "clients whose node goes down during the run spread over the other targets");
  app.add_option("--connect-timeout", o.connect_timeout,
                 "seconds until an attempt without a CONNACK fails (default: none; with "
                 "--reconnect, 10 after the set-up)")
      ->check(CLI::Range(0.1, 1e6));
  app.add_option("--ca", o.certificates.ca,
                 "tls, wss: trusted certificates, PEM (default: the system's)");
  app.add_flag("--insecure", o.certificates.insecure,
               "tls, wss: do not verify the server's certificate");
  auto* key = app.add_option("--key", o.certificates.key, "tls, wss: the clients' key, PEM");
  app.add_option("--cert", o.certificates.cert, "tls, wss: the clients' certificate, PEM")
      ->needs(key);
  app.add_option("--user", o.user, "the user name of all clients");
  app.add_option("--password", o.password, "the password of all clients")->envname("MQTT_PASSWORD");
  app.add_flag("--allow-remote", o.allow_remote, "allow targets that are not loopback addresses");
  app.add_option("--mqtt", r.version, "3.1.1 or 5")
      ->check(CLI::IsMember({"3.1.1", "5"}))
      ->capture_default_str();
  app.add_option("--qos", r.qos, "QoS of publishers (default 0; rules, fleet: 1)")
      ->check(CLI::Range(0, 2));
  app.add_option("--subscribe-qos", r.subscribe_qos, "QoS of subscribers (default: as --qos)")
      ->check(CLI::Range(0, 2));
  app.add_flag("--clean", r.clean, "clean sessions (default)");
  app.add_flag("--persistent", o.persistent, "persistent sessions")->excludes("--clean");
  app.add_flag("--keep-sessions", o.keep_sessions, "do not delete persistent sessions at the end");
  app.add_option("--keep-alive", o.keep_alive_s, "seconds")->capture_default_str();
  app.add_option("--client-prefix", o.client_prefix,
                 "prefix of the client IDs, followed by a number (default: new in every run)");
  app.add_option("--threads", o.threads, "event loops")
      ->check(CLI::Range(1, 256))
      ->capture_default_str();
  app.add_option("--connect-rate", o.connect_rate,
                 "connections per second (0: as fast as they are accepted)")
      ->check(CLI::NonNegativeNumber);
  app.add_option("--connecting", o.connecting_max, "concurrent handshakes")
      ->check(CLI::Range(1, 65535))
      ->capture_default_str();
  app.add_option("--per-address", o.per_address,
                 "connections from one source address 127.0.0.x (0: no limit)");
}

void add_load_options(CLI::App& app, options& o, raw& r) {
  const auto count = CLI::Range(uint32_t(1), uint32_t(10'000'000));
  app.add_option("--publishers", o.publishers)->check(count)->capture_default_str();
  app.add_option("--subscribers", o.subscribers)->check(count)->capture_default_str();
  app.add_option("--topics", o.topics, "fan-out: topics, each with its own publisher")
      ->check(count)
      ->capture_default_str();
  app.add_option("--pairs", o.pairs)->check(count)->capture_default_str();
  app.add_option("--abandon", o.abandon,
                 "failover: further clients that do not reconnect, so that their wills are due")
      ->check(CLI::Range(0, 10'000'000));
  app.add_option("--clients", o.clients)->check(count)->capture_default_str();
  app.add_option("--per-client", o.per_client, "subscriptions per client")
      ->check(count)
      ->capture_default_str();
  app.add_option("--wildcard", o.wildcard_percent, "percentage of subscriptions with a wildcard")
      ->check(CLI::Range(0, 100))
      ->capture_default_str();
  app.add_option("--batch", o.batch, "filters in one SUBSCRIBE")
      ->check(CLI::Range(1, 10'000))
      ->capture_default_str();
  app.add_option("--messages", o.messages, "retained messages")
      ->check(count)
      ->capture_default_str();
  app.add_option("--p2p", o.p2p, "pairs: PARENT/p2p/clientId, without subscriptions");
  app.add_flag("--one-way", o.one_way,
               "pairs: one client only publishes, the other only subscribes")
      ->excludes("--p2p");
  app.add_option("--group", o.group, "group of the shared subscription")->capture_default_str();
  app.add_option("--topic", o.topic, "parent of the topics used");
  app.add_option("--payload", o.payload_bytes, "payload size in bytes")
      ->check(CLI::Range(uint32_t(sizeof(short_stamp)), uint32_t(200'000'000)))
      ->capture_default_str();
  app.add_option(
         "--window", r.window,
         "QoS 1, 2: unacknowledged messages of a publisher (32); subscribe: SUBSCRIBEs (16)")
      ->check(CLI::Range(1, 65'535));
  app.add_option("--outstanding", r.outstanding,
                 "messages in flight; 0: no limit (QoS 0 default: 1000)")
      ->check(CLI::NonNegativeNumber);
  app.add_option(
         "--rate", o.rate,
         "messages per second of all publishers (0: as fast as --window and --outstanding allow)")
      ->check(CLI::NonNegativeNumber);
  app.add_flag("--independent", o.independent,
               "with --rate: each publisher keeps its own schedule, so that messages can coincide");
}

void add_run_options(CLI::App& app, options& o, raw& r) {
  app.add_option("--count", o.count,
                 "fan-in, fan-out, pairs, shared: total messages to send, instead of a duration");
  app.add_option("--seconds", o.seconds, "seconds to measure")
      ->check(CLI::Range(0.0, 1e7))
      ->capture_default_str();
  app.add_option("--warmup", o.warmup, "seconds of warm-up before the measurement")
      ->check(CLI::Range(0.0, 1e6))
      ->capture_default_str();
  app.add_option("--hold", o.hold, "connect, subscribe: idle seconds before memory is read")
      ->check(CLI::Range(0.0, 1e6))
      ->capture_default_str();
  app.add_option("--setup-max", o.setup_max,
                 "seconds to connect and subscribe (default: 60, plus the time that "
                 "--connect-rate needs; fleet assumes 200 per second)")
      ->check(CLI::Range(0.1, 1e6));
  app.add_option(
         "--late-max", o.late_max,
         "the load counts as held if 99 % of it (fleet: all) is at most so many seconds late")
      ->check(CLI::Range(0.0, 1e6))
      ->capture_default_str();
  app.add_option("--drain-max", o.drain_max, "seconds to wait for the last messages")
      ->check(CLI::Range(0.1, 1e6))
      ->capture_default_str();
  app.add_option("--verify-embedded", o.verify_embedded,
                 "rules, fleet: http://host:port of the broker, to read the embedded queue");
  app.add_option("--api-key-file", r.api_key_file, "file with the API key for --verify-embedded")
      ->needs("--verify-embedded");
  app.add_option("--verify-webhook", o.verify_webhook,
                 "rules, fleet: IP:PORT at which worker 0 receives a rule's POST /reports")
      ->excludes("--verify-embedded");
  app.add_option("--metrics", o.metrics, "IP:PORT at which to serve /metrics for Prometheus");
  app.add_option("--queue", o.queue,
                 "rules, fleet: topic of the embedded queue (default: as --topic)");
  app.add_option("--queue-group", o.queue_group, "rules, fleet: consumer group")
      ->capture_default_str();
  app.add_option("--pid", o.pids, "the broker's process, for its CPU and memory")->delimiter(',');
  auto* workers = app.add_option("--workers", o.workers,
                                 "number of dunlin-load processes, each with these clients, that "
                                 "start together; worker 0 prints the combined result")
                      ->check(CLI::Range(1, 1000));
  auto* first =
      app.add_option("--first-worker", o.first_worker, "host:port at which worker 0 listens");
  app.add_option("--worker", o.worker, "index of this worker, from 0");
  workers->needs(first);
  app.add_option("--json", o.json, "write the result as JSON to this file; - for standard output");
  app.add_option("--goal-p99", o.goal_p99_ms, "fail if the p99 latency exceeds this, in ms")
      ->check(CLI::NonNegativeNumber);
  app.add_flag("--quiet", o.quiet, "no progress line");
}

// Adds each node once to o.targets, and its index to `at` as often as it was given.
std::string add_targets(const char* option, const std::vector<std::string>& texts, options& o,
                        std::vector<uint32_t>& at) {
  for (const std::string& t : texts) {
    const auto same = [&](const endpoint& e) { return e.text == t; };
    const auto known = std::find_if(o.targets.begin(), o.targets.end(), same);
    at.push_back(uint32_t(known - o.targets.begin()));
    if (known != o.targets.end()) continue;
    endpoint e;
    std::string wrong = resolve(option, t, o.allow_remote, e);
    if (wrong.empty() && e.tls && !o.tls) o.tls = tls_context::make(o.certificates, wrong);
    if (!wrong.empty()) return wrong;
    o.targets.push_back(std::move(e));
  }
  return {};
}

std::string add_all_targets(const raw& r, options& o) {
  std::string wrong = add_targets("--target", r.targets, o, o.publish_at);
  if (!wrong.empty()) return wrong;
  o.subscribe_at = o.publish_at;
  if (r.subscriber_targets.empty()) return {};
  if (o.what == scenario::connect || (o.what == scenario::pairs && !o.one_way) ||
      o.what == scenario::rules || o.what == scenario::failover)
    return std::string(name_of(o.what)) + ": no client only subscribes (--subscriber-target)";
  o.subscribe_at.clear();
  return add_targets("--subscriber-target", r.subscriber_targets, o, o.subscribe_at);
}

std::string complete_failover(const CLI::App& app, raw& r, options& o) {
  if (o.what != scenario::failover)
    return o.abandon > 0 ? "--abandon applies only to the scenario failover" : "";
  if (r.qos == 0 || r.subscribe_qos == 0 || r.clean)
    return "failover: only persistent sessions at QoS 1 or 2 can be verified";
  if (o.count > 0 || !o.p2p.empty() || o.seconds == 0)
    return "failover: it runs for a time (--seconds above 0), without --count and --p2p";
  o.persistent = o.reconnect = true;
  if (r.qos < 0) r.qos = 1;
  if (app.count("--mqtt") == 0) r.version = "5";
  if (app.count("--keep-alive") == 0) o.keep_alive_s = 10;
  if (app.count("--seconds") == 0) o.seconds = 60;
  if (app.count("--drain-max") == 0) o.drain_max = 60;
  if (app.count("--rate") == 0) o.rate = 2.0 * o.pairs;
  return {};
}

std::string complete_setup_max(const CLI::App& app, options& o) {
  const auto clients = double(clients_of(o).all());
  const double paced = o.connect_rate > 0 ? (clients - o.threads) / o.connect_rate : 0;
  if (app.count("--setup-max") == 0)
    o.setup_max += std::max(paced, o.what == scenario::fleet ? clients / 200 : 0);
  if (paced <= o.setup_max) return {};
  return "at this --connect-rate the clients need " + std::to_string(uint64_t(paced) + 1) +
         " s to connect; raise --setup-max, or omit it";
}

std::string complete(const CLI::App& app, const raw& r, options& o) {
  const bool has_backend = o.what == scenario::rules || o.what == scenario::fleet;
  o.version = r.version == "5" ? mqtt::version::v5 : mqtt::version::v311;
  o.qos = uint8_t(r.qos >= 0 ? r.qos : has_backend || has_devices(o) ? 1 : 0);
  o.subscribe_qos = uint8_t(r.subscribe_qos >= 0 ? r.subscribe_qos : o.qos);
  if (o.what == scenario::rules && o.qos == 0)
    return "rules: --qos 1 or 2, since only acknowledged messages can be verified";
  if (verifies_rule(o) && !has_backend)
    return "--verify-embedded and --verify-webhook apply only to the scenarios rules and fleet";
  if (o.payload_bytes < sizeof(stamp) && (verifies_rule(o) || o.what == scenario::driven))
    return "--payload must be at least 24 to verify a rule, and in the scenario driven";
  if (o.topics > 1 && o.what != scenario::fan_out)
    return "--topics applies only to the scenario fan-out";
  if (o.one_way && o.what != scenario::pairs) return "--one-way applies only to the scenario pairs";
  o.window = r.window >= 0 ? uint32_t(r.window) : o.what == scenario::subscribe ? 16 : 32;
  if (std::string wrong = complete_fleet(app, o); !wrong.empty()) return wrong;
  if (std::string wrong = complete_setup_max(app, o); !wrong.empty()) return wrong;
  if (o.what == scenario::retained && r.outstanding > 0)
    return "retained: without --outstanding, since nobody receives the messages yet";
  const bool bound = o.rate == 0 && std::min(o.qos, o.subscribe_qos) == 0 &&
                     o.what != scenario::rules && o.what != scenario::retained;
  o.outstanding = r.outstanding >= 0 ? uint64_t(r.outstanding) : bound ? 1000 : 0;
  if (o.worker >= o.workers) return "--worker must be from 0 to --workers minus 1";
  if (o.topic.empty()) o.topic = o.what == scenario::rules ? "sensors" : "load";
  if (o.queue.empty()) o.queue = o.topic;
  if (o.workers > 1) o.topic += "/" + std::to_string(o.worker);  // its own clients alone get it
  if (o.workers > 1 && !o.client_prefix.empty()) o.client_prefix += std::to_string(o.worker) + "-";
  if (!o.verify_embedded.empty()) {
    std::string address = o.verify_embedded;
    if (address.rfind("http://", 0) == 0) address.erase(0, 7);
    if (address.ends_with('/')) address.pop_back();
    if (address.find("://") != std::string::npos)
      return "--verify-embedded " + o.verify_embedded + ": http://host:port is needed";
    std::string wrong = resolve("--verify-embedded", address, o.allow_remote, o.queue_api);
    if (!wrong.empty()) return wrong;
  }
  if (!r.api_key_file.empty()) {
    std::ifstream file(r.api_key_file);
    std::getline(file >> std::ws, o.api_key);
    o.api_key.erase(o.api_key.find_last_not_of(" \t\r") + 1);
    if (o.api_key.empty()) return "--api-key-file " + r.api_key_file + ": unreadable or empty";
  }
  return add_all_targets(r, o);
}

}  // namespace

client_counts clients_of(const options& o) {
  switch (o.what) {
    case scenario::connect:
      return {o.clients, 0};
    case scenario::subscribe:
      return {1, o.clients};
    case scenario::fan_in:
    case scenario::shared:
      return {o.publishers, o.subscribers};
    case scenario::fan_out:
      return {o.topics, o.subscribers};
    case scenario::retained:
      return {1, o.subscribers};
    case scenario::pairs:
      if (o.one_way) return {o.pairs, o.pairs};
      return {2 * uint64_t(o.pairs), 0};
    case scenario::rules:
      return {o.publishers, 0};
    case scenario::failover:
      return {2 * uint64_t(o.pairs) + o.abandon, 1};
    case scenario::fleet:
      return {o.fleet.devices, o.fleet.backends};
    case scenario::driven:
      return {o.fleet.devices, 0};
  }
  return {};
}

const char* name_of(scenario s) {
  for (const auto& [name, value] : scenarios) {
    if (value == s) return name.c_str();
  }
  return "?";
}

parsed parse(int argc, const char* const* argv) {
  options o;
  raw r;
  CLI::App app{"dunlin-load: generates load for an MQTT broker, and verifies every message.",
               "dunlin-load"};
  app.footer(examples);
  app.add_option("scenario", o.what, "see below")
      ->required()
      ->transform(CLI::Transformer(scenarios));
  add_client_options(app, o, r);
  add_load_options(app, o, r);
  add_run_options(app, o, r);
  add_fleet_options(app, o.fleet);
  try {
    app.parse(argc, argv);
  } catch (const CLI::CallForHelp&) {
    return {std::nullopt, 0, app.help()};
  } catch (const CLI::ParseError& e) {
    return {std::nullopt, 1,
            std::string("dunlin-load: ") + e.what() + " (--help lists scenarios and options)\n"};
  }
  std::string wrong = complete_failover(app, r, o);
  if (wrong.empty()) wrong = complete(app, r, o);
  if (!wrong.empty()) {
    return {std::nullopt, 1, "dunlin-load: " + wrong + "\n"};
  }
  return {std::move(o), 0, {}};
}

}  // namespace dunlin::load
