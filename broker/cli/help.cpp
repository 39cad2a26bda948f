#include "broker/cli/help.hpp"

#include <absl/strings/ascii.h>
#include <absl/strings/str_join.h>
#include <absl/strings/str_replace.h>
#include <absl/strings/str_split.h>

#include <algorithm>
#include <iostream>
#include <memory>

#include "broker/cli/json_object.hpp"
#include "broker/cli/text.hpp"
#include "broker/config/key_reference.hpp"
#include "broker/config/tree.hpp"

namespace dunlin::commands {
namespace {

using configuration::key_reference;

// Accepts a key as errors, `show-config` and the reference print it: "listeners.0.address",
// "listeners[].address" and "listeners.address" are the same.
std::string canonical_key(const std::string& path) {
  std::vector<std::string> parts =
      absl::StrSplit(absl::StrReplaceAll(path, {{"[]", ""}, {"*", ""}}), '.', absl::SkipEmpty());
  std::erase_if(parts, [](const std::string& part) {
    return std::ranges::all_of(part, absl::ascii_isdigit);
  });
  return absl::StrJoin(parts, ".");
}

void print_wrapped(const std::string& text, size_t indent) {
  constexpr size_t columns = 80;
  const std::vector<std::string> words = absl::StrSplit(text, ' ', absl::SkipEmpty());
  std::string line;
  for (const std::string& word : words) {
    if (!line.empty() && line.size() + 1 + word.size() > columns) {
      std::cout << line << '\n';
      line.clear();
    }
    line += std::string(line.empty() ? indent : 1, ' ') + word;
  }
  if (!line.empty()) std::cout << line << '\n';
}

// `keys` is one key, followed by the keys nested in it.
void print_key_help(const std::vector<key_reference>& keys) {
  const key_reference& key = keys.front();
  std::cout << key.path << '\n';
  print_wrapped(key.description, 2);
  std::cout << "\n  type:     " << key.type << (key.secret ? " (secret)" : "") << '\n';
  if (!key.default_value.empty()) std::cout << "  default:  " << key.default_value << '\n';
  if (!key.minimum.empty()) std::cout << "  minimum:  " << key.minimum << '\n';
  if (!key.maximum.empty()) std::cout << "  maximum:  " << key.maximum << '\n';
  if (!key.section) std::cout << "  reload:   " << key.reload << '\n';
  if (!key.choices.empty()) std::cout << "  values:\n";
  for (const auto& choice : key.choices) {
    std::cout << "    " << choice.name << '\n';
    print_wrapped(choice.description, 8);
  }
  if (keys.size() > 1) std::cout << "  keys:\n";
  for (size_t i = 1; i < keys.size(); ++i) std::cout << "    " << keys[i].path << '\n';
}

json_object key_as_json(const key_reference& key) {
  std::vector<json_object> values;
  for (const auto& choice : key.choices)
    values.emplace_back().text("name", choice.name).text("description", choice.description);
  return json_object()
      .text("key", key.path)
      .text("type", key.type)
      .text("default", key.default_value)
      .text("minimum", key.minimum)
      .text("maximum", key.maximum)
      .text("reload", key.reload)
      .flag("secret", key.secret)
      .text("description", key.description)
      .objects("values", values);
}

void append_options_json(const CLI::App& command, std::vector<json_object>& options) {
  for (const CLI::Option* option : command.get_options()) {
    if (option == command.get_help_ptr() || option->get_group().empty()) continue;  // or hidden
    const bool is_flag = option->get_items_expected_max() == 0;
    options.emplace_back()
        .text("name", option->get_name(false, true))
        .text("type", is_flag ? "" : option->get_type_name())
        .flag("required", option->get_required())
        .text("description", option->get_description());
  }
}

// Appends the command and all of its subcommands.
void append_commands_json(const CLI::App& command, const std::string& path,
                          std::vector<json_object>& commands) {
  std::vector<json_object> options, nested;
  append_options_json(command, options);
  for (const CLI::App* below : command.get_subcommands([](const CLI::App*) { return true; })) {
    if (below->get_name().empty())  // an option group
      append_options_json(*below, options);
    else
      append_commands_json(*below, path + ' ' + below->get_name(), nested);
  }
  commands.emplace_back()
      .text("command", path)
      .text("description", command.get_description())
      .objects("options", options);
  commands.insert(commands.end(), nested.begin(), nested.end());
}

void print_help_json(const std::vector<json_object>& commands,
                     const std::vector<key_reference>& keys) {
  std::vector<json_object> described;
  described.reserve(keys.size());
  for (const key_reference& key : keys) described.push_back(key_as_json(key));
  std::cout << json_object().objects("commands", commands).objects("keys", described).line();
}

// The key and the keys nested in it; empty if there is no such key.
std::vector<key_reference> keys_under(const std::string& path) {
  const std::string prefix = canonical_key(path) + '.';
  std::vector<key_reference> keys = configuration::all_keys();
  std::erase_if(keys, [&](const key_reference& key) {
    return !(canonical_key(key.path) + '.').starts_with(prefix);
  });
  return keys;
}

// Suggests the keys that end in the same name, or else the key with the closest spelling.
std::string unknown_key_error(const std::string& path) {
  const std::string wanted = canonical_key(path);
  const std::string name = '.' + wanted.substr(wanted.rfind('.') + 1);
  std::vector<std::string> all, same_name;
  for (const key_reference& key : configuration::all_keys()) {
    all.push_back(canonical_key(key.path));
    if (all.back().ends_with(name)) same_name.push_back(all.back());
  }
  const std::string meant =
      same_name.empty() ? configuration::nearest(wanted, all) : absl::StrJoin(same_name, ", ");
  return "unknown configuration key \"" + printable(path) + "\". Hint: " +
         (meant.empty() ? "`dunlin show-config` lists the keys" : "did you mean " + meant + '?');
}

int explain_key(const std::vector<key_reference>& keys, bool json) {
  if (json)
    print_help_json({}, keys);
  else
    print_key_help(keys);
  return ok;
}

int explain_command(const CLI::App& top, const std::vector<std::string>& words, bool json) {
  const CLI::App* at = &top;
  std::string path = top.get_name();
  for (const auto& word : words) {
    at = command_below(*at, word);
    if (at == nullptr) {
      std::cerr << missing_command(top, words) << '\n';
      return wrong_configuration;
    }
    path += " " + word;
  }
  if (json) {
    std::vector<json_object> commands;
    append_commands_json(*at, path, commands);
    print_help_json(commands,
                    words.empty() ? configuration::all_keys() : std::vector<key_reference>());
    return ok;
  }
  std::cout << at->get_formatter()->make_help(at, path, CLI::AppFormatMode::Normal);
  if (words.size() == 1 && !keys_under(words[0]).empty())
    std::cout << "For the configuration section of the same name: dunlin help '" << words[0]
              << ".*'\n";
  return ok;
}

int explain_command_or_key(const CLI::App& top, const std::vector<std::string>& words, bool json) {
  if (words.size() == 1 && command_below(top, words[0]) == nullptr) {
    if (const auto keys = keys_under(words[0]); !keys.empty()) return explain_key(keys, json);
    if (words[0].find_first_of("._") != std::string::npos) {  // no command has these
      std::cerr << unknown_key_error(words[0]) << '\n';
      return wrong_configuration;
    }
  }
  return explain_command(top, words, json);
}

}  // namespace

void add_help_command(command_line& c) {
  const auto words = std::make_shared<std::vector<std::string>>();
  const auto json = std::make_shared<bool>(false);
  CLI::App& help =
      c.add(c.top(), "help", "explain a command or a configuration key",
            [&c, words, json] { return explain_command_or_key(c.top(), *words, *json); });
  help.add_option("command", *words,
                  "a command (clients show), a key (limits.qos_max) or a section (store.*)");
  help.add_flag("--json", *json, "print JSON; without an argument, all commands and keys");
}

}  // namespace dunlin::commands
