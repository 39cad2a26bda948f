// What other_nodes learns from the database of the postgresql mode: which nodes are registered, and
// which have been expelled. A node that leaves expels itself.
#include <algorithm>
#include <utility>

#include "broker/peers/other_nodes.hpp"

namespace dunlin {

void other_nodes::set_registered(std::vector<registration> nodes) {
  first().post([this, nodes = std::move(nodes)] {
    absl::btree_set<std::string> names;
    registered_.clear();
    for (const registration& r : nodes) {
      names.insert(r.name);
      if (!r.address.empty()) registered_.push_back(r.address);
    }
    knows_all_registered_ =
        std::ranges::all_of(names, [this](const auto& name) { return others_.contains(name); });
    note_expelled(names);
  });
}

// Only with a fresh list: during a database outage, the last list lacks nodes that joined later.
void other_nodes::note_expelled(const absl::btree_set<std::string>& registered) {
  for (auto& [name, other] : others_) {
    const bool expelled = !other.may_be_alive && !registered.contains(name);
    if (std::exchange(other.expelled, expelled) != expelled)
      caf::anon_send(other.actor,
                     peer_standing{.process = other.process, .alive = false, .expelled = expelled});
  }
}

// A new node may have taken over the address, and be reachable only as a seed.
bool other_nodes::is_expelled_seed(const std::string& address) const {
  if (!knows_all_registered_) return false;
  bool found = false;
  for (const auto& [name, other] : others_) {
    if (other.process.address() != address) continue;
    if (!other.expelled) return false;
    found = true;
  }
  return found;
}

void other_nodes::report(const std::string& node, report_expulsion e) {
  first().post([this, node, e] {
    const auto found = others_.find(node);
    if (found == others_.end()) return;
    found->second.last_expulsion = e;
    caf::anon_send(found->second.actor, e);
  });
}

}  // namespace dunlin
