#include "broker/session/ownership/session_ownership.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/wall_clock.hpp"
#include "broker/session/ownership/registry.hpp"
#include "broker/session/ownership/wills.hpp"

namespace dunlin {

void registry_ownership::acquire(open_session& o) {
  auto [entry, attach] = registry_.prepare(o);
  registry_.send(entry.who, std::move(attach));
}

void registry_ownership::release(const forget_session& f) { registry_.end_if_unused(f); }

void registry_ownership::evict(const std::string& client_id, const std::function<void()>& ended) {
  const registry_entry* e = registry_.find(client_id);
  if (!e) return ended();
  e->who->attach_functor([ended] { ended(); });
  registry_.send(e->who, disconnect_client{client_id, mqtt::reason::administrative_action,
                                           "an operator has ended its session"});
  registry_.end(*e, end_reason::deleted);  // as with a clean start: its will is published
}

void registry_ownership::recover_will(const publish_orphan& o) {
  const registry_entry* e = registry_.find(o.client_id);
  if (!e || !e->supersedes(*o.what)) publish_recovered_will(registry_, o);
}

std::unique_ptr<registry_ownership> session_ownership::for_registry(registry& r) {
  return std::make_unique<registry_ownership>(r);
}

void session_ownership::disconnected(session& s, bool beyond_limit) { s.keep_or_end(beyond_limit); }

void session_ownership::delay_will(session_base& s) {
  const auto copy = copy_will(s);
  if (!copy) return;
  auto will = std::make_shared<core::will>(*copy);
  ++will->epoch;  // only a later connection cancels it
  const uint32_t delay_s = std::max(will->delay_s, s.node().limits().will_grace_s());
  if (s.storage().delays_will(s, *will, delay_s)) return s.state().forget_will();
  drop_will(s);
  const std::chrono::seconds delay(delay_s);
  s.delayed_anon_send(s.node().registry_for(s.client_id()), delay,
                      publish_orphan{.client_id = std::string(s.client_id()),
                                     .what = std::move(will),
                                     .silent_since_ms = wall_clock_ms()});
}

void session_ownership::will_changed(session_base& s) {
  if (s.storage().is_durable()) s.storage().will_changed(s.client_id(), copy_will(s).get());
}

void session_ownership::will_is_due(session_base& s, will_cause) { publish_will(s); }

}  // namespace dunlin
