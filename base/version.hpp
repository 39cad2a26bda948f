// The version, as in `dunlin version`, GET /api/v1/node and $SYS/broker/version.
#pragma once

#include <string_view>

namespace dunlin {

inline constexpr std::string_view version = "1.0.0";

}  // namespace dunlin
