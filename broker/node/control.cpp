#include "broker/node/control.hpp"

#include <caf/all.hpp>

#include <atomic>
#include <memory>
#include <mutex>
#include <utility>

#include "broker/api/node_calls.hpp"
#include "broker/node/local_backlogs.hpp"
#include "broker/node/local_shares.hpp"
#include "broker/routing/retained/list.hpp"
#include "broker/session/observe/client_list.hpp"
#include "broker/session/observe/queue_front.hpp"
#include "runtime/first_answer.hpp"
#include "runtime/run_after.hpp"
#include "runtime/spawn_function.hpp"

namespace dunlin {
namespace {

constexpr std::chrono::milliseconds ask_node_timeout{10'000};
constexpr std::chrono::milliseconds end_session_timeout{8'000};  // includes a sync of the disk

// Collects the answers of reactors; done with the last, or when it is called off.
struct ranking {
  ranking(operate::rank r, size_t n, size_t d) : by(r), most(n), due(d) {}

  void add(std::vector<operate::slow_subscriber> some) {
    std::unique_lock lock(mutex);
    if (!done) return;
    all.insert(all.end(), std::make_move_iterator(some.begin()),
               std::make_move_iterator(some.end()));
    if (--due == 0) finish(lock);
  }
  void call_off() {
    std::unique_lock lock(mutex);
    if (done) finish(lock);
  }
  void finish(std::unique_lock<std::mutex>& lock) {
    const auto answer = std::exchange(done, nullptr);
    auto worst = operate::rank_by(std::move(all), by, most);
    lock.unlock();
    answer(std::move(worst));
  }

  const operate::rank by;
  const size_t most;
  std::mutex mutex;
  size_t due;
  std::vector<operate::slow_subscriber> all;
  std::function<void(std::vector<operate::slow_subscriber>)> done;
};

void rank_in_turns(net::reactor& on, const std::shared_ptr<ranking>& r,
                   operate::lag_board::search s) {
  on.post([&on, r, s = std::move(s)]() mutable {
    if (operate::lag_board::of_this_thread()->step(s, on.now_ms()))
      r->add(std::move(s.worst));
    else
      rank_in_turns(on, r, std::move(s));
  });
}

void when_disk_has_all(const node_context& context, const std::function<void(bool)>& done) {
  context.disk ? context.disk->write({}, done) : done(true);
}

void provide_user_sessions(api::provider& p, caf::actor_system& system, node_context& context) {
  using ids = std::optional<api::client_provider::ids_by_user>;
  p.connected_clients = [&system, &context](std::vector<std::string> users, size_t most,
                                            std::function<void(ids)> done) {
    list_connected_clients(context, std::move(users), most,
                           first_answer<ids>(system, control_timeout, std::move(done), {}));
  };
  p.end_session = [&system, &context](const std::string& id, std::function<void(bool)> done) {
    const auto answer = first_answer<bool>(system, end_session_timeout, std::move(done), false);
    end_client_session(context, id, [&context, answer] { when_disk_has_all(context, answer); });
  };
  using ended = std::optional<bool>;
  p.end_user_session = [&system, &context](const std::string& id, const std::string& user,
                                           std::function<void(ended)> done) {
    const auto answer = first_answer<ended>(system, end_session_timeout, std::move(done), {});
    end_user_session(context, id, user, [&context, answer](bool has_ended) {
      if (!has_ended) return answer(false);
      when_disk_has_all(context, [answer](bool stored) { answer(stored ? ended(true) : ended()); });
    });
  };
}

void provide_cluster(api::provider& p, caf::actor_system& system, other_nodes& others) {
  using facts = std::optional<operate::cluster_facts>;
  p.cluster = [&](std::function<void(facts)> done) {
    others.describe(first_answer<facts>(system, control_timeout, std::move(done), {}));
  };
  p.remove_node = [&](const std::string& node, std::function<void(bool)> done) {
    others.remove(node, std::move(done));
  };
  p.ask_node = [&](const std::string& node, const api::request& r, api::respond done) {
    const auto answer = first_answer<api::response>(
        system, ask_node_timeout, std::move(done),
        api::error_response(504, "node " + node + " did not respond in time"));
    others.call(node, api::to_call(r),
                [node, answer](const proto::ApiAnswer& a) { answer(api::to_response(a, node)); });
  };
}

void provide_shares(api::provider& p, caf::actor_system& system, node_context& context) {
  p.shares = std::make_shared<api::share_directory>();
  p.shares->local = [&context](const auto& q, const auto& done) {
    list_local_shares(context, q, done);
  };
  p.shares->end_session = p.end_session;
  if (!context.disk) return;
  p.find_backlogs = [&context](const auto& done) { find_local_backlogs(context, done); };
  p.shares->release_queue = [&context](const auto& s) { discard_local_queue(context, s); };
  p.shares->when_stored = [&system, &context](std::function<void(bool)> done) {
    when_disk_has_all(context,
                      first_answer<bool>(system, end_session_timeout, std::move(done), false));
  };
}

}  // namespace

void provide_control(api::provider& p, node& n) {
  caf::actor_system& system = n.system();
  node_context& context = n.context();
  if (n.others()) provide_cluster(p, system, *n.others());
  provide_user_sessions(p, system, context);
  p.traces = &context.traces;
  p.events = &context.events;
  p.monotonic_ms = monotonic_ms;
  p.after = [&system](std::chrono::milliseconds t, std::function<void()> f) {
    run_after(system, t, std::move(f));
  };
  p.start_trace = [&context](operate::trace_request r) {
    return context.traces.start(std::move(r), context.shared_settings()->trace, monotonic_ms());
  };
  p.slow_subscribers = [&system, &context](operate::rank by, size_t most, auto done) {
    auto r = std::make_shared<ranking>(by, most, context.reactors.size());
    r->done = std::move(done);
    for (auto* reactor : context.reactors) rank_in_turns(*reactor, r, {by, most});
    run_after(system, control_timeout, [r] { r->call_off(); });
  };
  p.client = [&system, &context](std::string id, auto done) {
    spawn_function(system,
                   [&context, id = std::move(id), done = std::move(done)](function_actor* self) {
                     self->request(context.registry_for(id), control_timeout, describe_client{id})
                         .then([done](const operate::session_facts& f) { done(f); },
                               [done](const caf::error&) { done(std::nullopt); });
                   });
  };
  // The session handles its messages in order, so it has the trace when it describes itself.
  p.attach_trace = [&context, describe = p.client](const operate::trace_ptr& t, const auto& done) {
    caf::anon_send(context.registry_for(t->request().client_id), begin_trace{t});
    describe(t->request().client_id, [done](const auto&) { done(); });
  };
  using client_page = std::optional<operate::client_page>;
  p.clients = [&system, &context](operate::client_query what,
                                  std::function<void(client_page)> done) {
    list_clients(context, std::move(what),
                 first_answer<client_page>(system, control_timeout, std::move(done), {}));
  };
  using subscriptions = std::vector<operate::subscription_facts>;
  p.subscriptions = [&system, &context](const std::string& id,
                                        std::function<void(subscriptions)> done) {
    list_subscriptions(context, id,
                       first_answer<subscriptions>(system, control_timeout, std::move(done), {}));
  };
  p.queue_front = [&system, &context](const std::string& id, size_t most, const auto& done) {
    read_queue_front(context, id, most,
                     first_answer<absl::StatusOr<operate::queue_front>>(
                         system, control_timeout, done,
                         absl::UnavailableError("the node did not respond in time")));
  };
  provide_shares(p, system, context);
  using retained_page = std::optional<operate::retained_page>;
  p.retained = [&system, &context](operate::retained_query what,
                                   std::function<void(retained_page)> done) {
    list_retained(context, std::move(what),
                  first_answer<retained_page>(system, control_timeout, std::move(done), {}));
  };
  p.delete_retained = [&context](const operate::retained_page& r, std::function<void()> done) {
    delete_retained(context, r, std::move(done));
  };
  p.disconnect_client = [&context](const std::string& id, std::string why, bool delays_will) {
    caf::anon_send(
        context.registry_for(id),
        disconnect_client{id, mqtt::reason::administrative_action, std::move(why), delays_will});
  };
}

}  // namespace dunlin
