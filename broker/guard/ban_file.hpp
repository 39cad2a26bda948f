// Bans as text, so that bans made at run time survive a restart. Pure.
//
// The first line names the format. Each further line is one ban: fields separated by tabs, then a
// checksum. read_bans() skips a line whose checksum is wrong and reports it.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "broker/guard/ban.hpp"

namespace dunlin::guard {

std::string write_ban(const ban& b);  // one line
std::string write_bans(const std::vector<ban>& bans);

struct read_result {
  std::vector<ban> bans;
  std::vector<size_t> damaged;  // line numbers, from 1
};
read_result read_bans(std::string_view text);

}  // namespace dunlin::guard
