#include "broker/node/backends/bridge_owner.hpp"

#include <algorithm>
#include <utility>

#include "base/stable_hash.hpp"
#include "broker/peers/other_nodes.hpp"

namespace dunlin {

void ask_bridge_owner(other_nodes* others, const std::string& rule,
                      std::function<void(bool)> done) {
  if (others == nullptr) return done(true);
  others->describe([rule, done = std::move(done)](const operate::cluster_facts& cluster) {
    const auto rank = [&](const operate::member_facts& m) {
      return std::pair(stable_hash(rule + '/' + m.name), m.name);
    };
    done(std::ranges::none_of(cluster.others, [&](const operate::member_facts& m) {
      return (m.standing == "alive" || m.standing == "suspected") && !m.leaving &&
             rank(m) > rank(cluster.self);
    }));
  });
}

}  // namespace dunlin
