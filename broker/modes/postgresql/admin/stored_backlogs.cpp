#include "broker/modes/postgresql/admin/stored_backlogs.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include "broker/core/queue_room.hpp"
#include "broker/mqtt/topic.hpp"

namespace dunlin {
namespace {

using operate::receiver_backlog;

receiver_backlog to_backlog(const postgresql::row& r, const topic_settings& topics,
                            const inbox::queue_limits& l) {
  constexpr uint64_t row_bytes = 128;  // as in space_of()
  const auto count = [&r](size_t at) {
    return static_cast<uint64_t>(std::max<int64_t>(r[at].int64(), 0));
  };
  receiver_backlog b{.name = std::string(r[0].bytes()),
                     .is_connected = r[2].boolean(),
                     .length = {count(3), count(4)},
                     .lifetime_s = count(9),
                     .dropped = count(10)};
  if (!r[7].is_null()) b.oldest_age_s = count(7);
  if (!r[8].is_null()) b.expires_in_s = count(8);
  core::amount capacity{l.messages_max, l.bytes_max};
  core::store_space space{.used = {0, count(11)}, .limit = {core::unlimited.messages, l.space_max}};
  if (const auto shared = r[1].boolean() ? mqtt::parse_shared(b.name) : std::nullopt) {
    b.of = receiver_backlog::kind::group;
    capacity = l.of_group(b.name);
    const shared_queue_settings* own = topics.queue_of(shared->group);
    space.is_for_declared_group = own && own->declares(shared->filter);
    b.blocks = space.is_for_declared_group && own->blocks;
    if (own && (own->queue_messages_max || own->queue_bytes_max)) space = {};
  }
  b.drops_oldest = l.drops_oldest && !b.blocks;
  capacity.bytes = std::min(capacity.bytes, count(12));
  const core::amount base =
      space.has_long_queues() ? core::amount{count(5), count(6)} : core::amount{};
  b.room = core::room_left_of(b.length, base, capacity, space, row_bytes);
  return b;
}

}  // namespace

api::task<std::vector<receiver_backlog>> find_stored_backlogs(database_queries& queries,
                                                              settings_ptr in_force,
                                                              inbox::queue_limits limits) {
  postgresql::array<postgresql::key> declared;
  for (const auto& [name, group] : in_force->topics.shared_queues)
    for (const std::string& filter : group.filters)
      declared.push_back(inbox::group_key(mqtt::shared_filter{name, filter}.text()));
  const postgresql::rows found = co_await queries.query(
      "describe_backlogs",
      postgresql::parameters(declared, static_cast<int64_t>(limits.total_bytes_max),
                             limits.counts_spools));
  std::vector<receiver_backlog> all;
  for (const postgresql::row r : found) all.push_back(to_backlog(r, in_force->topics, limits));
  co_return all;
}

}  // namespace dunlin
