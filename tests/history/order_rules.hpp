// The five rules of docs/reference/delivery.md, "Order and subscription changes", for
// histories without failures in which no step settles before the next one.
#pragma once

#include "tests/history/check.hpp"

namespace dunlin::history::unsettled {

// Counts deliveries_due, own_deliveries_due, due_across_changes, copies_due, group_messages_due,
// qos0_behind, retransmissions and resumptions.
report check_order(const events& all);

}  // namespace dunlin::history::unsettled
