// What the scenario `fleet` counts, besides the checks of every scenario.
#pragma once

#include <array>
#include <cstdint>

namespace dunlin::load {

struct fleet_figures {
  // Due in the measured time, and accepted by the broker.
  uint64_t reports = 0, commands = 0, reconnects = 0;
  uint64_t reconnects_skipped = 0;  // no device was free to disconnect within --late-max
  uint64_t sessions_lost = 0;
  uint64_t outages = 0;    // connections that the broker or the network ended
  uint64_t outage_us = 0;  // their total duration within the measured time
  uint64_t not_resumed = 0;
  // In the whole run, since the warm-up is verified too.
  uint64_t commands_offline = 0;  // sent and accepted within a planned absence of their device
  uint64_t returns = 0;           // planned or not
};

inline constexpr std::array fleet_counts = {
    &fleet_figures::reports,       &fleet_figures::commands,
    &fleet_figures::reconnects,    &fleet_figures::reconnects_skipped,
    &fleet_figures::sessions_lost, &fleet_figures::outages,
    &fleet_figures::outage_us,     &fleet_figures::not_resumed};
inline constexpr std::array coverage_counts = {&fleet_figures::commands_offline,
                                               &fleet_figures::returns};

}  // namespace dunlin::load
