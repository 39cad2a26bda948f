#include "broker/node/process/incarnation.hpp"

#include <algorithm>
#include <fstream>

#include "base/log.hpp"
#include "base/wall_clock.hpp"
#include "broker/guard/ban_writer.hpp"

namespace dunlin {
namespace {

constexpr uint64_t year_3000 = 32'503'680'000'000;  // a later one is in a damaged file

std::string path_in(const std::string& data_dir) { return data_dir + "/incarnation"; }

}  // namespace

uint64_t later_incarnation(const std::string& data_dir) {
  uint64_t last = 0;
  if (std::ifstream in(path_in(data_dir)); !(in >> last) || last >= year_3000) last = 0;
  const uint64_t present = std::max(static_cast<uint64_t>(wall_clock_ms()), last + 1);
  store_incarnation(data_dir, present);
  return present;
}

void store_incarnation(const std::string& data_dir, uint64_t last) {
  if (const auto s = guard::replace_file(path_in(data_dir), std::to_string(last) + '\n'); !s.ok())
    log::warn("incarnation_not_stored",
              {{"why", std::string(s.message())},
               {"hint", "after the clock has been set back, other nodes may refuse this one"}});
}

}  // namespace dunlin
