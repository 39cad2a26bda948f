// Bans on their way to another node. What counts is how long a ban still lasts: the clocks of two
// nodes may differ. Pure.
//
//   frame.set_bans(to_text(bans, wall_clock_ms()));
//   for (const guard::ban& b : from_text(frame.bans(), wall_clock_ms())) list.learn(b);
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "broker/guard/ban.hpp"

namespace dunlin {

std::string to_text(const std::vector<guard::ban>& bans, int64_t now_ms);
// Skips what it cannot read.
std::vector<guard::ban> from_text(std::string_view text, int64_t now_ms);

}  // namespace dunlin
