#include "broker/session/control/end_session.hpp"

#include "broker/session/control/visit_session.hpp"

namespace dunlin {

api::task<> end_client_session(node_context& n, std::string client_id) {
  registry* const all = co_await visit_registry(n, client_id);
  co_await api::callback<>([&](auto& done) { all->end_for_operator(client_id, done); });
}

api::task<bool> end_session_of_user(node_context& n, std::string client_id, std::string user) {
  const std::optional<registry_entry> checked = co_await visit_session(n, client_id);
  if (!checked || session_of(checked->who)->state().user_name() != user) co_return false;
  registry* const all = co_await visit_registry(n, client_id);
  // A CONNECT since the check may have changed the user.
  const registry_entry* const now = all->find(client_id);
  if (!now || now->who != checked->who || now->epoch != checked->epoch) co_return false;
  co_await api::callback<>([&](auto& done) { all->end_for_operator(client_id, done); });
  co_return true;
}

}  // namespace dunlin
