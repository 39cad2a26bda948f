// The calls of store.hpp on PostgreSQL: their parameters and results.
#pragma once

#include <memory>

#include "broker/modes/postgresql/inbox/store/fault_search.hpp"
#include "broker/modes/postgresql/inbox/store/store.hpp"

namespace dunlin::inbox {

std::unique_ptr<shared_store> make_postgresql_store(postgresql::database& db,
                                                    failure_handler on_failure = {});

// From the columns of the table `subscription`.
inline core::subscription decode_subscription(int32_t options, int32_t identifier) {
  return {{.qos = static_cast<uint8_t>(options & 3),
           .no_local = (options & 4) != 0,
           .retain_as_published = (options & 8) != 0,
           .retain_handling = static_cast<uint8_t>(options >> 4 & 3)},
          static_cast<uint32_t>(identifier)};
}

// For the SQL function subscribe(), after the node's ID.
postgresql::parameters subscribe_parameters(const std::vector<subscription_change>& changes);

}  // namespace dunlin::inbox
