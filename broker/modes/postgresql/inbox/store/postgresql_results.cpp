#include "broker/modes/postgresql/inbox/store/postgresql_results.hpp"

#include "broker/modes/postgresql/inbox/store/postgresql_store.hpp"

namespace dunlin::inbox {

session_row to_session_row(const postgresql::row& r) {
  session_row s{.id = r[0].uuid(),
                .client_id = std::string(r[1].bytes()),
                .user_name = std::string(r[2].bytes()),
                .expiry_s = static_cast<uint32_t>(r[3].int64()),
                .flags = r[4].int32(),
                .at = {unsigned_of(r[5]), unsigned_of(r[6]), unsigned_of(r[7]), unsigned_of(r[8])},
                .will = std::string(r[9].bytes())};
  const auto filters = r[10].elements(), options = r[11].elements(), ids = r[12].elements();
  for (size_t i = 0; i < filters.size(); ++i)
    s.subscriptions.emplace_back(filters[i].bytes(),
                                 decode_subscription(options[i].int32(), ids[i].int32()));
  const auto packets = r[13].elements(), through = r[14].elements(), routed = r[15].elements();
  for (size_t i = 0; i < packets.size(); ++i)
    s.receipts.push_back(
        {static_cast<uint16_t>(packets[i].int32()), through[i].uuid(), routed[i].boolean()});
  if ((s.flags & has_resume_state) != 0) s.resume = r[16].bytes();
  s.messages = unsigned_of(r[17]);
  s.inherited_end = unsigned_of(r[18]);
  return s;
}

poll_result to_poll_result(const postgresql::rows& all) {
  poll_result p;
  for (const postgresql::row r : all) {
    const int32_t kind = r[0].int32();
    if (const int64_t id = r[1].int64(); id != 0 && (p.mail.empty() || p.mail.back() != id))
      p.mail.push_back(id);
    if (kind == 'w' || kind == 'c')
      (kind == 'w' ? p.announced : p.fetched)
          .push_back({r[3].int64(), unsigned_of(r[4]), static_cast<uint32_t>(r[5].int32()),
                      std::string(r[6].bytes()), std::string(r[7].bytes())});
    else if (kind == 'r')
      p.revoked.push_back({.id = r[2].uuid(), .claim = r[3].int64()});
    else if (kind == 'f')
      p.freed.push_back(r[2].uuid());
    else if (kind == 'g')
      p.groups.emplace_back(r[2].uuid(), unsigned_of(r[3]));
    else
      p.routes_version = r[3].int64();
  }
  p.more_mail = p.mail.size() >= poll_mail_max;
  return p;
}

append_result to_append_result(result_reader& in) {
  append_result r;
  r.expired = static_cast<uint64_t>(in.int64());
  r.dropped = static_cast<uint64_t>(in.int64());
  r.losers = {static_cast<uint32_t>(in.int32()), in.int32() != 0, in.text()};
  for (int32_t left = in.int32(); left > 0; --left) r.crowded.push_back(in.int64());
  for (int32_t left = in.int32(); left > 0; --left) r.lagging.push_back(in.uuid());
  for (int32_t left = in.int32(); left > 0; --left) {
    const int32_t owner = in.int32();
    r.mail.emplace_back(owner, in.int64());
  }
  for (int32_t left = in.int32(); left > 0; --left) {
    const int64_t queue = in.int64();
    r.short_of_room.emplace_back(queue, in.int32());
  }
  for (int32_t left = in.int32(); left > 0; --left) r.skipped.push_back(in.int64());
  for (int32_t left = in.int32(); left > 0; --left)
    r.turns.push_back({in.uuid(), static_cast<uint32_t>(in.int32()), in.uuid(), in.int32()});
  while (!in.at_end())
    r.owned.push_back({static_cast<size_t>(in.int32() - 1), static_cast<uint32_t>(in.int32()),
                       static_cast<uint64_t>(in.int64()), in.int32(), in.int64()});
  return r;
}

std::vector<lagging_queue> to_lagging_queues(const postgresql::rows& all) {
  std::vector<lagging_queue> found;
  for (const postgresql::row r : all)
    found.push_back({.index = static_cast<size_t>(r[0].int32() - 1),
                     .removed = unsigned_of(r[1]),
                     .unfinished = unsigned_of(r[2]),
                     .stored = {unsigned_of(r[3]), unsigned_of(r[4])},
                     .capacity = {unsigned_of(r[5]), unsigned_of(r[6])},
                     .is_away = r[7].boolean(),
                     .name = postgresql::to_label(r[8].bytes())});
  return found;
}

std::vector<group_room> to_group_rooms(const postgresql::rows& all) {
  std::vector<group_room> found;
  for (const postgresql::row r : all)
    found.push_back({.index = static_cast<size_t>(r[0].int32() - 1),
                     .removed = unsigned_of(r[1]),
                     .length = {unsigned_of(r[2]), unsigned_of(r[3])},
                     .room = {unsigned_of(r[4]), unsigned_of(r[5])}});
  return found;
}

std::vector<queue_progress> to_long_queues(const postgresql::rows& all) {
  std::vector<queue_progress> found;
  for (const postgresql::row r : all)
    found.push_back({static_cast<size_t>(r[0].int32() - 1), unsigned_of(r[1])});
  return found;
}

settled_drops to_settled_drops(result_reader& in) {
  const auto count = [&in] { return static_cast<uint64_t>(in.int64()); };
  settled_drops r{in.int32() != 0, count()};
  while (!in.at_end())
    r.ended.push_back(
        {in.text(), in.text(), count(), in.int64(), {count(), in.int64()}, {count(), in.int64()}});
  return r;
}

}  // namespace dunlin::inbox
