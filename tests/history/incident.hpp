// What the exemptions need to know about a breach.
#pragma once

#include "tests/history/failures.hpp"
#include "tests/history/rules.hpp"

namespace dunlin::history {

// A breach, and where and when its message traveled.
struct incident {
  const facts& f;
  const breach& b;
  bool in_memory = false;
  const client* receiver = nullptr;  // for a shared subscription, each member in turn
  period sending{};                  // from the first transmission to the acknowledgement
  period transit{};                  // from the first transmission to the latest possible arrival
  node_set sources{}, targets{};     // the nodes of the publisher and of the receiver

  template <class... Kinds>
  bool is(Kinds... kinds) const {
    return ((b.kind == kinds) || ...);
  }
  bool is_loss() const {
    return is(violation::lost_message) ||
           (is(violation::missing_will) && b.what->first_delivered != never);
  }
  bool is_repeat() const {
    return is(violation::duplicate, violation::unmarked_duplicate, violation::duplicate_will);
  }
  bool is_delayed() const { return are_separated(f, transit, sources, targets); }
  bool has_moved() const { return targets.size() > 1; }
};

incident incident_of(const facts& f, mode m, const breach& b, const client* receiver);
// For a will: from the end of its connection until it was published or due.
period sending_of(const facts& f, const message& m);

}  // namespace dunlin::history
