#include "broker/node/guard_hooks.hpp"

#include "broker/session/connect/delayed_author.hpp"

namespace dunlin {

void start_guard(node_context& d) {
  d.check_delayed = [&d](const core::delayed::entry& e, uint64_t now_ms) {
    return check_delayed_author(d, e.publisher, *e.msg, e.check_at(now_ms));
  };
  for (auto* r : d.reactors)
    d.watches.push_back(std::make_unique<reactor_watch>(*r, d.guard, d.watches));
  for (size_t i = 0; i < d.reactors.size(); ++i)
    d.reactors[i]->post([w = d.watches[i].get()] { w->start(); });
  d.guard.ban_list.on_ban([&d](const guard::ban& b) {
    if (b.kind == guard::ban_kind::client_id)
      caf::anon_send(d.registry_for(b.value), check_bans{b.value});
    else
      for (const auto& r : d.registries) caf::anon_send(r, check_bans{});
  });
}

void check_rights(node_context& d) {
  d.login_changes.note_all();
  ++d.rights_version;
  for (const auto& r : d.registries) caf::anon_send(r, check_bans{.what = {.rights = true}});
}

void stop_guard(node_context& d) {
  for (auto& w : d.watches) w->stop();
}

}  // namespace dunlin
