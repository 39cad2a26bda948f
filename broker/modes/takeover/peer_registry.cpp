#include "broker/modes/takeover/peer_registry.hpp"

#include <utility>

#include "broker/modes/takeover/peer_protocol.hpp"
#include "broker/routing/store/records.hpp"

namespace dunlin {
namespace {

// The client has another session. What was for that one comes to the new one from now on, before
// its CONNACK: so it has to know its user, and to be stored.
void begin_at_once(const registry_entry& e, const connect_request& r) {
  // It has not had a message yet, so no other thread uses it.
  session& s = *session_of(e.who);
  s.state().set_user_name(r.user_name);
  s.state().set_expiry(r.session_expiry_s);
  const auto& disk = s.node().disk;
  if (!disk || r.session_expiry_s == 0) return;
  s.status().queue = disk->new_queue();
  const store::head h{r.client_id, r.user_name, r.session_expiry_s, e.epoch};
  disk->write({.changes = {store::put_head(s.status().queue, h)}});
}

}  // namespace

peer_registry::peer_registry(registry& r)
    : registry_ownership(r),
      peers_(*r.peers()),
      relocations_(*this, peers_),
      lost_(*this, peers_),
      wills_(*this, peers_) {}

void peer_registry::acquire(open_session& o) {
  if (!relocations_.seek(o)) attach(o);
}

void peer_registry::attach(open_session& o) {
  auto prepared = registry_.prepare(o);
  const registry_entry& e = prepared.entry;
  attach_connection& a = prepared.attach;
  const std::string& client_id = a.request->client_id;
  lost_.came({client_id, e.epoch}, bool(a.request->last_will));
  if (relocations_.has_just_resumed()) lost_.recheck_soon();
  if (a.request->clean_start) relocations_.begun_anew(client_id, e.epoch);
  // Another node that has the client does not respond. It learns of this CONNECT when it does.
  peers_.find_receivers(client_key(client_id), [&](const peer_target& p) {
    if (!a.existed || p.is_away()) a.has_another = !a.request->clean_start;
    if (!a.existed) relocations_.claim(client_id, p.number());
  });
  if (a.existed) return registry_.send(e.who, std::move(a));
  if (a.has_another) begin_at_once(e, *a.request);
  registry_.attach_when_announced(e, std::move(a));
}

void peer_registry::end_if_unused(const forget_session& f) {
  if (registry_.end_if_unused(f)) relocations_.ended(f.client_id);
}

void peer_registry::evict(const std::string& client_id, const std::function<void()>& ended) {
  if (!registry_.find(client_id)) return ended();
  registry_ownership::evict(client_id, ended);
  relocations_.ended(client_id);
}

void peer_registry::give_away(const registry_entry& e, uint32_t peer) {
  node_context& node = registry_.node();
  lost_.went(e.client_id(), peer);
  peer_protocol::of(node).session_left_ms = registry_.home().now_ms();
  if (e.has_will() && !node.draining) node.storage->will_changed(e.client_id(), nullptr);
  registry_.remove(e);
}

void peer_registry::on(peer_event e) {
  std::visit([this](auto& event) { handle(event); }, e);
}

void peer_registry::handle(const learn& l) {
  relocations_.compare(l);
  lost_.on(l);
}

void peer_registry::handle(const peer_joined& p) {
  relocations_.node_has_joined();
  lost_.on(p);
  wills_.replace(registry_entry::nobody);
}

void peer_registry::handle(const peer_silent& p) {
  if (!p.silent) relocations_.found(p.peer);
  lost_.on(p);
  if (!p.silent) wills_.replace(registry_entry::nobody);
}

void peer_registry::handle(const peer_leaving& p) {
  lost_.on(p);
  wills_.replace(p.leaving ? p.peer : registry_entry::nobody);
}

void peer_registry::handle(const peer_left& p) {
  lost_.on(p);
  wills_.replace(p.peer);
}

want_fence peer_registry::barrier(registry_task passed) const {
  // A weak reference, because the registry holds the peer that keeps this callback.
  return {[address = registry_.address(), passed = std::move(passed)] {
    if (const auto who = caf::actor_cast<registry_actor>(address)) caf::anon_send(who, passed);
  }};
}

}  // namespace dunlin
