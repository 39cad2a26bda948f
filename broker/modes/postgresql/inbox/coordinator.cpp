#include "broker/modes/postgresql/inbox/coordinator.hpp"

#include <algorithm>

#include "broker/modes/postgresql/inbox/claims/claims.hpp"
#include "broker/modes/postgresql/inbox/groups/groups.hpp"
#include "broker/modes/postgresql/inbox/kept_messages.hpp"
#include "broker/modes/postgresql/inbox/reader.hpp"
#include "broker/modes/postgresql/inbox/subscriptions.hpp"
#include "broker/modes/postgresql/inbox/suspension_review.hpp"
#include "broker/modes/postgresql/inbox/writer/aside_writer.hpp"
#include "broker/modes/postgresql/inbox/writer/writer.hpp"
#include "runtime/carried.hpp"

namespace dunlin::inbox {

queue_limits service::limits(const settings& in_force) const {
  // What long queues share. The default fits a volume of 10 GB, and spools do not count toward it.
  const uint64_t space_max = is_bytes_max_set ? bytes_max : uint64_t{4} << 30;
  const proto::Limits& l = in_force.limits;
  std::vector<group_capacity> own;
  for (const auto& [name, q] : in_force.topics.shared_queues)
    if (q.queue_messages_max || q.queue_bytes_max)
      own.push_back({"$share/" + name + '/',
                     {q.queue_messages_max ? q.queue_messages_max : l.queue_messages_max(),
                      q.queue_bytes_max ? q.queue_bytes_max : l.queue_bytes_max()}});
  return {.messages_max = l.queue_messages_max(),
          .bytes_max = l.queue_bytes_max(),
          .window_max = l.inflight_max(),
          .drops_oldest = l.queue_full() == proto::Limits::DROP_OLDEST,
          .grace_ms = l.slow_grace_ms(),
          .total_bytes_max = bytes_max,
          .groups = std::move(own),
          .space_max = in_force.has_queue_cap() ? 0 : space_max,
          .counts_spools = is_bytes_max_set};
}

coordinator::coordinator(caf::actor_config& c, node_context& n, service& s)
    : pinned(c),
      node_(n),
      service_(s),
      claims_(std::make_unique<inbox::claims>(*this)),
      subscriptions_(std::make_unique<inbox::subscriptions>(*this)),
      writer_(std::make_unique<inbox::writer>(*this)),
      reader_(std::make_unique<inbox::reader>(*this)),
      groups_(std::make_unique<inbox::groups>(*this)),
      kept_(std::make_unique<kept_messages>(*this)),
      aside_(std::make_unique<aside_writer>(*this)),
      suspensions_(std::make_unique<suspension_review>(*this)) {}

coordinator::~coordinator() = default;

coordinator::behavior_type coordinator::make_behavior() {
  return {[this](publish_batch& b) { writer_->publish(std::move(b), current_sender()); },
          [this](const coordinator_task& t) { t.run(*this); },
          [this](const accepted&) { kept_->accepted_by_receiver(); }};
}

caf::invoke_message_result coordinator::consume(caf::mailbox_element& m) {
  DUNLIN_TSAN_ACQUIRE(this);
  current_element_ = &m;
  if (auto* b = carried<publish_batch>(m))
    writer_->publish(std::move(*b), current_sender());
  else if (const auto* t = carried<coordinator_task>(m))
    t->run(*this);
  else
    return pinned::consume(m);
  return caf::invoke_message_result::consumed;
}

void coordinator::on_beat(cluster_view v) {
  view_ = std::move(v);
  store().set_will_grace(static_cast<int32_t>(node_.limits().will_grace_s()));
  if (store().has_lease())
    for (const auto& f : std::exchange(awaiting_lease_, {})) f();
  subscriptions_->version_exists(view_.routes_version);
  claims_->on_beat();
  if (!timer_.armed()) tick();
}

uint64_t coordinator::live_nodes() const {
  return static_cast<uint64_t>(
      std::ranges::count(view_.nodes, false, &postgresql::node_row::expelled));
}

void coordinator::when_leased(std::function<void()> f) {
  if (awaiting_lease_.empty() && store().has_lease()) return f();
  awaiting_lease_.push_back(std::move(f));
}

void coordinator::poke(int32_t node, std::string appended) const {
  for (const auto& row : view_.nodes)
    if (row.id == node && !row.expelled) return service_.poke(row.name, std::move(appended));
}

void coordinator::after(uint64_t delay_ms, std::function<void()> f) {
  delayed_anon_send(service_.actor, std::chrono::milliseconds(delay_ms),
                    coordinator_task{[f = std::move(f)](coordinator&) { f(); }});
}

// What has collected leaves when the mailbox is empty.
void coordinator::handled() {
  if (view_.self == 0) return;  // the node has not joined yet
  subscriptions_->flush();
  claims_->flush();
  writer_->flush();
  kept_->flush();
  aside_->flush();
  groups_->flush();
  reader_->flush();
}

void coordinator::tick() {
  home().timers().set(timer_, home().now_ms() + 1);  // the next tick of the wheel
  subscriptions_->tick();
  claims_->tick();
  kept_->tick();
  suspensions_->tick();
  writer_->tick();
  groups_->tick();
  reader_->tick();
  handled();
}

}  // namespace dunlin::inbox
