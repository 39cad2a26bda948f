#include "broker/modes/disk/session/copy.hpp"

#include <algorithm>
#include <memory>
#include <utility>

#include "broker/routing/queues/directory.hpp"
#include "broker/routing/store/records.hpp"
#include "broker/session/base.hpp"

namespace dunlin {
namespace {

// The head reserves packet identifiers for 4,096 to 8,192 further messages.
constexpr uint64_t sequence_step = 4096;

void write(session_base& s, store::request r) { s.node().disk->write(std::move(r)); }

uint64_t queue_of(session_base& s) { return s.status().queue.load(std::memory_order_relaxed); }

template <class Message>
void send_when_stored(session_base& s, Message&& m) {
  auto held = std::make_shared<std::decay_t<Message>>(std::forward<Message>(m));
  s.node().disk->write({}, [&home = s.home(), who = caf::actor_cast<session_actor>(&s),
                            held = std::move(held)](bool) mutable {
    // There, because the connection in the message closes when the session has ended meanwhile.
    home.post(
        [who = std::move(who), held = std::move(held)] { caf::anon_send(who, std::move(*held)); });
  });
}

}  // namespace

void store_head(session_base& s) {
  const core::session_state& state = s.state();
  if (!s.node().disk || (!s.status().is_stored() && state.expiry_s() == 0)) return;
  if (!s.status().is_stored()) s.status().queue = s.node().disk->new_queue();
  const int64_t now_ms = static_cast<int64_t>(s.home().now_ms());
  const int64_t away_ms = static_cast<int64_t>(state.offline_ms(s.home().now_ms()));
  store::head h;
  h.client_id = s.client_id();
  h.user_name = state.user_name();
  h.expiry_s = state.expiry_s();
  h.epoch = s.connects().epoch();
  if (!s.connection()) h.offline_since_ms = now_ms - away_ms + s.node().disk->clock_ms();
  h.will_waits = !s.connection() && state.has_will();
  h.out_of_step = s.connects().out_of_step();
  h.purges_p2p = s.connects().purges_p2p();
  h.sets_rate = s.status().sets_rate;
  h.sequence_reserved = (state.to_client.end_sequence() / sequence_step + 2) * sequence_step;
  write(s, {.changes = {store::put_head(queue_of(s), h)}});
}

void store_subscription(session_base& s, std::string_view filter,
                        const core::subscription* wanted) {
  if (!s.status().is_stored()) return;
  // Writes keep their order, so no crash leaves a revoked subscription removed without the mark.
  if (!wanted && s.connects().out_of_step()) store_head(s);
  const uint64_t queue = queue_of(s);
  write(s, {.changes = {wanted ? store::put_subscription(queue, filter, *wanted)
                               : store::remove_subscription(queue, filter)}});
}

void store_awaits_retained(session_base& s, bool awaits) {
  if (s.status().is_stored())
    write(s, {.changes = {store::put_awaits_retained(queue_of(s), awaits)}});
}

void store_messages(session_base& s, std::vector<core::delivery>& all) {
  if (!s.status().is_stored()) return;
  store::request r;
  for (core::delivery& d : all) {
    if (d.stored || d.qos == 0) continue;
    d.msg = d.msg->under(d.msg->topic());  // the store may have this one for other sessions
    d.stored = true;
    r.add.push_back({queue_of(s), d, true});
  }
  if (!r.add.empty()) write(s, std::move(r));
}

bool store_copy(session_base& s, core::session_copy& c) {
  const bool is_new = s.node().disk && !s.status().is_stored() && c.expiry_s > 0;
  if (is_new) s.status().queue = s.node().disk->new_queue();
  if (!s.status().is_stored()) return false;
  store::request r;
  if (is_new)
    for (const auto& [filter, subscription] : c.subscriptions)
      r.changes.push_back(store::put_subscription(queue_of(s), filter.view(), subscription));
  for (core::copied& m : c.messages) {
    if (m.d.stored || m.d.qos == 0 || m.at != core::outgoing::stage::published) continue;
    m.d.stored = true;
    r.add.push_back({queue_of(s), m.d, true});
  }
  if (!r.add.empty() || !r.changes.empty()) write(s, std::move(r));
  return is_new;
}

void store_dropped(session_base& s, const std::vector<core::delivery>& all,
                   const std::vector<core::delivery>& left) {
  core::tally t;
  auto next = left.begin();
  for (const core::delivery& d : all)
    if (next != left.end() && next->msg == d.msg && next->share == d.share)
      ++next;
    else if (d.stored)
      t.finished.push_back({d.msg, d.share});
  store_progress(s, t);
}

void store_progress(session_base& s, core::tally& t) {
  if (!s.status().is_stored()) return;
  if (!t.finished.empty())
    write(s, {.queue = queue_of(s), .finished = std::exchange(t.finished, {})});
  const uint64_t end = s.state().to_client.end_sequence();
  const uint64_t sent = std::min(end, t.sent[1] + t.sent[2]);
  if ((end - sent) / sequence_step != end / sequence_step) store_head(s);
}

void end_storing(session_base& s) {
  if (!s.status().is_stored()) return;
  store::request r{.queue = s.status().queue.exchange(0)};
  r.changes.push_back(store::remove_head(r.queue));
  r.changes.push_back(store::put_awaits_retained(r.queue, false));
  for (const auto& [filter, subscription] : s.state().subscriptions())
    r.changes.push_back(store::remove_subscription(r.queue, filter.view()));
  s.state().to_client.for_each_from(0, [&](const core::delivery& d, core::outgoing::stage, bool) {
    if (d.stored && d.msg) r.finished.push_back({d.msg, d.share});
    return true;
  });
  s.node().queues ? s.node().queues->end_session(std::move(r)) : write(s, std::move(r));
}

void when_stored(session_base& s, subscribed answer) { send_when_stored(s, answer); }
void when_stored(session_base& s, attach_connection&& answer) {
  send_when_stored(s, std::move(answer));
}

}  // namespace dunlin
