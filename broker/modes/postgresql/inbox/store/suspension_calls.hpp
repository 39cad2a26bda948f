// The calls of sql/functions/suspensions.sql. Used by postgresql_store.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "broker/modes/postgresql/client/lane.hpp"
#include "broker/modes/postgresql/inbox/store/store.hpp"

namespace dunlin::inbox {

void call_find_suspensions(postgresql::lane& lane, const suspension_row& after, int32_t most,
                           shared_store::reply<std::optional<std::vector<suspension_row>>> done);
void call_mark_suspensions(postgresql::lane& lane, const std::vector<suspension_row>& all,
                           shared_store::reply<bool> done);

}  // namespace dunlin::inbox
