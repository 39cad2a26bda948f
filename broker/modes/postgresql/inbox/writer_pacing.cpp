// How a publisher waits for a lagging queue (back_pressure.hpp), and how it stops waiting when its
// client connects again.
#include <utility>

#include "broker/modes/postgresql/inbox/pack.hpp"
#include "broker/modes/postgresql/inbox/writer.hpp"

namespace dunlin::inbox {

writer::leaving_session* writer::find_leaving(const job& j) {
  const auto found = leaving_.find(j.from.get());
  return found == leaving_.end() ? nullptr : &found->second;
}

// Once one message is left to the client, the later ones must not overtake it.
bool writer::is_left_to_client(const job& j, const publish_item& item) {
  const leaving_session* l = find_leaving(j);
  return l && l->retransmits && item.msg->qos() == 1 && !item.is_will;
}

writer::passage writer::ask_gate(source& s, const job& j, const publish_item& item,
                                 const subscriber& to) {
  // A client that has waited so long for a PUBACK cares about it, and will retransmit.
  constexpr uint64_t retransmits_after_ms = 1000;
  const uint64_t bytes = packed_size(*item.msg);
  leaving_session* l = find_leaving(j);
  const bool is_own_group = l && l->said.is_member && !to.group.empty();
  // Nothing may drain these before the release.
  if ((l && l->said.id == to.id) || (is_own_group && item.msg->qos() == 1)) return passage::passes;
  if (l && l->said.is_awaited && l->ended_ms != 0 && item.msg->qos() == 1 && !item.is_will) {
    // The last room is for messages that will be acknowledged.
    const bool lacks_room = pressure_.is_nearly_full(to.id);
    l->retransmits |=
        l->said.is_stored && (lacks_room || j.since_ms + retransmits_after_ms <= l->ended_ms);
    if (l->retransmits) return passage::omitted;
    if (lacks_room) {
      co_.home().count().published.add();
      co_.home().count().dropped[metrics::drop_reason::queue_full].add();
      return passage::omitted;
    }
  }
  const auto paid = s.paid.find(to.id);
  s.needs_credit = paid == s.paid.end() && !is_own_group && !(l && l->said.is_awaited);
  if (!pressure_.try_add(to.id, bytes, s.needs_credit)) return passage::waits;
  if (paid != s.paid.end() && --paid->second == 0) s.paid.erase(paid);
  return passage::passes;
}

// The next batches of the source for this receiver. A part of a batch would get no acknowledgement,
// so a client that gives up would send it again.
core::amount writer::next_slice(const source& s, const key& id) {
  constexpr core::amount enough{32, 128 << 10};
  core::amount sum;
  for (const job& j : s.jobs) {
    for (size_t i = j.first_open; i < j.items.size(); ++i)
      if (const placing& p = j.items[i]; !p.is_done && p.to && p.through < id && p.to->contains(id))
        sum += {1, packed_size(*j.batch.items[i].msg)};
    if (sum.reaches(enough)) break;
  }
  return sum;
}

void writer::wait_at_gate(source& s, const key& id) {
  const core::amount cost = s.needs_credit ? next_slice(s, id) : core::amount{};
  s.jobs.front().response.was_paced = true;
  s.waits_for = id;
  pressure_.wait(id, reinterpret_cast<uintptr_t>(&s), cost, [this, &s, cost](bool is_paid) {
    if (is_paid) s.paid[s.waits_for] += cost.messages;
    ready_.push_back(&s);
  });
}

void writer::note_leaving(const session_actor& who, const requests::note_leaving& r) {
  const void* sender = caf::actor_cast<caf::strong_actor_ptr>(who).get();
  leaving_session& l = leaving_[sender];
  l.said = r;
  if (r.has_ended && l.ended_ms == 0) l.ended_ms = co_.home().now_ms();
  if (const auto s = sources_.find(source_key{sender, 0}); s != sources_.end())
    pressure_.dismiss(s->second.waits_for, reinterpret_cast<uintptr_t>(&s->second));
}

void writer::note_released(const session_actor& who) {
  leaving_.erase(caf::actor_cast<caf::strong_actor_ptr>(who).get());
}

}  // namespace dunlin::inbox
