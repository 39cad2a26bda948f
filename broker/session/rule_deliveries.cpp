// A session as the receiver of inbound rules: it reports which of their messages it has taken, and
// pauses them while its queue is over half full and its client still acknowledges. If the queue has
// a gate, a pause ends when that admits the rule's batch.
#include <utility>

#include "broker/routing/admission/gate_listing.hpp"
#include "broker/session/client_host.hpp"
#include "broker/session/deliveries.hpp"

namespace dunlin {

// Ends with the connection, or when the queue is half empty again.
class paused_rules {
 public:
  explicit paused_rules(client_host& s)
      : session_(s), finished_(finished()), progress_ms_(s.home().now_ms()) {}

  void add(const rule_pause& p, const core::amount& cost) {
    if (!p.hold || has_stalled()) return;
    pauses_.push_back(
        {std::make_shared<core::held_rule>(p.hold, cost), p.is_remote, session_.home().now_ms()});
    if (const gate_listing* gate = session_.deliveries().gate()) gate->hold(pauses_.back().rule);
    if (!timer_.armed()) arm();
  }

 private:
  static constexpr uint64_t look_every_ms = 250;
  static constexpr uint64_t remote_pause_ms_max = 20'000;  // below inbound_config::inject_timeout
  struct pause {
    std::shared_ptr<core::held_rule> rule;
    bool is_remote = false;
    uint64_t since_ms = 0;
  };

  uint64_t finished() const {
    const core::outgoing& o = session_.state().to_client;
    return o.end_sequence() - o.in_flight();
  }
  bool has_stalled() {
    const uint64_t now_ms = session_.home().now_ms();
    if (std::exchange(finished_, finished()) != finished()) progress_ms_ = now_ms;
    return now_ms - progress_ms_ >= session_.node().limits().receiver_stall_ms();
  }
  void arm() { session_.home().timers().set(timer_, session_.home().now_ms() + look_every_ms); }
  void look() {
    if (has_stalled()) pauses_.clear();
    std::erase_if(pauses_, [now_ms = session_.home().now_ms()](const pause& p) {
      return p.rule->is_released() || (p.is_remote && now_ms - p.since_ms >= remote_pause_ms_max);
    });
    if (const gate_listing* gate = session_.deliveries().gate())
      for (const pause& p : pauses_) gate->hold(p.rule);
    if (!pauses_.empty()) arm();
  }

  client_host& session_;
  uint64_t finished_, progress_ms_;
  std::vector<pause> pauses_;
  net::member_timer<&paused_rules::look> timer_{*this};
};

// One message at a time, since take() only counts what it drops.
void deliveries::take_reported(deliver& d, bool ended) {
  if (ended || session_.past().include(d)) return take(d, ended);
  const auto dropped = [&counts = session_.home().count().dropped] {
    using metrics::drop_reason;
    return counts[drop_reason::queue_full].value() + counts[drop_reason::memory_full].value() +
           counts[drop_reason::slow_subscriber].value() + counts[drop_reason::too_large].value();
  };
  const auto& missed = session_.home().count().dropped[metrics::drop_reason::not_connected];
  const proto::Limits& limits = session_.node().limits();
  const bool displaces = limits.queue_full() == proto::Limits::DROP_OLDEST;
  std::vector<core::delivery> all = std::exchange(d.items, {});
  if (all.empty() || d.page != 0) take(d, false);
  deliver one{.items = {}, .generation = d.generation};
  std::vector<amount> costs(d.reports.size());
  for (core::delivery& item : all) {
    const mqtt::message_ptr msg = item.msg;
    const uint64_t before = dropped(), missed_before = missed.value();
    one.items.clear();
    one.items.push_back(std::move(item));
    take(one, false);
    const bool taken =
        dropped() == before || (displaces && msg->footprint() <= limits.queue_bytes_max());
    // QoS 0 for an offline session. An inbound rule owes it nothing.
    const bool is_missed = missed.value() != missed_before;
    for (size_t i = 0; i < d.reports.size(); ++i)
      if (d.reports[i]->note(*msg, taken && (!is_missed || d.reports[i]->is_of_rule()))) {
        costs[i] += {1, msg->footprint()};
        break;
      }
  }
  if (!session_.connection() || !lag_ || !pauses_rules()) return;
  if (!lag_->paused) lag_->paused = std::make_shared<paused_rules>(session_);
  for (size_t i = 0; i < d.reports.size(); ++i) lag_->paused->add(d.reports[i]->pause(), costs[i]);
}

// For an inbox, the node that writes to it pauses them.
bool deliveries::pauses_rules() const {
  return gate() || (has_local_queue() && growth().exceeds(capacity() / 2));
}

void deliveries::resume_rules_if_drained() {
  if (!pauses_rules()) lag_->paused.reset();
}

}  // namespace dunlin
