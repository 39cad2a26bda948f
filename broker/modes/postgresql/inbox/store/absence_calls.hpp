// shared_store::find_absent_members() and return_held() on PostgreSQL. Both are tried again later,
// so the lane only logs a data error, and other calls do not wait behind it.
#pragma once

#include <vector>

#include "broker/modes/postgresql/inbox/store/store.hpp"

namespace dunlin::inbox {

void call_find_absent_members(postgresql::lane& lane, const std::vector<key>& groups,
                              shared_store::reply<std::vector<absent_member>> done);
void call_return_held(postgresql::lane& lane, const absent_member& m,
                      shared_store::reply<int64_t> done);

}  // namespace dunlin::inbox
