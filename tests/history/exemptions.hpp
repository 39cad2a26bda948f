// The documented limitations of the memory and disk modes, as conditions on a history. Each is a
// named row of exemptions.md. The other modes have none.
#pragma once

#include <string_view>
#include <vector>

#include "tests/history/rules.hpp"

namespace dunlin::history {

// The name of the first limitation that explains the breach; empty if none does.
std::string_view exemption_for(const facts& f, mode m, const breach& b);
std::vector<std::string_view> exemption_names();

}  // namespace dunlin::history
