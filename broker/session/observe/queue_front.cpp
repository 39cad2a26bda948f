#include "broker/session/observe/queue_front.hpp"

#include <utility>
#include <vector>

#include "base/wall_clock.hpp"
#include "broker/session/ownership/registry.hpp"
#include "broker/session/subscriber/disk_queue.hpp"

namespace dunlin {
namespace {

// On the session's reactor.
void read_front_of(session& s, size_t most, const std::function<void(operate::queue_front)>& done) {
  const uint64_t now_ms = s.home().now_ms();
  const int64_t offset_ms = wall_clock_ms() - static_cast<int64_t>(now_ms);
  const auto add = [=](const core::delivery& d, bool in_flight, operate::queue_front& to) {
    if (d.msg) to.messages.push_back(describe_pending(*d.msg, d.qos, in_flight, offset_ms));
  };
  operate::queue_front front{.sequence = s.state().to_client.end_sequence()};
  s.state().to_client.for_each_from(0, [&](const core::delivery& d, auto, bool in_flight) {
    add(d, in_flight, front);
    return front.messages.size() < most;
  });
  disk_queue(s, s.deliveries())
      .peek(most - front.messages.size(),
            [add, front, done](const std::vector<core::delivery>& next) mutable {
              for (const core::delivery& d : next) add(d, false, front);
              done(std::move(front));
            });
}

}  // namespace

operate::pending_message describe_pending(const mqtt::message& m, uint8_t qos, bool in_flight,
                                          int64_t offset_ms) {
  operate::pending_message p{.topic = std::string(m.topic()),
                             .payload_bytes = m.payload().size(),
                             .qos = qos,
                             .in_flight = in_flight};
  if (m.expires_ms() != mqtt::message::never)
    p.expires_ms = static_cast<int64_t>(m.expires_ms()) + offset_ms;
  if (mqtt::has_message_id(m.properties())) {
    const mqtt::message_id given = mqtt::message_id_of(m.properties());
    p.id = given.id;
    p.published_ms = given.published_ms;
  }
  return p;
}

void read_queue_front(node_context& n, const std::string& client_id, size_t most,
                      std::function<void(operate::queue_front)> done) {
  const size_t at = n.registry_of(client_id);
  n.reactors[at]->post([&n, at, client_id, most, done = std::move(done)] {
    auto* all = static_cast<registry*>(caf::actor_cast<caf::abstract_actor*>(n.registries[at]));
    const registry_entry* e = all->find(client_id);
    if (!e) return done({});
    session_of(e->who)->home().post(
        [who = e->who, most, done] { read_front_of(*session_of(who), most, done); });
  });
}

}  // namespace dunlin
