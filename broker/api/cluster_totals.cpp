#include "broker/api/cluster_totals.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include "broker/api/ask_all.hpp"
#include "broker/api/history.hpp"
#include "broker/api/http/proto_json.hpp"

namespace dunlin::api {
namespace {

void add_to_totals(const Node& n, ClusterTotals& to) {
  to.set_nodes(to.nodes() + 1);
  to.set_connections(to.connections() + n.connections());
  to.set_sessions(to.sessions() + n.sessions());
  to.set_subscriptions(to.subscriptions() + n.subscriptions());
  to.set_memory_bytes(to.memory_bytes() + n.overload().memory_bytes());
}

void add_to_totals(const History& h, ClusterTotals& to) {
  if (h.samples().empty()) return;
  to.set_messages_in(to.messages_in() + h.samples().rbegin()->messages_in());
  to.set_messages_out(to.messages_out() + h.samples().rbegin()->messages_out());
}

template <class Response>
void add_others_to_totals(const others_answers& others, ClusterTotals& to) {
  for (const response& r : others.answers)
    if (Response there; !from_answer(r.body, there)) add_to_totals(there, to);
  for (const std::string& node : others.not_heard)
    if (std::ranges::find(to.not_heard(), clean(node)) == to.not_heard().end())
      to.add_not_heard(clean(node));
}

}  // namespace

// It uses only routes that nodes of version 0.3 have too.
void respond_with_totals(const std::shared_ptr<const node_provider>& p, Node self,
                         const respond& done) {
  if (!p->cluster) return done(json_response(self));
  const auto out = std::make_shared<Node>(std::move(self));
  add_to_totals(*out, *out->mutable_cluster());
  add_to_totals(p->last_hour->show(), *out->mutable_cluster());
  ask_others(p, {.method = "GET", .path = "/api/v1/node"}, done, [=](const others_answers& nodes) {
    add_others_to_totals<Node>(nodes, *out->mutable_cluster());
    ask_others(p, {.method = "GET", .path = "/api/v1/history"}, done,
               [out, done](const others_answers& histories) {
                 add_others_to_totals<History>(histories, *out->mutable_cluster());
                 done(json_response(*out));
               });
  });
}

}  // namespace dunlin::api
