#include "broker/config/config.hpp"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <sstream>

#include "base/log.hpp"
#include "broker/config/check.hpp"
#include "broker/config/fill.hpp"
#include "broker/config/generated_key.hpp"
#include "broker/config/override.hpp"
#include "broker/config/why_not_yaml.hpp"
#include "broker/config/yaml.hpp"

namespace dunlin {

namespace conf = configuration;

namespace {

absl::StatusOr<std::string> read_file(const std::string& path) {
  const auto fault = [&](const std::string& what, const std::string& hint) {
    return absl::InvalidArgumentError(path + ": " + what + ". Hint: " + hint);
  };
  std::error_code ec;
  if (std::filesystem::is_directory(path, ec)) return fault("is a directory", "name a file");
  std::ifstream in(path, std::ios::binary);
  if (const int error = errno; !in)
    return fault(std::string("cannot be read: ") + std::strerror(error),
                 error == EACCES ? "run the command as a user who may read it"
                                 : "give its name with --config FILE");
  std::string text(config_bytes_max + 1, '\0');
  in.read(text.data(), static_cast<std::streamsize>(text.size()));
  text.resize(static_cast<size_t>(in.gcount()));
  if (text.size() > config_bytes_max)
    return fault("is over " + std::to_string(config_bytes_max) + " bytes", "name a configuration");
  return text;
}

// Without any listener given there is one, and the environment and --set can change it.
void add_default_listener(conf::node& tree) {
  if (tree.what == conf::node::kind::null) tree.what = conf::node::kind::map;
  const conf::node* given = tree.find("listeners");
  if (tree.what != conf::node::kind::map ||
      (given != nullptr && given->what != conf::node::kind::null))
    return;
  conf::faults none;
  conf::node standard = conf::parse_yaml("[{name: tcp, address: 127.0.0.1:1883}]", "default", none);
  for (auto& [key, value] : standard.members[0].second.members) value.where = {"default"};
  if (conf::node* at = tree.find("listeners"))
    *at = std::move(standard);
  else
    tree.members.emplace_back("listeners", std::move(standard));
}

struct preset_value {
  const char* key;
  uint32_t value;
};
// What the product documents; features that it lacks (retained messages, shared subscriptions) stay
// on.
constexpr preset_value product[] = {
    {"topic_bytes_max", 64},         {"client_id_bytes_max", 64},
    {"client_id_v31_max", 64},       {"payload_bytes_max", 64 << 10},
    {"packet_bytes_max", 128 << 10}, {"subscriptions_per_client_max", 30},
    {"keep_alive_max_s", 480},       {"session_expiry_max_s", 3 * 24 * 3600},
};

void apply_preset(config& c, conf::origins& from) {
  if (c.limits().preset() != proto::Limits::PRODUCT) return;
  auto& limits = *c.mutable_limits();
  for (const auto& p : product) {
    const auto* field = proto::Limits::descriptor()->FindFieldByName(p.key);
    if (limits.GetReflection()->HasField(limits, field)) continue;
    limits.GetReflection()->SetUInt32(&limits, field, p.value);
    from[std::string("limits.") + p.key] = {"limits.preset: product"};
  }
}

void derive_awaited_replies_max(config& c, conf::origins& from) {
  const proto::Commands& given = c.commands();
  if (given.has_awaited_replies_max() || given.open_max() <= given.awaited_replies_max()) return;
  c.mutable_commands()->set_awaited_replies_max(given.open_max());
  from["commands.awaited_replies_max"] = {"commands.open_max"};
}

// Whether the file says anything: a section whose keys are all commented out does not.
bool sets_anything(const conf::node& n) {
  if (n.what == conf::node::kind::null) return false;
  return n.members.empty() || std::any_of(n.members.begin(), n.members.end(),
                                          [](const auto& m) { return sets_anything(m.second); });
}

// A right that denies does not allow, although that is the default.
void complete_rights(config& c) {
  for (auto& role : *c.mutable_access()->mutable_roles())
    for (auto& right : *role.mutable_topics())
      if (right.deny() != proto::TopicRight::NONE && !right.has_allow())
        right.set_allow(proto::TopicRight::NONE);
}

absl::StatusOr<loaded_config> to_config(conf::node tree, const config_source& from) {
  loaded_config out;
  conf::faults wrong;
  conf::origins where;
  add_default_listener(tree);
  const auto& schema = *config::descriptor();
  const bool overrides = !from.environment.empty() || !from.settings.empty();
  const conf::node access = overrides && tree.find("access") ? *tree.find("access") : conf::node();
  conf::apply_environment(from.environment, schema, tree, wrong, out.warnings);
  conf::apply_settings(from.settings, schema, tree, wrong);
  conf::keep_access_protections(access, tree, out.warnings);
  conf::fill(tree, out.values, {where, wrong});
  if (!wrong.empty()) return wrong.status();
  apply_preset(out.values, where);
  derive_awaited_replies_max(out.values, where);
  complete_rights(out.values);
  conf::check({out.values, where, tree, wrong, out.warnings});
  if (!wrong.empty()) return wrong.status();
  for (const auto& [key, place] : where)
    if (place.source != "default") out.origins[key] = place.to_string();
  conf::add_generated_key(out);
  out.file = from.file;
  out.source = from;
  return out;
}

// Whether a line begins with the key http, however broken the text is.
bool has_http_section(const std::string& text) {
  std::istringstream in(text);
  for (std::string line; std::getline(in, line);) {
    const size_t begin = std::min(line.find_first_not_of(" \t{\"'"), line.size());
    const size_t end = std::min(line.find_first_of(":\"'", begin), line.size());
    if (line.substr(begin, end - begin) == "http") return true;
  }
  return false;
}

absl::StatusOr<conf::node> to_tree(const std::string& text, const config_source& from) {
  conf::faults wrong;
  conf::node tree = conf::parse_yaml(text, from.file.empty() ? "default" : from.file, wrong);
  if (!wrong.empty()) return wrong.status();
  return tree;
}

}  // namespace

absl::StatusOr<loaded_config> parse_config(const std::string& text, const config_source& from) {
  auto tree = to_tree(text, from);
  if (!tree.ok()) return tree.status();
  return to_config(std::move(*tree), from);
}

absl::StatusOr<loaded_config> load_config(const config_source& from) {
  if (from.file.empty()) return parse_config("", from);
  const auto text = read_file(from.file);
  if (!text.ok()) return text.status();
  if (const auto why = conf::why_not_yaml(*text))
    return absl::InvalidArgumentError(from.file + *why);
  auto tree = to_tree(*text, from);
  if (!tree.ok()) return tree.status();
  if (!sets_anything(*tree))
    return absl::InvalidArgumentError(
        from.file +
        ": sets nothing. Hint: is it complete? For a node with the defaults alone, write {}");
  return to_config(std::move(*tree), from);
}

absl::StatusOr<salvaged_config> salvage_config(const config_source& from) {
  const auto text = read_file(from.file);
  if (!text.ok()) return text.status();
  conf::faults wrong, wrong_settings;
  conf::node tree = conf::parse_yaml(*text, from.file, wrong);
  if (!wrong.empty()) conf::add_sections(*text, from.file, tree);
  add_default_listener(tree);
  const auto& schema = *config::descriptor();
  salvaged_config out;
  conf::origins where;
  std::vector<std::string> warnings;
  conf::apply_environment(from.environment, schema, tree, wrong, warnings);
  conf::apply_settings(from.settings, schema, tree, wrong_settings);
  if (!wrong_settings.empty()) return wrong_settings.status();
  conf::fill(tree, out.values, {where, wrong});
  out.knows_address = where.contains("http.address") || !has_http_section(*text);
  return out;
}

std::string place_of(const loaded_config& c, absl::string_view message) {
  const std::string key(message.substr(0, message.find(':')));
  if (auto it = c.origins.find(key); it != c.origins.end()) return it->second;
  return c.file.empty() ? "defaults" : c.file;
}

void configure_log(const config& c) {
  static_assert(static_cast<int>(log::level::off) == proto::Log::OFF);
  static_assert(static_cast<int>(log::format::json) == proto::Log::JSON);
  log::configure(static_cast<log::level>(c.log().level()),
                 static_cast<log::format>(c.log().format()));
}

}  // namespace dunlin
