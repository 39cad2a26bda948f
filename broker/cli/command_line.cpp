#include "broker/cli/command_line.hpp"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <iostream>
#include <utility>

#include "base/version.hpp"
#include "broker/config/generated_key.hpp"
#include "broker/config/http_keys.hpp"
#include "broker/config/tree.hpp"
#include "broker/config/value.hpp"

namespace dunlin::commands {
namespace {

constexpr const char* standard_files[] = {"dunlin.yaml", "/etc/dunlin/dunlin.yaml"};

std::vector<std::pair<std::string, std::string>> environment() {
  std::vector<std::pair<std::string, std::string>> out;
  for (char** e = environ; e != nullptr && *e != nullptr; ++e) {
    const std::string_view both = *e;
    const size_t equals = both.find('=');
    if (equals != std::string_view::npos)
      out.emplace_back(both.substr(0, equals), both.substr(equals + 1));
  }
  return out;
}

// `dunlin help catalog import mosquitto` explains `catalog import`: the last word is its argument.
void drop_arguments_after_help(const CLI::App& top, std::vector<char*>& words) {
  if (words.size() < 3 || std::string_view(words[1]) != "help") return;
  const CLI::App* at = &top;
  auto word = words.begin() + 2;
  for (; word != words.end() && command_below(*at, *word); ++word) at = command_below(*at, *word);
  if (at->get_require_subcommand_min() > 0) return;  // a group: the next word must be a command
  words.erase(std::remove_if(word, words.end(), [](const char* w) { return w[0] != '-'; }),
              words.end());
}

}  // namespace

command_line::command_line() : app_{"Dunlin, a clustered MQTT broker", "dunlin"} {
  app_.require_subcommand(1);
  app_.set_version_flag("--version", "dunlin " + std::string(version));
}

CLI::App& command_line::group(const std::string& name, const std::string& help) {
  return *app_.add_subcommand(name, help)->require_subcommand(1);
}

CLI::App& command_line::add(CLI::App& below, const std::string& name, const std::string& help,
                            std::function<int()> run) {
  CLI::App& command = *below.add_subcommand(name, help);
  command.callback([this, &command, run = std::move(run)] {
    if (command.get_subcommands().empty()) chosen_ = run;  // otherwise one below it was named
  });
  return command;
}

void command_line::add_source(CLI::App& command) {
  command.add_option(
      "-c,--config", from_.file,
      "the configuration file (default: ./dunlin.yaml, or else /etc/dunlin/dunlin.yaml, "
      "if there is one)");
  command
      .add_option("-s,--set", from_.settings,
                  "KEY=VALUE: sets one key, for example http.address=127.0.0.1:8081")
      ->allow_extra_args(false)
      ->take_all();
}

void command_line::add_watch(CLI::App& serve) {
  serve.add_flag("--watch", from_.watch,
                 "reload whenever the configuration file or a secret file changes");
}

CLI::App& command_line::configured(CLI::App& below, const std::string& name,
                                   const std::string& help,
                                   std::function<int(const loaded_config&)> run) {
  CLI::App& command = add(below, name, help, [this, run = std::move(run)] {
    const auto loaded = load();
    if (loaded.ok()) return run(*loaded);
    std::cerr << std::string(loaded.status().message()) << '\n';
    return wrong_configuration;
  });
  add_source(command);
  return command;
}

CLI::App& command_line::ask(CLI::App& below, const std::string& name, const std::string& help,
                            std::function<int(const node_command&)> run) {
  CLI::App& command = add(below, name, help, [this, name, run = std::move(run)] {
    const auto node = find_node(name != "reload");  // which prints the errors of the file itself
    if (node.ok()) return run(*node);
    std::cerr << std::string(node.status().message()) << '\n';
    return wrong_configuration;
  });
  add_source(command);
  add_node(command);
  command.add_flag("--json", json_, "print the result as JSON");
  return command;
}

void command_line::add_node(CLI::App& command) {
  command.add_option("-u,--url", url_,
                     "the node's HTTP interface, for example http://127.0.0.1:8080 (default: "
                     "http.address of the configuration)");
  command.add_option("--key-file", key_file_,
                     "a file with the secret of one of the node's http.keys (default: a key of the "
                     "configuration, if --url is not given or --config is)");
  command.add_option(
      "--ca", ca_,
      "a PEM file with the CAs trusted for the node's certificate (default: the system's)");
}

CLI::App& command_line::with_json(CLI::App& command) {
  command.add_flag("--json", json_, "print the result as JSON");
  return command;
}

absl::StatusOr<loaded_config> command_line::load() {
  std::error_code ec;
  for (const char* file : standard_files)
    if (from_.file.empty() && std::filesystem::exists(file, ec)) from_.file = file;
  from_.environment = environment();
  return load_config(from_);
}

absl::StatusOr<salvaged_config> command_line::load_what_is_good(bool warn) {
  auto loaded = load();
  // The node may not have written that key yet, and other users cannot read it.
  const proto::HttpKey* generated = loaded.ok() ? configuration::generated_key(*loaded) : nullptr;
  if (generated && !configuration::secret_of(*generated).ok())
    loaded->values.mutable_http()->mutable_keys()->RemoveLast();
  if (loaded.ok()) return salvaged_config{loaded->values, true};
  const std::string faults(loaded.status().message());
  if (from_.file.empty() || faults.starts_with("--set")) return loaded.status();
  auto salvaged = salvage_config(from_);
  const std::string first = faults.substr(0, faults.find('\n'));
  if (salvaged.ok() && warn)
    std::cerr << (first.contains(std::strerror(EACCES))
                      ? "warning: this user cannot read all files of the configuration (run the "
                        "command as the node's user, or pass --url and --key-file): "
                      : "warning: the configuration is invalid (run `dunlin check` for details): ")
              << first << '\n';
  return salvaged;
}

// Finds the node that --url names, or else the configuration, and the key to ask it with. A key of
// the configuration goes to another address only if the command line names the file, since that
// address may belong to somebody else.
absl::StatusOr<node_command> command_line::find_node(bool warn) {
  node_command to{url_, json_, ""};
  absl::StatusOr<std::string> key = std::string();
  if (url_.empty() || !from_.file.empty()) {
    const auto read = load_what_is_good(warn);
    if (!read.ok()) return read.status();
    const auto& http = read->values.http();
    to.guessed = url_.empty() && !read->knows_address;
    if (url_.empty() && !http.enabled())
      return absl::FailedPreconditionError(
          "http.enabled is off: the node has no API to call. Hint: send it SIGHUP to reload, or "
          "name another node with --url");
    if (url_.empty()) to.url = (http.has_tls() ? "https://" : "http://") + http.address();
    // On its own machine a node may be asked by an address that its certificate does not have.
    if (url_.empty() && http.has_tls()) to.trust = {http.tls().certificate(), true};
    key = configuration::secret_for_commands(http);
    if (key_file_.empty()) to.other_keys = configuration::readable_secrets(http);
    if (!to.other_keys.empty()) key = to.other_keys.front();
    // The node may still run with an earlier configuration.
    const auto generated = configuration::read_secret(
        configuration::find_generated_key_file(read->values, from_.file));
    if (generated.ok() && key_file_.empty()) to.other_keys.push_back(*generated);
    if (generated.ok() && http.keys().empty()) key = *generated;
  }
  if (!key_file_.empty()) key = configuration::read_secret(key_file_);
  if (!key.ok()) return key.status();
  if (!ca_.empty()) to.trust = {ca_};
  to.key = *key;
  return to;
}

CLI::Option& add_seconds(CLI::App& command, const std::string& name, uint32_t& to,
                         const std::string& help) {
  using configuration::unit;
  return *command.add_option(name, to, help)->transform([](const std::string& given) {
    const auto n = configuration::parse_number(given, unit::seconds);
    if (!n) throw CLI::ValidationError("write " + std::string(form_of(unit::seconds)));
    return std::to_string(*n);
  });
}

int command_line::run(int argc, char** argv) {
  const std::string wrong = missing_command(app_, {argv + 1, argv + argc});
  if (!wrong.empty()) {
    std::cerr << wrong << '\n';
    return wrong_configuration;
  }
  try {
    std::vector<char*> words(argv, argv + argc);
    drop_arguments_after_help(app_, words);
    app_.parse(static_cast<int>(words.size()), words.data());
  } catch (const CLI::ExtrasError& e) {
    std::cerr << e.what()
              << "\nHint: options come after the command, and a file is given as --config FILE\n";
    return wrong_configuration;
  } catch (const CLI::ParseError& e) {
    return app_.exit(e) == 0 ? ok : wrong_configuration;
  }
  return chosen_();
}

namespace {

std::vector<std::string> names_below(const CLI::App& at) {
  std::vector<std::string> names;
  for (const CLI::App* below : at.get_subcommands([](const CLI::App*) { return true; }))
    if (!below->get_name().empty()) names.push_back(below->get_name());  // else a set of options
  return names;
}

}  // namespace

const CLI::App* command_below(const CLI::App& at, const std::string& name) {
  for (const CLI::App* below : at.get_subcommands([](const CLI::App*) { return true; }))
    if (!name.empty() && below->get_name() == name) return below;
  return nullptr;
}

std::string missing_command(const CLI::App& top, const std::vector<std::string>& words) {
  const CLI::App* at = &top;
  std::string path = top.get_name();
  for (const std::string& word : words) {
    const auto names = names_below(*at);
    if (names.empty() || word.starts_with('-')) return {};  // arguments and options of a command
    if (const CLI::App* below = command_below(*at, word)) {
      at = below;
      path += " " + word;
      continue;
    }
    const std::string meant = configuration::nearest(word, names);
    return "there is no command `" + path + " " + printable(word) + "`. Hint: " +
           (meant.empty() ? "the commands are: " + configuration::join(names, ", ")
                          : "did you mean `" + path + " " + meant + "`?");
  }
  const auto names = names_below(*at);
  if (at->get_require_subcommand_min() == 0) return {};
  return "`" + path + "` needs a command. Hint: " + configuration::join(names, ", ");
}

}  // namespace dunlin::commands
