#include "broker/node/last_wills.hpp"

#include <algorithm>

#include "broker/modes/disk/session/stored_wills.hpp"

namespace dunlin {

void begin_last_wills(node& n) {
  if (!n.context().disk) return;
  const int64_t alive_ms = n.context().disk->kept().alive_ms;
  auto* wills = new stored_wills(n.context());  // never destroyed, as the node
  wills->begin();
  if (!n.others()) return;
  // A node that was there when the last process ended has published the wills.
  n.others()->describe([&n, wills, alive_ms](const operate::cluster_facts& f) {
    if (std::ranges::any_of(f.others, [&](const operate::member_facts& m) {
          return m.standing == "alive" &&
                 (m.started_ms < alive_ms || (m.link && m.link->knew_former));
        }))
      n.reactors()[0]->post([wills] { wills->forget(); });
  });
}

}  // namespace dunlin
