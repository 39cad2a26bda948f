#include "broker/api/cluster_totals.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include "broker/api/ask_all.hpp"
#include "broker/api/history.hpp"
#include "broker/api/http/proto_json.hpp"

namespace dunlin::api {
namespace {

void add_to_totals(const std::string& name, const Node& n, ClusterTotals& to) {
  to.set_nodes(to.nodes() + 1);
  to.set_connections(to.connections() + n.connections());
  to.set_sessions(to.sessions() + n.sessions());
  to.set_subscriptions(to.subscriptions() + n.subscriptions());
  to.set_memory_bytes(to.memory_bytes() + n.overload().memory_bytes());
  NodeLoad& load = *to.add_members();
  load.set_name(name);
  load.set_version(n.version());
  load.set_uptime_s(n.uptime_s());
  *load.mutable_reasons() = n.reasons();
  load.set_connections(n.connections());
  load.set_memory_bytes(n.overload().memory_bytes());
}

void add_to_totals(const std::string& name, const History& h, ClusterTotals& to) {
  if (h.samples().empty()) return;
  const Sample& last = *h.samples().rbegin();
  to.set_messages_in(to.messages_in() + last.messages_in());
  to.set_messages_out(to.messages_out() + last.messages_out());
  for (NodeLoad& load : *to.mutable_members()) {
    if (load.name() != name) continue;
    load.set_messages_in(last.messages_in());
    load.set_messages_out(last.messages_out());
    if (last.has_cpu_cores()) load.set_cpu_cores(last.cpu_cores());
  }
}

template <class Response>
void add_others_to_totals(const others_answers& others, ClusterTotals& to) {
  for (size_t i = 0; i < others.answers.size(); ++i)
    if (Response there; !from_answer(others.answers[i].body, there))
      add_to_totals(clean(others.heard[i]), there, to);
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
  add_to_totals(out->name(), *out, *out->mutable_cluster());
  add_to_totals(out->name(), p->last_hour->show(1), *out->mutable_cluster());
  ask_others(p, {.method = "GET", .path = "/api/v1/node"}, done, [=](const others_answers& nodes) {
    add_others_to_totals<Node>(nodes, *out->mutable_cluster());
    ask_others(p, {.method = "GET", .path = "/api/v1/history", .query = {{"max", "1"}}}, done,
               [out, done](const others_answers& histories) {
                 add_others_to_totals<History>(histories, *out->mutable_cluster());
                 done(json_response(*out));
               });
  });
}

}  // namespace dunlin::api
