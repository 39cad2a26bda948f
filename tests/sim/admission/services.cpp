#include "tests/sim/admission/services.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/stable_hash.hpp"
#include "base/wall_clock.hpp"

namespace dunlin::sim::admission {

// As local_topics::publish() in broker/node/providers/.
void api_caller::step() {
  if (sent > settled() || sent == produced) return;
  const auto call = [this](caf::event_based_actor* self, uint64_t number) {
    rules::inject one;
    one.source = stable_hash(topic);
    rules::inbound_message& m = one.messages.emplace_back();
    m.topic = topic;
    m.payload = payload(number);
    self->request(world_.ingress(), caf::infinite, std::move(one))
        .then([this, number](const rules::injected& i) {
          const bool is_met = i.results[0] == rules::injection::met;
          ++(is_met ? acknowledged : refused);
          if (is_met) on_acknowledged(number);
        });
  };
  world_.system().spawn(call, sent++);  // without an argument, CAF dereferences a null pointer
}

void inbound_source::step() {
  for (const rules::queue_message& m : std::exchange(queue->acked, {})) {
    ++acknowledged;
    on_acknowledged(std::stoull(m.receipt));
  }
  refused += std::exchange(queue->nacks, {}).size();
  while (sent < produced && queue->waiting() > 0) {
    std::vector<rules::queue_message> batch(
        std::min<uint64_t>(produced - sent, queue->last_receive.messages_max));
    for (rules::queue_message& m : batch) {
      m.receipt = std::to_string(sent);
      m.body = payload(sent++);
      m.properties = {{"mqttSecondTopic", topic.substr(topic.find('/'))}};
      m.born_ms = wall_clock_ms();
      m.attempt = 1;
    }
    queue->give(std::move(batch));
  }
}

}  // namespace dunlin::sim::admission
