// The way from a client ID to its session, for the tasks of this folder.
#pragma once

#include <optional>
#include <string>

#include "broker/api/http/waiting.hpp"
#include "broker/session/ownership/registry.hpp"

namespace dunlin {

// Continues on the reactor of the client's registry.
inline api::task<registry*> visit_registry(node_context& n, std::string client_id) {
  const size_t at = n.registry_of(client_id);
  co_await api::on_reactor(*n.reactors[at]);
  co_return &registry_on(n, at);
}

// Continues on the reactor of the client's session, if this node has one.
inline api::task<std::optional<registry_entry>> visit_session(node_context& n,
                                                              std::string client_id) {
  registry* const all = co_await visit_registry(n, client_id);
  const registry_entry* const found = all->find(client_id);
  if (!found) co_return std::nullopt;
  registry_entry copy = *found;
  co_await api::on_reactor(session_of(copy.who)->home());
  co_return copy;
}

}  // namespace dunlin
