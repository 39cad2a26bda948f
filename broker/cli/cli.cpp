#include "broker/cli/cli.hpp"

#include <iostream>
#include <memory>
#include <set>
#include <sstream>

#include "base/crypto.hpp"
#include "base/log.hpp"
#include "base/version.hpp"
#include "broker/access/scram.hpp"
#include "broker/cli/command_line.hpp"
#include "broker/cli/completion.hpp"
#include "broker/cli/database_commands.hpp"
#include "broker/cli/help.hpp"
#include "broker/cli/json_object.hpp"
#include "broker/cli/rule_text.hpp"
#include "broker/cli/store_commands.hpp"
#include "broker/config/generated_key.hpp"
#include "broker/config/http_keys.hpp"
#include "broker/config/last_run.hpp"
#include "broker/config/openness.hpp"
#include "rules/remoting/name_server.hpp"

namespace dunlin {

using namespace commands;

namespace {

// RocketMQ makes neither topics nor consumer groups by itself.
void print_needs_of_rocketmq(const config& c) {
  constexpr const char* where = " -n NAMESERVER:9876 -c DefaultCluster ";
  const bool proxy = !c.rocketmq().endpoint().empty();
  const std::string prefix = proxy ? "" : rules::remoting::namespace_of(c.rocketmq());
  const auto named = [&](const std::string& name) {
    return rules::remoting::in_namespace(prefix, name);
  };
  std::set<std::string> topics, groups;
  for (const auto& r : c.rules()) {
    if (!r.connector().empty()) continue;
    topics.insert(named(r.queue()) +
                  (proxy && r.order() == proto::Rule::DEVICE ? " -a +message.type=FIFO" : ""));
    if (r.type() == proto::Rule::INBOUND)
      groups.insert(named(r.group().empty() ? "DUNLIN_" + r.id() : r.group()));
  }
  for (const auto& l : c.listeners())
    if (l.transport() == proto::Listener::AMQP || l.transport() == proto::Listener::AMQP_TLS)
      groups.insert(named("server-sdk"));
  for (const auto& t : topics)
    std::cout << "  RocketMQ needs: mqadmin updateTopic" << where << "-t " << t << '\n';
  for (const auto& g : groups)
    std::cout << "  RocketMQ needs: mqadmin updateSubGroup" << where << "-g " << g << '\n';
}

std::string anonymous_text(const config& c) {
  using namespace configuration;
  std::string listeners;
  for (const auto& l : c.listeners()) {
    if (anonymous_clients_of(c, l) == anonymous_clients::none) continue;
    listeners += (listeners.empty() ? "" : ", ") + l.name();
    if (!admits_anybody(c, l)) listeners += " (with a certificate)";
  }
  return listeners.empty() ? "refused" : "admitted on " + listeners;
}

void print_summary(const loaded_config& c) {
  const auto& v = c.values;
  std::cout << "ok\n  file: " << (c.file.empty() ? "none (defaults)" : c.file)
            << "\n  node: " << v.node().name() << ", data in " << v.node().data_dir() << '\n';
  for (const auto& l : v.listeners())
    std::cout << "  listener: " << l.name() << " on " << l.address() << '\n';
  if (v.http().enabled()) std::cout << "  http: on " << v.http().address() << '\n';
  if (v.has_cluster())
    std::cout << "  cluster: " << v.cluster().name() << ", other nodes connect to "
              << v.cluster().listen() << '\n';
  std::cout << "  anonymous clients: " << anonymous_text(v) << '\n';
  if (v.access().roles_size() == 0)
    std::cout << "  access: every admitted client may use every topic (no access.roles)\n";
  else
    std::cout << "  access: " << v.access().roles_size() << " roles"
              << (v.access().enforce() ? "" : ", not enforced (access.enforce)") << '\n';
  std::string servers = v.rocketmq().endpoint();
  for (const auto& one : v.rocketmq().name_servers())
    servers += (servers.empty() ? "" : ", ") + one;
  if (!servers.empty())
    std::cout << "  queue: RocketMQ at " << servers << '\n';
  else if (!v.has_cluster())  // the rules of a cluster cannot use the embedded queue
    std::cout << "  queue: embedded\n";
  for (const auto& r : v.rules()) {
    const std::string topic = rule_selection(r, r.type() == proto::Rule::STATUS);
    std::cout << "  rule: " << r.id() << ", "
              << (r.type() == proto::Rule::INBOUND ? rule_backend(r) + " to " + topic
                                                   : topic + " to " + rule_backend(r))
              << '\n';
  }
  if (!servers.empty()) print_needs_of_rocketmq(v);
}

std::string quoted(const std::string& s) {  // in YAML
  std::string out = "'";
  for (const char c : s) out += c == '\'' ? "''" : std::string(1, c);
  return out + "'";
}

int scram_user(const std::string& name, bool json) {
  std::string password;
  std::getline(std::cin, password);
  if (password.empty()) {
    std::cerr
        << "no password on standard input. Hint: printf %s PASSWORD | dunlin scram-user NAME\n";
    return wrong_configuration;
  }
  constexpr size_t salt_bytes = 16;
  const auto v = access::make_verifier(password, crypto::random_bytes(salt_bytes),
                                       access::scram_iterations_min);
  if (json)
    std::cout << json_object().text("name", name).text("scram", access::to_string(v)).line();
  else
    std::cout << "- {name: " << quoted(name) << ", scram: \"" << access::to_string(v) << "\"}\n";
  return 0;
}

// Whether what the last run has left in the data directory allows a start.
bool may_start(const loaded_config& c) {
  const auto faults = configuration::objections_to_start(c);
  for (const auto& f : faults) std::cerr << f << '\n';
  return faults.empty();
}

int serve_with(const loaded_config& c, const std::function<int(const loaded_config&)>& serve) {
  if (!may_start(c)) return wrong_configuration;
  configure_log(c.values);
  for (const auto& w : c.warnings) log::warn("configuration", {{"warning", w}});
  return serve(c);
}

void print_warnings(const loaded_config& c) {
  for (const auto& w : c.warnings) std::cerr << "warning: " << w << '\n';
}

int check_as_json(const absl::StatusOr<loaded_config>& loaded) {
  std::vector<std::string> errors;
  if (loaded.ok()) errors = configuration::objections_to_start(*loaded);
  std::istringstream lines{std::string(loaded.status().message())};
  for (std::string line; std::getline(lines, line);) errors.push_back(line);
  json_object out;
  out.flag("ok", errors.empty()).texts("errors", errors);
  out.texts("warnings", loaded.ok() ? loaded->warnings : std::vector<std::string>());
  if (loaded.ok()) {
    const auto& v = loaded->values;
    std::vector<json_object> listeners;
    for (const auto& l : v.listeners())
      listeners.emplace_back().text("name", l.name()).text("address", l.address());
    std::vector<std::string> rules;
    for (const auto& r : v.rules()) rules.push_back(r.id());
    out.text("file", loaded->file).text("node", v.node().name());
    out.text("dataDir", v.node().data_dir()).objects("listeners", listeners).texts("rules", rules);
  }
  std::cout << out.line();
  return errors.empty() ? ok : wrong_configuration;
}

int check_configuration(command_line& c) {
  const auto loaded = c.load();
  if (c.json()) return check_as_json(loaded);
  if (!loaded.ok()) std::cerr << std::string(loaded.status().message()) << '\n';
  if (!loaded.ok() || !may_start(*loaded)) return wrong_configuration;
  print_warnings(*loaded);
  print_summary(*loaded);
  return ok;
}

int print_api_key(const loaded_config& c, bool json) {
  if (!configuration::generated_key(c)) {
    std::cerr << "the node generates no API key: "
              << (c.values.http().keys().empty() ? "its API needs none"
                                                 : "use the secret of one of http.keys")
              << '\n';
    return failed;
  }
  const std::string file = configuration::find_generated_key_file(c.values, c.file);
  const auto secret = configuration::read_secret(file);
  if (!secret.ok()) {
    std::cerr << file << ": " << std::string(secret.status().message())
              << ". Hint: start the node, and run this command as its user, in its directory\n";
    return failed;
  }
  std::cout << (json ? json_object().text("secret", *secret).line() : *secret + '\n');
  return ok;
}

// The commands that run a node or look at its configuration.
void add_configuration_commands(command_line& c,
                                const std::function<int(const loaded_config&)>& serve) {
  c.add_watch(c.configured(c.top(), "serve",
                           "run a node in the foreground; SIGTERM drains and stops it",
                           [serve](const loaded_config& l) { return serve_with(l, serve); }));
  c.add_source(c.with_json(c.add(c.top(), "check", "check the configuration and print a summary",
                                 [&c] { return check_configuration(c); })));
  const auto json = std::make_shared<bool>(false);
  c.configured(c.top(), "show-config", "print every key with its value and where it was set",
               [json](const loaded_config& l) {
                 print_warnings(l);
                 std::cout << (*json ? show_config_json(l) : show_config(l));
                 return ok;
               })
      .add_flag("--json", *json, "print the result as JSON");
  c.with_json(c.configured(c.top(), "api-key",
                           "print the admin key that the node generates unless http.keys has one",
                           [&c](const loaded_config& l) { return print_api_key(l, c.json()); }));
  const auto user = std::make_shared<std::string>();
  c.with_json(c.add(c.top(), "scram-user",
                    "read a password from standard input and print an entry for access.users",
                    [user, &c] { return scram_user(*user, c.json()); }))
      .add_option("name", *user, "the user's name")
      ->required();
}

void add_help_commands(command_line& c) {
  c.with_json(c.add(c.top(), "version", "print the version", [&c] {
    std::cout << (c.json() ? json_object().text("version", version).line()
                           : "dunlin " + std::string(version) + '\n');
    return ok;
  }));
  add_help_command(c);
  const auto shell = std::make_shared<std::string>();
  c.add(c.top(), "completion", "print a shell completion script: source <(dunlin completion bash)",
        [&c, shell] {
          std::cout << completion(*shell, c.top());
          return ok;
        })
      .add_option("shell", *shell, "the shell: bash or zsh")
      ->required()
      ->check(CLI::IsMember({"bash", "zsh"}));
}

}  // namespace

int run_cli(int argc, char** argv, std::function<int(const loaded_config&)> serve) {
  command_line c;
  add_configuration_commands(c, serve);
  add_node_commands(c);
  add_client_commands(c);
  add_trace_commands(c);
  add_ban_commands(c);
  add_access_commands(c);
  add_queue_commands(c);
  add_message_commands(c);
  add_commands_for_devices(c);
  add_store_commands(c);
  add_database_commands(c);
  add_help_commands(c);
  return c.run(argc, argv);
}

}  // namespace dunlin
