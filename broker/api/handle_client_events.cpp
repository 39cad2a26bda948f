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

void add_drops(const operate::drop_summary& drops, ClientEvents& to) {
  if (drops.count == 0) return;
  to.set_dropped(static_cast<double>(drops.count));
  to.set_last_drop_reason(drops.last_reason);
  to.set_last_drop_at_ms(static_cast<double>(drops.last_at_ms));
}

// No node has an event for what the database has dropped.
void add_stored_drops(const operate::stored_client& c, ClientEvents& to) {
  for (const auto& [reason, drops] :
       {std::pair("queue_full", c.overflowed), std::pair("expired", c.expired)}) {
    if (drops.count == 0) continue;
    ClientEvent& e = *to.add_events();
    e.set_at_ms(static_cast<double>(drops.last_at_ms));
    e.set_what("messages_dropped");
    e.set_reason(reason);
    e.set_detail(std::string(operate::stored_drops::detail));
    e.set_count(static_cast<double>(drops.count));
  }
  add_drops(c.drops, to);
}

// Adds what the client's session knows. In the postgresql mode the first node reads its row.
void with_drops(const std::shared_ptr<const client_provider>& p, const request& r, ClientEvents all,
                const std::function<void(ClientEvents)>& then) {
  const std::string& id = r.parameters.at("id");
  if (p->stored_client && !r.from_node)
    return p->stored_client(id, [all, then](const auto& row) mutable {
      if (!row.ok()) all.add_not_heard("(database)");
      if (row.ok() && *row) add_stored_drops(**row, all);
      then(std::move(all));
    });
  if (!p->client) return then(std::move(all));
  p->client(id, [all, then](const std::optional<operate::session_facts>& f) mutable {
    if (f) add_drops(f->drops, all);
    then(std::move(all));
  });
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
    for (const auto& node : others.dead) all.add_not_heard(clean(node));
    with_drops(p, r, std::move(all), [done, most](ClientEvents whole) {
      cut(whole, most);
      done(json_response(whole));
    });
  });
}

}  // namespace

void add_client_events(router& r, const std::shared_ptr<const client_provider>& p) {
  r.add("GET", "/api/v1/clients/{id}/events", right::read,
        [p](const request& q, respond done) { list(p, q, done); });
}

}  // namespace dunlin::api
