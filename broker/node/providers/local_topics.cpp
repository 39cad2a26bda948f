#include "broker/node/providers/local_topics.hpp"

#include <caf/all.hpp>

#include "base/stable_hash.hpp"
#include "broker/routing/shard.hpp"
#include "runtime/spawn_function.hpp"

namespace dunlin {
namespace {

// Below the 10 s after which many HTTP clients and the product's SDKs give up.
constexpr std::chrono::seconds publish_timeout{8};

rules::inbound_message to_message(operate::publication m) {
  rules::inbound_message out;
  out.topic = std::move(m.topic);
  out.payload = std::move(m.payload);
  out.qos = m.qos;
  out.expiry_s = m.expiry_s;
  out.content_type = std::move(m.content_type);
  out.user_properties = std::move(m.user_properties);
  out.retain = m.retain;
  out.id = std::move(m.id);
  out.response_topic = std::move(m.response_topic);
  out.correlation_data = std::move(m.correlation_data);
  return out;
}

operate::published to_result(const rules::injected& i) {
  using operate::published;
  if (i.results.size() != 1) return published::refused;
  switch (i.results[0]) {
    case rules::injection::met:
    case rules::injection::partial:
      return published::received;
    case rules::injection::no_receiver:
      return published::no_receiver;
    case rules::injection::rejected:
      return published::dropped;
    default:
      return published::refused;
  }
}

}  // namespace

api::task<operate::published> local_topics::publish(operate::publication message) {
  co_return co_await api::callback<operate::published>([&](auto& done) {
    spawn_function(node_.system(),
                   [ingress = node_.ingress(), done,
                    m = to_message(std::move(message))](function_actor* self) mutable {
                     rules::inject one;
                     one.source = stable_hash(m.topic);
                     one.reports_drops = true;
                     one.messages.push_back(std::move(m));
                     self->request(ingress, publish_timeout, std::move(one))
                         .then([done](const rules::injected& i) { done(to_result(i)); },
                               [done](const caf::error&) { done(operate::published::no_answer); });
                   });
  });
}

api::task<api::RetainedMessages> local_topics::retained(api::retained_query what) {
  return with_timeout(clock_, api::control_timeout,
                      list_retained(node_.context(), std::move(what)));
}

api::task<> local_topics::delete_retained(std::vector<std::string> topics) {
  return dunlin::delete_retained(node_.context(), std::move(topics));
}

api::task<api::Shares> local_topics::shares(api::share_query what) {
  return with_timeout(clock_, api::control_timeout,
                      list_local_shares(node_.context(), std::move(what)));
}

void local_topics::release_queue(const api::Share& share) {
  node_context& n = node_.context();
  if (!n.disk) return;
  const group_name g{core::filter_ptr(share.filter()), core::shared_text(share.name())};
  caf::anon_send(n.shards[g.home_shard(n)], queue_task{[g](group_queues& q) { q.discard(g); }});
}

api::task<bool> local_topics::await_disk() {
  const auto& disk = node_.context().disk;
  if (!disk) co_return true;
  co_return co_await api::callback<bool>([&](auto& done) { disk->write({}, done); });
}

api::task<std::vector<operate::receiver_backlog>> local_topics::backlogs() {
  return find_local_backlogs(node_.context());
}

}  // namespace dunlin
