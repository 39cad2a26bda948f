// What the subscriptions of one session take of the database and of the cluster's routes
// (route_table.hpp). Routes are counted as if the session were alone, so the result does not depend
// on other clients. Pure.
//
//   filter_usage u;
//   if (u.exceeded_by("dev/+/state", true, limits) == limit::none) u.set("dev/+/state", true);
#pragma once

#include <absl/container/flat_hash_map.h>

#include <cstdint>
#include <string_view>

#include "broker/core/route_table.hpp"

namespace dunlin::core {

class filter_usage {
 public:
  struct limits {
    uint64_t bytes_max = 0;
    size_t routes_max = 0, shared_max = 0, shapes_max = 0;
  };
  enum class limit : uint8_t { none, bytes, routes, shared, shapes };

  // A subscription that takes nothing new exceeds no limit, even if the session is above it.
  limit exceeded_by(std::string_view filter, bool needs_route, const limits& l) const;
  void set(std::string_view filter, bool needs_route);
  void remove(std::string_view filter);
  // Removed subscriptions leave their routes in the table. True: build a new one.
  bool is_wasteful() const { return table_.size() > 2 * routes_.size() + 64; }

 private:
  using counts = absl::flat_hash_map<size_t, uint32_t>;  // of subscriptions, by hash
  struct entry {
    size_t route = 0, shape = 0;  // hashes; 0: it needs none, or the shape is common
    bool is_group = false;
  };
  static entry entry_of(const route& r);

  route_table table_;
  absl::flat_hash_map<size_t, entry> filters_;  // by hash
  counts routes_, shapes_;
  size_t groups_ = 0;
  uint64_t bytes_ = 0;
};

}  // namespace dunlin::core
