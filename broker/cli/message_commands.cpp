// dunlin pub and sub.
#include <array>
#include <csignal>
#include <cstring>
#include <iostream>
#include <memory>

#include "broker/cli/blocking_client.hpp"
#include "broker/cli/command_line.hpp"
#include "broker/mqtt/topic.hpp"
#include "broker/mqtt/wire.hpp"

namespace dunlin::commands {
namespace {

// Names the listener and the client. Where no address is given, the configuration has it.
struct message_command {
  mqtt_login login;
  uint32_t qos = 0;
  std::string topic;
  std::optional<std::string> payload;  // none: standard input
  bool retain = false;
  std::vector<std::string> filters;
  uint32_t most = 0;  // messages; 0: any number
  bool json = false;
};

std::atomic<bool> interrupted{false};  // by a signal

int print_failure(const absl::Status& s) {
  std::cerr << std::string(s.message()) << '\n';
  return failed;
}

// Finds the first listener of the configuration that speaks plain MQTT, or MQTT over TLS.
absl::Status find_listener(command_line& c, mqtt_client::endpoint& to) {
  if (!to.address.empty()) return absl::OkStatus();
  const auto loaded = c.load_what_is_good();
  if (!loaded.ok()) return loaded.status();
  for (const bool tls : {false, true})
    for (const auto& l : loaded->values.listeners()) {
      if (l.transport() != (tls ? proto::Listener::TLS : proto::Listener::TCP)) continue;
      to.address = l.address();
      to.tls = to.tls || tls;
      for (const auto& [any, own] : {std::pair{"0.0.0.0:", "127.0.0.1:"}, {"[::]:", "[::1]:"}})
        if (to.address.starts_with(any)) to.address.replace(0, std::strlen(any), own);
      return absl::OkStatus();
    }
  return absl::NotFoundError(
      "the configuration has no tcp or tls listener. Hint: --address HOST:PORT");
}

// Nothing: it is larger than any MQTT packet. The rest then stays unread.
std::optional<std::string> read_standard_input() {
  std::string all;
  std::array<char, 64 << 10> part;
  while (std::cin) {
    std::cin.read(part.data(), static_cast<std::streamsize>(part.size()));
    const auto size = static_cast<size_t>(std::cin.gcount());
    if (all.size() + size > mqtt::varint_max) return {};
    all.append(part.data(), size);
  }
  return all;
}

int publish(command_line& c, message_command& m) {
  if (!mqtt::valid_topic_name(m.topic)) {
    std::cerr << printable(m.topic)
              << " is not a topic. Hint: a topic name must not contain a wildcard (+ or #), for "
                 "example a/b\n";
    return wrong_configuration;
  }
  if (auto s = find_listener(c, m.login.to); !s.ok()) return print_failure(s);
  if (!m.payload) m.payload = read_standard_input();
  if (!m.payload)
    return print_failure(absl::InvalidArgumentError(
        "standard input is too large: an MQTT message has less than 256 MiB"));
  blocking_client client(interrupted);
  if (auto s = client.connect(m.login); !s.ok()) return print_failure(s);
  const auto taken = client.publish(m.topic, *m.payload, static_cast<uint8_t>(m.qos), m.retain);
  if (!taken.ok()) return print_failure(taken.status());
  client.disconnect();
  std::cout << (m.qos == 0 ? "sent; with QoS 0 the node does not confirm it\n"
                : *taken   ? "published\n"
                           : "published; nobody subscribes to this topic\n");
  return ok;
}

void print(const blocking_client::message& m, bool json) {
  if (!json) {
    std::cout << printable(m.topic) << ' ' << printable(m.payload) << std::endl;
    return;
  }
  api::ReceivedMessage out;
  out.set_topic(m.topic);
  out.set_qos(m.qos);
  out.set_retain(m.retain);
  api::set_body(m.payload, out);
  std::cout << api::to_json(out) << std::flush;
}

int subscribe(command_line& c, message_command& m) {
  if (auto s = find_listener(c, m.login.to); !s.ok()) return print_failure(s);
  struct sigaction stop {};
  stop.sa_handler = [](int) { interrupted = true; };
  for (const int signal : {SIGINT, SIGTERM}) ::sigaction(signal, &stop, nullptr);
  blocking_client client(interrupted);
  if (auto s = client.connect(m.login); !s.ok()) return print_failure(s);
  if (auto s = client.subscribe(m.filters, static_cast<uint8_t>(m.qos)); !s.ok())
    return print_failure(s);
  for (uint32_t n = 0; m.most == 0 || n < m.most; ++n) {
    const auto got = client.receive();
    if (!got) break;
    print(*got, m.json);
  }
  client.disconnect();
  return client.why().ok() ? ok : print_failure(client.why());
}

void add_login(command_line& c, CLI::App& command, message_command& m) {
  c.add_source(command);
  command.add_option("-a,--address", m.login.to.address,
                     "HOST:PORT of a tcp or tls listener (default: that of the configuration)");
  command.add_option("--user", m.login.user, "the user name");
  command.add_option("--password", m.login.password, "the password");
  command.add_option("--id", m.login.client_id, "the client ID (default: assigned by the node)");
  command.add_flag("--tls", m.login.to.tls, "use TLS");
  command.add_option("--ca", m.login.to.ca, "PEM file with the CA of the server's certificate");
  auto* certificate = command.add_option("--cert", m.login.to.certificate,
                                         "PEM file with the client's certificate");
  auto* key = command.add_option("--key", m.login.to.key, "PEM file with the client's private key");
  certificate->needs(key);
  key->needs(certificate);
  command.add_option("-q,--qos", m.qos, "0, 1 or 2 (default 0)")->check(CLI::Range(0, 2));
}

}  // namespace

void add_message_commands(command_line& c) {
  const auto m = std::make_shared<message_command>();
  CLI::App& pub =
      c.add(c.top(), "pub", "publish a message over MQTT", [&c, m] { return publish(c, *m); });
  pub.add_option("TOPIC", m->topic, "the topic, for example sensors/1")->required();
  pub.add_option("MESSAGE", m->payload, "the message (default: standard input)");
  pub.add_flag("-r,--retain", m->retain, "publish a retained message");
  CLI::App& sub = c.add(c.top(), "sub", "subscribe over MQTT and print the messages",
                        [&c, m] { return subscribe(c, *m); });
  sub.add_option("FILTER", m->filters, "topic filters, for example 'sensors/#'")->required();
  sub.add_option("--count", m->most, "exit after this many messages");
  sub.add_flag("--json", m->json, "one JSON object for each message");
  for (CLI::App* command : {&pub, &sub}) add_login(c, *command, *m);
}

}  // namespace dunlin::commands
