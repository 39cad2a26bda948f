// How a publisher waits for room in a lagging queue (back_pressure.hpp), how it stops waiting when
// its client connects again, and how it pays for messages that were not admitted.
#include <utility>

#include "broker/modes/postgresql/inbox/store/pack.hpp"
#include "broker/modes/postgresql/inbox/writer/writer.hpp"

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

writer::passage writer::ask_for_room(const job& j, const publish_item& item, const subscriber& to) {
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
  return pressure_.try_add(to.id, bytes) ? passage::passes : passage::waits;
}

void writer::wait_for_room(source& s, const key& id) {
  s.jobs.front().response.was_paced = true;
  s.waits_for = id;
  pressure_.await_room(id, reinterpret_cast<uintptr_t>(&s), [this, &s] { turns_.add(s); });
}

// Takes out the jobs that have to pay afterwards, and responds to each when it has.
void writer::charge(std::vector<job>& jobs) {
  std::erase_if(jobs, [this](job& j) {
    if (j.unpaid.empty()) return false;
    const auto paid = std::make_shared<job>(job{.from = j.from, .response = std::move(j.response)});
    const completion_guard all([this, paid, coordinator = co_.address()] {
      if (const auto to = caf::actor_cast<caf::actor>(coordinator))
        caf::anon_send(to, coordinator_task{[this, paid](auto&) { finish({std::move(*paid)}); }});
    });
    for (const auto& [id, cost] : j.unpaid)
      pressure_.charge(id, j.from->id() << 32 | j.batch.from.source, cost, all);
    return true;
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
