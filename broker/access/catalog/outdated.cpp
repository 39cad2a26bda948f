#include "broker/access/catalog/outdated.hpp"

#include <fstream>

#include "base/wall_clock.hpp"
#include "broker/access/catalog/catalog.hpp"
#include "broker/access/catalog/item_stamps.hpp"

namespace dunlin::catalog {
namespace {

std::string note_in(const std::string& path) { return path + "/last_run"; }

}  // namespace

int64_t expiry_ms(const Item& i) {
  return i.what_case() == Item::WHAT_NOT_SET ? stamps::to_ms(i.stamp()) + removed_kept_ms : 0;
}

// The node does not delete the catalog itself: if all nodes were down, there is no better one.
absl::Status check_last_run(const std::string& path) {
  std::ifstream note(note_in(path));
  int64_t ran_ms = 0;
  if (!(note >> ran_ms) || ran_ms > wall_clock_ms() - removed_kept_ms) return absl::OkStatus();
  return absl::FailedPreconditionError(
      "node.data_dir: this node was down for over 30 days, and could restore users and devices "
      "that were removed. Hint: if other nodes ran meanwhile, delete " +
      path + ", and the node fetches their catalog. If none ran, delete only " + note_in(path));
}

void note_run(const std::string& path) { std::ofstream(note_in(path)) << wall_clock_ms() << '\n'; }

}  // namespace dunlin::catalog
