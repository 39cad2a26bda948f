#include "broker/routing/admission/gate_table.hpp"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/stable_hash.hpp"
#include "broker/routing/node_context.hpp"
#include "rules/condition.hpp"

namespace dunlin {

void gate_table::add(std::string_view filter, receiver r) {
  index_.add(core::filter_ptr(filter), {receivers_.size()});
  receivers_.push_back(std::move(r));
}

void gate_table::add(const gate_ptr& gate, std::string_view filter, bool no_local) {
  add(filter, {.gate = gate, .no_local = no_local});
}

void gate_table::add_hashed(std::string_view filter, core::share_strategy by,
                            std::vector<member> members) {
  add(filter, {.strategy = by, .members = std::move(members)});
}

void gate_table::match(std::string_view topic, std::string_view publisher,
                       std::vector<gate_ptr>& to) const {
  if (const std::string_view client = node_topology::p2p_target(topic); !client.empty()) {
    if (const auto found = clients_.find(client); found != clients_.end())
      to.push_back(found->second);
    return;
  }
  index_.match(topic, [&](const entry& e) {
    const receiver& r = receivers_[e.index];
    if (r.gate) {
      if (!r.no_local || r.gate->name != publisher) to.push_back(r.gate);
      return;
    }
    const uint64_t key =
        stable_hash(r.strategy == core::share_strategy::hash_client ? publisher : topic);
    const auto chosen = std::ranges::max_element(
        r.members, {}, [key](const member& m) { return core::rendezvous_score(key, m.hash); });
    if (chosen->gate) to.push_back(chosen->gate);
  });
  std::ranges::sort(to, {}, &gate_status::id);
  to.erase(std::unique(to.begin(), to.end()), to.end());
}

void gate_table::remove_filtering(std::string_view payload, std::vector<gate_ptr>& gates) const {
  std::optional<rules::json_payload> parsed;
  std::erase_if(gates, [&](const gate_ptr& g) {
    const auto found = conditions_.find(g->id);
    if (found == conditions_.end()) return false;
    if (!parsed) parsed.emplace().read(payload);
    return found->second->test(*parsed).has_value();
  });
}

}  // namespace dunlin
