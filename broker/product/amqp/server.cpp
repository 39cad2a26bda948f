#include "broker/product/amqp/server.hpp"

#include <chrono>
#include <future>
#include <thread>
#include <utility>

#include "base/log.hpp"
#include "broker/product/amqp/backend_connection.hpp"

namespace dunlin::amqp {

server::server(node_context& n, caf::actor_system& system, rules::ingress_actor ingress)
    : node_(n), system_(system), ingress_(std::move(ingress)), open_(n.reactors.size()) {}

void server::listen(const google::protobuf::RepeatedPtrField<proto::Listener>& all) {
  const std::lock_guard lock(mutex_);
  listeners_.clear();
  for (const auto& l : all)
    if (l.transport() == proto::Listener::AMQP || l.transport() == proto::Listener::AMQP_TLS)
      listeners_.insert(l.name());
}

bool server::serve(const net::connection_ptr& c, const listener_ptr& l) {
  {
    const std::lock_guard lock(mutex_);
    if (!listeners_.contains(l->name)) return false;
  }
  if (l->guard) c->count_in(l->guard->open());
  if (node_.guard.peer_banned(c->peer())) {
    c->reactor().count().banned_peers.add();
    log::info("connection_banned", {{"address", c->peer()}});
    c->close();
    return true;
  }
  std::make_shared<connection>(*this, c, l)->begin();
  return true;
}

void server::stop(bool queue_outlives_node) {
  for (auto* r : node_.reactors) {
    std::promise<void> done;
    r->post([&, all = &open_[r->index()]] {
      while (!all->empty()) (*all->begin())->end(shutting_down);
      done.set_value();
    });
    done.get_future().wait();
  }
  // A queue that is closed now would forget what it has not answered.
  const auto until = std::chrono::steady_clock::now() + poll_time + std::chrono::seconds(3);
  while (((queue_outlives_node && receiving() > 0) || unsettled() > 0) &&
         std::chrono::steady_clock::now() < until)
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
}

}  // namespace dunlin::amqp
