// Routes: a few patterns that cover all subscriptions in the database. A message whose topic
// matches none of them has no stored subscriber, and does not visit the database.
//
// The route of a filter is the filter itself, except that a level with many siblings becomes "+":
// a million filters dev/{id}/cmd make 17 routes. A route also has the filter's shape, the positions
// of its real wildcards. Topic and shape give the one filter that can match.
//
//   route_table t;
//   t.add(t.route_for("dev/7/cmd/#"));
//   t.candidates("dev/7/cmd/x");  // {"dev/7/cmd/#"}
#pragma once

#include <absl/container/flat_hash_map.h>
#include <absl/container/flat_hash_set.h>

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "broker/core/filter.hpp"

namespace dunlin::core {

struct route {
  std::string pattern = {};
  std::string shape = {};  // for each level 'x' (literal), '+' or '#'
  std::string group = {};  // "$share/name/filter" if the group has an inbox; else empty

  bool operator==(const route&) const = default;
};

class route_table {
 public:
  static constexpr size_t siblings_max = 16;
  // Beyond this a new route is as wide as possible. At twice as many, new routes of groups and of
  // "$" topics are refused, because these cannot be widened; at three times as many, all are.
  static constexpr size_t narrow_routes_max = 10'000;
  static constexpr size_t shapes_max = 256;  // beyond it only common ones are admitted

  // `filter` is as the client wrote it, with "$share/name/" if it is shared.
  route route_for(std::string_view filter) const;
  static std::string shape_of(std::string_view filter);
  // Up to 4 levels, or 16 without wildcards. There are 57 such shapes, so they need no limit.
  static bool is_common(std::string_view shape);
  bool contains(const route& r) const;
  void add(const route& r);
  // Whether the route of this filter exists or is within the limits.
  bool admits(std::string_view filter) const;
  bool has_shape(const std::string& shape) const { return shapes_.contains(shape); }

  // A cheap test by the first byte. If it is false, so is matches().
  bool may_match(std::string_view topic) const {
    return topic.empty() || first_bytes_[static_cast<uint8_t>(topic.front())];
  }
  bool matches(std::string_view topic) const;
  // The filters that may have stored subscriptions and match the topic.
  std::vector<std::string> candidates(std::string_view topic) const;

  bool has_groups() const { return !groups_.empty(); }
  bool has_group(std::string_view text) const { return groups_.contains(text); }
  bool has_group(std::string_view name, std::string_view filter) const;
  size_t size() const { return size_; }

 private:
  struct node {
    absl::flat_hash_map<std::string, uint32_t, text_hash, text_equal> literals;
    uint32_t plus = 0, hash = 0;      // indexes in nodes_; 0: none
    std::vector<std::string> shapes;  // of the routes that end here
  };
  uint32_t child(uint32_t parent, std::string_view level) const;
  // Calls `visit` for each node whose pattern matches, until it returns true.
  template <class F>
  bool walk(uint32_t at, std::string_view topic, size_t from, const F& visit) const;

  std::vector<node> nodes_{1};
  absl::flat_hash_set<std::string> shapes_;
  absl::flat_hash_set<std::string, text_hash, text_equal> groups_;
  std::array<bool, 256> first_bytes_{};
  size_t size_ = 0;
};

}  // namespace dunlin::core
