#include "broker/modes/disk/store/arrival_times.hpp"

#include <algorithm>
#include <cstdlib>
#include <iterator>

namespace dunlin::store {

void arrival_times::note(uint64_t next_number, int64_t wall_ms) {
  constexpr int64_t step_min_ms = 1000, precision = 16;
  if (all_.empty()) all_.push_back({0, wall_ms});
  if (all_.size() > 1 && std::abs(wall_ms - all_.back().wall_ms) < step_min_ms) return;
  if (all_.size() > 1 && all_.back().number == next_number) all_.pop_back();
  all_.push_back({next_number, wall_ms});
  size_t kept = 1;
  for (size_t i = 1; i + 1 < all_.size(); ++i) {
    const int64_t end_ms = all_[i + 1].wall_ms;
    if ((end_ms - all_[kept - 1].wall_ms) * precision > wall_ms - end_ms) all_[kept++] = all_[i];
  }
  all_[kept] = all_.back();
  all_.resize(kept + 1);
}

int64_t arrival_times::of(uint64_t number) const {
  const auto later = std::ranges::upper_bound(all_, number, {}, &entry::number);
  return later == all_.begin() ? INT64_MAX : std::prev(later)->wall_ms;
}

void arrival_times::write(std::string& to) const {
  for (const entry& e : all_) {
    put_number(to, e.number);
    put_number(to, e.wall_ms);
  }
}

void arrival_times::read(byte_reader in) {
  while (true) {
    const entry e{in.number<uint64_t>(), in.number<int64_t>()};
    if (!in.whole()) return;
    all_.push_back(e);
  }
}

}  // namespace dunlin::store
