// The numbers that the SQL and the C++ share. Each becomes an immutable SQL function of the same
// name, which the planner replaces with its value. ../inbox/store/store.hpp explains the codes.
//
//   WHERE options & option_member() <> 0
#pragma once

#include <algorithm>
#include <cstdint>
#include <string_view>
#include <utility>

namespace dunlin::postgresql {

inline constexpr std::pair<std::string_view, int32_t> sql_constants[] = {
    {"outcome_created", 0},    {"outcome_outdated", 1},
    {"outcome_resumed", 2},    {"outcome_will_first", 3},
    {"outcome_busy", 4},       {"outcome_failed", 5},
    {"flag_out_of_step", 1},   {"flag_sent_is_estimate", 4},
    {"flag_will_is_soft", 8},  {"flag_has_left_group", 32},
    {"option_qos", 3},         {"option_retain_as_published", 8},
    {"option_group", 256},     {"option_member", 512},
    {"option_revoked", -2},    {"flag_awaits_purge", 64},
    {"batch_sessions_min", 8}, {"outcome_deferred", 6},
    {"outcome_foreign", 7},    {"option_withheld", 1024},
};

// An unknown name does not compile.
consteval int32_t sql_constant(std::string_view name) {
  return std::ranges::find_if(sql_constants, [name](const auto& c) { return c.first == name; })
      ->second;
}

}  // namespace dunlin::postgresql
