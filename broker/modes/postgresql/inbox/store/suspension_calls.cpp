#include "broker/modes/postgresql/inbox/store/suspension_calls.hpp"

#include <string>
#include <utility>

#include "broker/modes/postgresql/inbox/store/columns.hpp"

namespace dunlin::inbox {

void call_find_suspensions(postgresql::lane& lane, const suspension_row& after, int32_t most,
                           shared_store::reply<std::optional<std::vector<suspension_row>>> done) {
  using postgresql::named;
  postgresql::parameters p(named("after_key", after.placeholder),
                           named("after_session", after.session), named("most", most));
  const auto decode = [done = std::move(done)](const absl::StatusOr<postgresql::rows>& all) {
    if (absl::IsCancelled(all.status())) return;
    if (!all.ok()) return done(std::nullopt);
    std::vector<suspension_row> found;
    for (const postgresql::row r : *all)
      found.push_back({r[0].uuid(), r[1].uuid(), std::string(r[2].bytes()),
                       std::string(r[3].bytes()), std::string(r[4].bytes()), r[5].boolean()});
    done(std::move(found));
  };
  lane.read_unconfirmed("find_suspensions", std::move(p), decode);
}

void call_mark_suspensions(postgresql::lane& lane, const std::vector<suspension_row>& all,
                           shared_store::reply<bool> done) {
  using postgresql::named;
  postgresql::parameters p(named("keys", column<key>(all, &suspension_row::placeholder)),
                           named("sessions", column<key>(all, &suspension_row::session)),
                           named("permitted", column<bool>(all, &suspension_row::is_permitted)));
  lane.write("mark_suspensions", std::move(p),
             [done = std::move(done)](const absl::StatusOr<std::string>& result) {
               if (!absl::IsCancelled(result.status())) done(result.ok());
             });
}

}  // namespace dunlin::inbox
