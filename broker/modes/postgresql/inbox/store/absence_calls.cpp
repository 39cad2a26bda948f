#include "broker/modes/postgresql/inbox/store/absence_calls.hpp"

#include <string>
#include <utility>

#include "broker/modes/postgresql/inbox/store/columns.hpp"
#include "broker/modes/postgresql/inbox/store/postgresql_results.hpp"

namespace dunlin::inbox {

void call_find_absent_members(postgresql::lane& lane, const std::vector<key>& groups,
                              shared_store::reply<std::vector<absent_member>> done) {
  lane.read_unconfirmed("find_absent_members",
                        postgresql::parameters(postgresql::named("groups", column(groups))),
                        [done = std::move(done)](const absl::StatusOr<postgresql::rows>& all) {
                          if (absl::IsCancelled(all.status())) return;
                          std::vector<absent_member> found;
                          if (all.ok())
                            for (const postgresql::row r : *all)
                              found.push_back({r[0].uuid(), r[1].uuid(), r[2].int64()});
                          done(std::move(found));
                        });
}

void call_return_held(postgresql::lane& lane, const absent_member& m,
                      shared_store::reply<int64_t> done) {
  using postgresql::named;
  lane.write("return_held",
             postgresql::parameters(named("group_id", m.group), named("member_id", m.id),
                                    named("member_claim", m.claim)),
             [done = std::move(done)](const absl::StatusOr<std::string>& bytes) {
               if (absl::IsCancelled(bytes.status())) return;
               done(bytes.ok() ? result_reader(*bytes).int64() : 0);
             });
}

}  // namespace dunlin::inbox
