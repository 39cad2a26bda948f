#include "load/fleet_options.hpp"

#include <algorithm>
#include <utility>

#include "load/identity.hpp"

namespace dunlin::load {
namespace {

constexpr const char* fleet_group = "Options of fleet";

void set_fleet_defaults(const CLI::App& app, options& o) {
  fleet_options& f = o.fleet;
  const auto absent = [&](const char* name) { return app.count(name) == 0; };
  o.publishers = f.devices;
  o.persistent = absent("--clean");
  if (absent("--mqtt")) o.version = mqtt::version::v5;
  if (absent("--keep-alive")) o.keep_alive_s = 60;
  if (absent("--seconds")) o.seconds = 60;
  if (absent("--drain-max")) o.drain_max = 60;
  if (absent("--batch")) o.batch = 100;
  if (absent("--rate")) o.rate = f.devices / 10.0;
  if (absent("--command-rate")) f.command_rate = f.devices / 100.0;
  if (absent("--reconnect-rate")) f.reconnect_rate = f.devices / 1000.0;
  if (absent("--backends")) f.backends = (f.devices + 499) / 500;
  if (absent("--backend-user") && !is_pattern(o.user)) {
    f.backend_user = o.user;
    f.backend_password = expand(o.password, {0, o.user, ""}).value_or("");
  }
  f.key = o.certificates.key;
  if (is_pattern(o.certificates.cert)) f.cert = std::exchange(o.certificates.cert, "");
  if (o.certificates.cert.empty()) o.certificates.key.clear();
}

std::string check_patterns(const options& o) {
  const fleet_options& f = o.fleet;
  const std::pair<const char*, std::string_view> patterns[] = {{"--user", o.user},
                                                               {"--password", o.password},
                                                               {"--client-id", f.client_id},
                                                               {"--cert", f.cert},
                                                               {"--key", f.key},
                                                               {"--report-topic", f.report_topic},
                                                               {"--command-topic", f.command_topic},
                                                               {"--will-topic", f.will_topic}};
  for (const auto& [name, pattern] : patterns) {
    if (!expand(pattern, {0, "", ""}))
      return std::string(name) + ": unknown placeholder; use %n, %06n, %u, %c, or %% for a %";
  }
  return {};
}

std::string check_impatience(const options& o) {
  const fleet_options& f = o.fleet;
  if (f.ack_timeout > 0 && o.qos == 0) return "--ack-timeout needs --qos 1 or 2";
  if (f.ping_timeout > 0 && o.keep_alive_s == 0)
    return "--ping-timeout needs a --keep-alive above 0";
  if (f.retransmit > 0 && o.qos != 1) return "--retransmit needs --qos 1";
  // Otherwise the PUBACK of a copy could have the packet identifier of a newer message.
  if (f.retransmit > 0 && o.window > 32'767) return "--retransmit needs a --window below 32768";
  if (f.retry_delay > 0 && !o.reconnect && o.what == scenario::fleet)
    return "--retry-delay needs --reconnect";
  return {};
}

std::string complete_driven(const CLI::App& app, options& o) {
  for (const char* name : {"--rate", "--command-rate", "--reconnect-rate", "--offline", "--seconds",
                           "--backends", "--threads", "--workers", "--clean"}) {
    if (app.count(name) > 0) return std::string("driven: ") + name + " does not apply (see --help)";
  }
  if (std::min(o.qos, o.subscribe_qos) == 0) return "driven: use QoS 1 or 2";
  o.rate = o.fleet.command_rate = o.fleet.reconnect_rate = 0;
  o.reconnect = true;
  return check_patterns(o);
}

}  // namespace

void add_fleet_options(CLI::App& app, fleet_options& f) {
  const auto option = [&](const char* name, auto& value, const char* help) {
    return app.add_option(name, value, help)->group(fleet_group);
  };
  const auto count = CLI::Range(1, 10'000'000), amount = CLI::Range(0.0, 1e6);
  option("--devices", f.devices, "devices of each worker")->check(count)->capture_default_str();
  option("--first-device", f.first_device,
         "%n of worker 0's first device, and the devices to skip in --credentials")
      ->capture_default_str();
  option("--credentials", f.credentials,
         "CSV file with a header and a line for each device: name, password, client_id, cert, key");
  option("--instance", f.instance,
         "sign logins as Alibaba Cloud's devices do, for this instance ID: --credentials is a file "
         "of `dunlin devices import`, or --user and --password are a key and its secret");
  option("--client-id", f.client_id, "pattern (default: the device's own user name, if any)");
  option("--report-topic", f.report_topic, "pattern")->capture_default_str();
  option("--command-topic", f.command_topic, "pattern")->capture_default_str();
  option("--broadcast-topic", f.broadcast_topic, "driven: a topic to which all devices subscribe");
  option("--command-rate", f.command_rate, "commands per second (default: devices / 100)")
      ->check(amount);
  option("--reconnect-rate", f.reconnect_rate, "reconnects per second (default: devices / 1000)")
      ->check(amount);
  option("--offline", f.offline, "seconds that a reconnecting device stays offline")
      ->check(amount)
      ->capture_default_str();
  option("--backends", f.backends,
         "clients that send commands and receive reports (default: devices / 500)")
      ->check(count);
  option("--backend-user", f.backend_user, "their user name (default: --user, unless a pattern)");
  option("--backend-password", f.backend_password, "their password")
      ->envname("MQTT_BACKEND_PASSWORD");
  option("--backend-cert", f.backend_cert, "their certificate, PEM");
  option("--backend-key", f.backend_key, "their key, PEM");

  const auto seconds = CLI::Range(0.1, 1e6);
  option("--ack-timeout", f.ack_timeout,
         "seconds until a device with an unacknowledged report closes its connection")
      ->check(seconds);
  option("--ping-timeout", f.ping_timeout,
         "seconds until a device without a PINGRESP closes its connection")
      ->check(seconds);
  option("--retry-delay", f.retry_delay,
         "seconds from a device's failed connection to its next attempt, without jitter")
      ->check(seconds);
  option("--retransmit", f.retransmit,
         "seconds until a device repeats an unacknowledged report on the same connection")
      ->check(seconds);
  option("--will-topic", f.will_topic, "pattern (default: devices have no will)");
}

std::string complete_fleet(const CLI::App& app, options& o) {
  if (!has_devices(o)) {
    for (const CLI::Option* given : app.parse_order()) {
      if (given->get_group() == fleet_group)
        return given->get_name() + " applies only to the scenario fleet";
    }
    return {};
  }
  for (const char* name : {"--count", "--outstanding", "--p2p", "--topic", "--clients", "--pairs",
                           "--publishers", "--subscribers"}) {
    if (app.count(name) > 0)
      return std::string(name_of(o.what)) + ": " + name + " does not apply (see --help)";
  }
  set_fleet_defaults(app, o);
  if (std::string wrong = check_impatience(o); !wrong.empty()) return wrong;
  if (o.what == scenario::driven) return complete_driven(app, o);
  const fleet_options& f = o.fleet;
  if (!f.broadcast_topic.empty()) return "--broadcast-topic applies only to the scenario driven";
  if (o.rate == 0 || o.seconds == 0) return "fleet: --rate and --seconds must be above 0";
  if (f.backends > f.devices) return "fleet: --backends must not exceed --devices";
  if (f.reconnect_rate * f.offline > f.devices / 2.0)
    return "fleet: over half of the devices would be offline; lower --reconnect-rate or --offline";
  if (f.reconnect_rate > 0 && f.command_rate > 0 &&
      (!o.persistent || std::min(o.qos, o.subscribe_qos) == 0))
    return "fleet: with --clean or QoS 0, offline devices miss their commands; set "
           "--reconnect-rate 0 or --command-rate 0";
  if (!o.verify_embedded.empty() && o.queue.empty())
    return "fleet: --verify-embedded needs --queue, the queue of the rule";
  return check_patterns(o);
}

}  // namespace dunlin::load
