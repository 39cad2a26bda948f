#include "rules/definition.hpp"

namespace dunlin::rules {

std::vector<std::string> filters_of(const proto::Rule& r) {
  if (!r.topic().empty()) return {r.topic() + "/#"};  // matches the topic itself, too
  return {r.topics().begin(), r.topics().end()};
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
  to.topics.assign(r.topics().begin(), r.topics().end());
  to.clients.assign(r.clients().begin(), r.clients().end());
}

}  // namespace dunlin::rules
