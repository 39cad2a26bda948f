// What happened to a client, at all nodes.
#include <algorithm>
#include <utility>

#include "broker/api/ask_all.hpp"
#include "broker/api/http/proto_json.hpp"
#include "broker/api/parameters.hpp"
#include "broker/api/routes.hpp"
#include "proto/api.pb.h"

namespace dunlin::api {
namespace {

ClientEvents read(const client_provider& p, const std::string& client_id, size_t most) {
  ClientEvents out;
  const std::string node = clean(p.node().name);
  for (const operate::client_event& e : p.events->of(client_id, most)) {
    ClientEvent& to = *out.add_events();
    to.set_at_ms(static_cast<double>(e.at_ms));
    to.set_what(std::string(to_string(e.what)));
    to.set_reason(std::string(e.reason));
    to.set_detail(clean(e.detail.view()));
    if (e.count) to.set_count(static_cast<double>(e.count->load()));
    if (e.connection) to.set_channel_id(operate::channel_id(*e.connection));
    to.set_node(node);
  }
  return out;
}

// The last `most` of all.
void cut(ClientEvents& all, size_t most) {
  auto& events = *all.mutable_events();
  std::stable_sort(events.begin(), events.end(), [](const ClientEvent& a, const ClientEvent& b) {
    return a.at_ms() < b.at_ms();
  });
  const int more = events.size() - static_cast<int>(most);
  if (more > 0) events.DeleteSubrange(0, more);
}

void list(const std::shared_ptr<const client_provider>& p, const request& r, const respond& done) {
  parameters q(r);
  const size_t most = q.number("max", 100, 1, 1000);
  q.nothing_else();
  if (q.wrong()) return done(error_response(400, *q.wrong()));
  const ClientEvents here = read(*p, r.parameters.at("id"), most);
  ask_others(p, r, done, [=](const others_answers& others) {
    ClientEvents all = here;
    for (const response& a : others.answers)
      if (ClientEvents there; !from_answer(a.body, there)) all.MergeFrom(there);
    for (const auto& node : others.not_heard) all.add_not_heard(clean(node));
    cut(all, most);
    done(json_response(all));
  });
}

}  // namespace

void add_client_events(router& r, const std::shared_ptr<const client_provider>& p) {
  r.add("GET", "/api/v1/clients/{id}/events", right::read,
        [p](const request& q, respond done) { list(p, q, done); });
}

}  // namespace dunlin::api
