#include "broker/core/filter_usage.hpp"

namespace dunlin::core {
namespace {

size_t usage_key(std::string_view text) { return text_hash()(text) | 1; }

}  // namespace

filter_usage::entry filter_usage::entry_of(const route& r) {
  const bool is_group = !r.group.empty();
  return {.route = usage_key(is_group ? r.group : r.pattern + '\0' + r.shape),
          .shape = route_table::is_common(r.shape) ? 0 : usage_key(r.shape),
          .is_group = is_group};
}

filter_usage::limit filter_usage::exceeded_by(std::string_view filter, bool needs_route,
                                              const limits& l) const {
  const auto known = filters_.find(usage_key(filter));
  if (known == filters_.end() && bytes_ + filter.size() > l.bytes_max) return limit::bytes;
  if (!needs_route || (known != filters_.end() && known->second.route != 0)) return limit::none;
  const entry e = entry_of(table_.route_for(filter));
  if (e.is_group && groups_ >= l.shared_max) return limit::shared;
  if (!routes_.contains(e.route) && routes_.size() >= l.routes_max) return limit::routes;
  if (e.shape != 0 && !shapes_.contains(e.shape) && shapes_.size() >= l.shapes_max)
    return limit::shapes;
  return limit::none;
}

void filter_usage::set(std::string_view filter, bool needs_route) {
  remove(filter);
  bytes_ += filter.size();
  entry& e = filters_[usage_key(filter)];
  if (!needs_route) return;
  const route r = table_.route_for(filter);
  table_.add(r);
  e = entry_of(r);
  ++routes_[e.route];
  if (e.shape != 0) ++shapes_[e.shape];
  if (e.is_group) ++groups_;
}

void filter_usage::remove(std::string_view filter) {
  const auto known = filters_.extract(usage_key(filter));
  if (!known) return;
  const entry& e = known.mapped();
  bytes_ -= filter.size();
  if (e.route != 0 && --routes_[e.route] == 0) routes_.erase(e.route);
  if (e.shape != 0 && --shapes_[e.shape] == 0) shapes_.erase(e.shape);
  if (e.is_group) --groups_;
}

}  // namespace dunlin::core
