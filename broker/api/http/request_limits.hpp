// Limits the requests in progress, so that those which wait cannot lock out the others. Pure.
//
// All long polls form one group, and all publishes another. The other requests form a group for
// each route, because they can also wait: for the database, another node or a backend. Together
// they always have a quarter of the limit, even if long polls and publishes use all of it.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>

namespace dunlin::api {

class request_limits {
 public:
  static constexpr const char* long_polls = "long polls";
  static constexpr const char* publishes = "publishes";

  // False: the request must be refused. Otherwise call end() when it has its response.
  bool begin(const std::string& group, uint64_t connections_max) {
    if (is_full(group, connections_max)) return false;
    uint64_t& count = by_group_[group];
    const bool is_guaranteed =
        count < guaranteed_per_group || (is_ordinary(group) && ordinary_ < connections_max / 4);
    if (total_ >= connections_max && !is_guaranteed) return false;
    ++count;
    ++total_;
    ordinary_ += is_ordinary(group);
    return true;
  }
  void end(const std::string& group) {
    --by_group_[group];
    --total_;
    ordinary_ -= is_ordinary(group);
  }
  // Whether the group is at its own limit, so that the end of other requests does not help it.
  bool is_full(const std::string& group, uint64_t connections_max) const {
    const auto at = by_group_.find(group);
    return at != by_group_.end() && at->second >= std::max<uint64_t>(1, connections_max * 3 / 4);
  }

 private:
  static constexpr uint64_t guaranteed_per_group = 4;  // even if others hold all connections

  static bool is_ordinary(const std::string& group) {
    return group != long_polls && group != publishes;
  }

  std::map<std::string, uint64_t> by_group_;
  uint64_t total_ = 0, ordinary_ = 0;
};

}  // namespace dunlin::api
