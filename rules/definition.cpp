#include "rules/definition.hpp"

#include "rules/condition.hpp"

namespace dunlin::rules {

std::vector<std::string> filters_of(const proto::Rule& r) {
  if (!r.topic().empty()) return {r.topic() + "/#"};  // matches the topic itself, too
  std::vector<std::string> all;
  for (const auto& filter : r.topics()) all.push_back(r.local_prefix() + filter);
  return all;
}

std::vector<std::string> remote_filters_of(const proto::Rule& r) {
  std::vector<std::string> all;
  for (const auto& filter : r.topics()) all.push_back(r.remote_prefix() + filter);
  return all;
}

std::shared_ptr<const condition> condition_of(const proto::Rule& r) {
  return r.has_condition() ? condition::parse(r.condition()).value_or(nullptr) : nullptr;
}

std::string_view without_share(std::string_view filter) {
  constexpr std::string_view share = "$share/";
  const size_t end = filter.starts_with(share) ? filter.find('/', share.size()) : filter.npos;
  return end == filter.npos ? filter : filter.substr(end + 1);
}

std::optional<std::string> bridged_topic(const proto::Rule& r, std::string_view topic) {
  const bool inbound = r.type() == proto::Rule::INBOUND;
  const std::string_view from = inbound ? without_share(r.remote_prefix()) : r.local_prefix();
  if (!topic.starts_with(from)) return std::nullopt;
  const std::string& to = inbound ? r.local_prefix() : r.remote_prefix();
  std::string other = std::string(to).append(topic.substr(from.size()));
  if (other.empty() || other.size() > UINT16_MAX || (inbound && other.front() == '$'))
    return std::nullopt;
  return other;
}

bool matches_client(std::string_view pattern, std::string_view client_id) {
  size_t star = pattern.find('*');
  if (star == std::string_view::npos) return pattern == client_id;
  if (!client_id.starts_with(pattern.substr(0, star))) return false;
  client_id.remove_prefix(star);
  pattern.remove_prefix(star + 1);
  // The earliest match of each middle part leaves the most room for the later ones.
  for (; (star = pattern.find('*')) != std::string_view::npos; pattern.remove_prefix(star + 1)) {
    const size_t at = client_id.find(pattern.substr(0, star));
    if (at == std::string_view::npos) return false;
    client_id.remove_prefix(at + star);
  }
  return client_id.ends_with(pattern);
}

void show_definition(const proto::Rule& r, rule_status& to) {
  to.id = r.id();
  to.topic = r.topic();
  to.queue = r.queue();
  to.group = r.group();
  to.connector = r.connector();
  to.local_prefix = r.local_prefix();
  to.remote_prefix = r.remote_prefix();
  to.topics.assign(r.topics().begin(), r.topics().end());
  to.clients.assign(r.clients().begin(), r.clients().end());
}

}  // namespace dunlin::rules
