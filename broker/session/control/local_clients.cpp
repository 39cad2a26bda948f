#include "broker/session/control/local_clients.hpp"

#include <caf/all.hpp>

#include <utility>

#include "broker/session/control/client_list.hpp"
#include "broker/session/control/end_session.hpp"
#include "broker/session/control/queue_front.hpp"
#include "runtime/spawn_function.hpp"

namespace dunlin {
namespace {

using api::task;
using operate::slow_subscriber;

task<std::vector<slow_subscriber>> rank_in_turns(net::reactor& r, operate::rank by, size_t most) {
  operate::lag_board::search search{by, most};
  do co_await api::on_reactor(r);
  while (!operate::lag_board::of_this_thread()->step(search, r.now_ms()));
  co_return std::move(search.worst);
}

}  // namespace

task<operate::session_facts> local_clients::find(std::string id) {
  using facts = api::result<operate::session_facts>;
  co_return co_await api::callback<facts>([&](auto& done) {
    spawn_function(system_, [registry = node_.registry_for(id), id, done](function_actor* self) {
      self->request(registry, api::control_timeout, describe_client{id})
          .then([done](const operate::session_facts& f) { done(f); },
                [done](const caf::error&) { done(api::node_timeout()); });
    });
  });
}

task<operate::client_page> local_clients::list(operate::client_query what) {
  return with_timeout(provider_, api::control_timeout, list_clients(node_, std::move(what)));
}

task<local_clients::ids_by_user> local_clients::connected(std::vector<std::string> users,
                                                          size_t most) {
  return with_timeout(provider_, api::control_timeout,
                      list_connected_clients(node_, std::move(users), most),
                      api::try_again("the node did not respond in time"));
}

task<std::vector<operate::subscription_facts>> local_clients::subscriptions(std::string id) {
  return with_timeout(provider_, api::control_timeout, list_subscriptions(node_, std::move(id)));
}

task<api::PendingMessages> local_clients::queue_front(std::string id, size_t most) {
  queue_start front =
      co_await with_timeout(provider_, api::control_timeout, read_queue_front(node_, id, most));
  co_return std::move(front.first);
}

task<std::vector<slow_subscriber>> local_clients::slowest(operate::rank by, size_t most) {
  const auto by_reactor = co_await api::when_all(node_.reactors, [&](net::reactor* r) {
    return or_empty(with_timeout(provider_, api::control_timeout, rank_in_turns(*r, by, most)));
  });
  std::vector<slow_subscriber> all;
  for (const auto& some : by_reactor) all.insert(all.end(), some.begin(), some.end());
  co_return operate::rank_by(std::move(all), by, most);
}

// The session handles its messages in order, so it has the trace when it describes itself.
task<> local_clients::attach_trace(operate::trace_ptr trace) {
  const std::string& id = trace->request().client_id;
  caf::anon_send(node_.registry_for(id), begin_trace{trace});
  co_await or_empty(local_clients::find(id));
}

void local_clients::disconnect(const std::string& id, std::string why, bool delays_will) {
  caf::anon_send(node_.registry_for(id), disconnect_client{id, mqtt::reason::administrative_action,
                                                           std::move(why), delays_will});
}

// Gives false if the session is not that of the user.
task<bool> local_clients::end_and_store(std::string id, std::optional<std::string> of_user,
                                        api::failure unconfirmed) {
  if (!of_user)
    co_await end_client_session(node_, id);
  else if (!co_await end_session_of_user(node_, id, *of_user))
    co_return false;
  if (!co_await provider_.topics->await_disk()) co_return unconfirmed;
  co_return true;
}

task<> local_clients::end_session(std::string id) {
  const api::failure unconfirmed =
      provider_.database
          ? api::error_response(504, "the database has not confirmed the end of the session",
                                "it may still end; check the client and `dunlin status`")
          : api::error_response(504, "the disk has not confirmed the end of the session",
                                "it can return after a crash; see `dunlin status`");
  co_await with_timeout(provider_, api::commit_timeout,
                        end_and_store(id, std::nullopt, unconfirmed), unconfirmed);
}

task<bool> local_clients::end_user_session(std::string id, std::string user) {
  static const api::failure unconfirmed =
      api::try_again("the node has not confirmed the end of a session");
  return with_timeout(provider_, api::commit_timeout, end_and_store(id, user, unconfirmed),
                      unconfirmed);
}

}  // namespace dunlin
