#include "broker/core/route_table.hpp"

#include <algorithm>

#include "broker/mqtt/topic.hpp"

namespace dunlin::core {
namespace {

// The level that begins at `from`, which moves past it and its separator.
std::string_view next_route_level(std::string_view text, size_t& from) {
  const size_t end = std::min(text.find('/', from), text.size());
  const std::string_view level = text.substr(from, end - from);
  from = end + 1;
  return level;
}

bool is_wildcard_level(std::string_view level) { return level == "+" || level == "#"; }

std::string_view without_share_prefix(std::string_view filter) {
  const auto shared = mqtt::parse_shared(filter);
  return shared ? shared->filter : filter;
}

std::string filter_in_shape(std::string_view topic, std::string_view shape) {
  std::string filter;
  size_t from = 0;
  for (const char kind : shape) {
    const std::string_view level = kind == '#' ? "#" : next_route_level(topic, from);
    filter.append(kind == '+' ? "+" : level).push_back('/');
  }
  filter.pop_back();
  return filter;
}

}  // namespace

uint32_t route_table::child(uint32_t parent, std::string_view level) const {
  const node& n = nodes_[parent];
  if (is_wildcard_level(level)) return level == "+" ? n.plus : n.hash;
  const auto found = n.literals.find(level);
  return found == n.literals.end() ? 0 : found->second;
}

std::string route_table::shape_of(std::string_view filter) {
  filter = without_share_prefix(filter);
  std::string shape;
  for (size_t from = 0; from <= filter.size();) {
    const std::string_view level = next_route_level(filter, from);
    shape.push_back(is_wildcard_level(level) ? level.front() : 'x');
  }
  return shape;
}

route route_table::route_for(std::string_view filter) const {
  route r{.shape = shape_of(filter)};
  if (mqtt::parse_shared(filter)) r.group = filter;
  filter = without_share_prefix(filter);
  uint32_t at = 0;
  bool in_table = true;
  for (size_t from = 0; from <= filter.size();) {
    const bool is_system = from == 0 && filter.starts_with('$');  // which "+" would not match
    std::string_view level = next_route_level(filter, from);
    if (!is_system && !is_wildcard_level(level) && !(in_table && child(at, level))) {
      const bool crowded = in_table && nodes_[at].literals.size() >= siblings_max;
      if (crowded || size_ >= narrow_routes_max) level = "+";
    }
    r.pattern.append(level).push_back('/');
    if (in_table) at = child(at, level);
    in_table = at != 0;
  }
  r.pattern.pop_back();
  return r;
}

bool route_table::contains(const route& r) const {
  if (!r.group.empty()) return groups_.contains(std::string_view(r.group));
  uint32_t at = 0;
  for (size_t from = 0; from <= r.pattern.size();) {
    at = child(at, next_route_level(r.pattern, from));
    if (at == 0) return false;
  }
  return std::ranges::count(nodes_[at].shapes, r.shape) > 0;
}

void route_table::add(const route& r) {
  if (r.pattern.starts_with('+') || r.pattern.starts_with('#')) first_bytes_.fill(true);
  first_bytes_[static_cast<uint8_t>(r.pattern[0])] = true;
  uint32_t at = 0;
  for (size_t from = 0; from <= r.pattern.size();) {
    const std::string_view level = next_route_level(r.pattern, from);
    uint32_t next = child(at, level);
    if (next == 0) {
      next = static_cast<uint32_t>(nodes_.size());
      nodes_.emplace_back();
      if (is_wildcard_level(level))
        (level == "+" ? nodes_[at].plus : nodes_[at].hash) = next;
      else
        nodes_[at].literals.emplace(level, next);
    }
    at = next;
  }
  const bool new_shape = std::ranges::count(nodes_[at].shapes, r.shape) == 0;
  if (new_shape) nodes_[at].shapes.push_back(r.shape);
  shapes_.insert(r.shape);
  const bool new_group = !r.group.empty() && groups_.insert(r.group).second;
  if (new_shape || new_group) ++size_;
}

bool route_table::admits(std::string_view filter) const {
  const route r = route_for(filter);
  if (contains(r)) return true;
  const bool is_wide = r.group.empty() && !r.pattern.starts_with('$');
  return size_ < (is_wide ? 3 : 2) * narrow_routes_max &&
         (shapes_.size() < shapes_max || has_shape(r.shape) || is_common(r.shape));
}

bool route_table::is_common(std::string_view shape) {
  return shape.size() <= (shape.find_first_not_of('x') == std::string_view::npos ? 16u : 4u);
}

template <class F>
bool route_table::walk(uint32_t at, std::string_view topic, size_t from, const F& visit) const {
  const node& n = nodes_[at];
  const bool wildcards = from > 0 || !topic.starts_with('$');  // [MQTT-4.7.2-1]
  if (wildcards && n.hash != 0 && visit(nodes_[n.hash])) return true;
  if (from > topic.size()) return visit(n);
  const auto literal = n.literals.find(next_route_level(topic, from));
  if (literal != n.literals.end() && walk(literal->second, topic, from, visit)) return true;
  return wildcards && n.plus != 0 && walk(n.plus, topic, from, visit);
}

bool route_table::matches(std::string_view topic) const {
  return size_ > 0 && walk(0, topic, 0, [](const node& n) { return !n.shapes.empty(); });
}

std::vector<std::string> route_table::candidates(std::string_view topic) const {
  std::vector<std::string> filters;
  walk(0, topic, 0, [&](const node& n) {
    for (const std::string& shape : n.shapes) {
      std::string filter = filter_in_shape(topic, shape);
      if (std::ranges::count(filters, filter) == 0) filters.push_back(std::move(filter));
    }
    return false;
  });
  return filters;
}

bool route_table::has_group(std::string_view name, std::string_view filter) const {
  return has_group(mqtt::shared_filter{name, filter}.text());
}

}  // namespace dunlin::core
