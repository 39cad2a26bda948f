#include "broker/session/control/queue_front.hpp"

#include <vector>

#include "base/wall_clock.hpp"
#include "broker/api/http/proto_json.hpp"
#include "broker/session/control/visit_session.hpp"
#include "broker/session/subscriber/disk_queue.hpp"

namespace dunlin {

void queue_start::add(const core::delivery& d, bool in_flight, int64_t offset_ms) {
  if (!d.msg) return;
  const mqtt::message& m = *d.msg;
  api::PendingMessage& to = *first.add_messages();
  to.set_topic(api::clean(m.topic()));
  to.set_qos(d.qos);
  to.set_payload_bytes(static_cast<double>(m.payload().size()));
  to.set_in_flight(in_flight);
  if (m.expires_ms() != mqtt::message::never)
    to.set_expires_ms(static_cast<double>(static_cast<int64_t>(m.expires_ms()) + offset_ms));
  if (!mqtt::has_message_id(m.properties())) return;
  const mqtt::message_id given = mqtt::message_id_of(m.properties());
  if (given.id.empty()) return;
  to.set_message_id(api::clean(given.id));
  to.set_published_ms(static_cast<double>(given.published_ms));
}

api::task<queue_start> read_queue_front(node_context& n, std::string client_id, size_t most) {
  const std::optional<registry_entry> entry = co_await visit_session(n, std::move(client_id));
  if (!entry) co_return {};
  session& s = *session_of(entry->who);
  const int64_t offset_ms = wall_clock_ms() - static_cast<int64_t>(s.home().now_ms());
  queue_start front{.sequence = s.state().to_client.end_sequence()};
  s.state().to_client.for_each_from(0, [&](const core::delivery& d, auto, bool in_flight) {
    front.add(d, in_flight, offset_ms);
    return front.size() < most;
  });
  const auto on_disk = co_await api::callback<std::vector<core::delivery>>(
      [&](auto& done) { disk_queue(s, s.deliveries()).peek(most - front.size(), done); });
  for (const core::delivery& d : on_disk) front.add(d, false, offset_ms);
  co_return front;
}

}  // namespace dunlin
