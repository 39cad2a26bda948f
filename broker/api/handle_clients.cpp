// One client, and those that are behind.
#include <algorithm>
#include <set>

#include "broker/api/client_messages.hpp"
#include "broker/api/gather.hpp"
#include "broker/api/http/proto_json.hpp"
#include "broker/api/offline_clients.hpp"
#include "broker/api/routes.hpp"
#include "proto/api.pb.h"

namespace dunlin::api {

namespace {

void fill(const operate::slow_subscriber& from, SlowSubscriber& to) {
  to.set_client_id(clean(from.client_id));
  to.set_address(clean(from.address));
  to.set_unsent_bytes(static_cast<double>(from.unsent_bytes));
  to.set_queued_messages(static_cast<double>(from.queued_messages));
  to.set_queued_bytes(static_cast<double>(from.queued_bytes));
  to.set_in_flight(static_cast<double>(from.in_flight));
  to.set_latency_ms(static_cast<double>(from.latency_ms));
  to.set_behind_ms(static_cast<double>(from.behind_ms));
  to.set_held(static_cast<double>(from.held));
  to.set_dropped(static_cast<double>(from.dropped));
  to.set_slow(from.slow);
  to.set_is_group(from.is_group);
}

constexpr std::pair<const char*, operate::rank> ranks[] = {
    {"bytes", operate::rank::bytes},     {"messages", operate::rank::messages},
    {"latency", operate::rank::latency}, {"behind", operate::rank::behind},
    {"held", operate::rank::held},       {"dropped", operate::rank::dropped}};

double score_of(const SlowSubscriber& s, operate::rank by) {
  switch (by) {
    case operate::rank::bytes:
      return s.unsent_bytes() + s.queued_bytes();
    case operate::rank::messages:
      return s.queued_messages() + s.in_flight();
    case operate::rank::latency:
      return s.latency_ms();
    case operate::rank::behind:
      return s.behind_ms();
    case operate::rank::held:
      return s.held();
    case operate::rank::dropped:
      return s.dropped();
  }
  return 0;
}

// Every node lists the offline sessions in the database, so each client is kept only once.
SlowSubscribers join_rankings(SlowSubscribers own, const gathered<SlowSubscribers>& others,
                              operate::rank by, size_t most) {
  std::vector<SlowSubscriber> all(own.subscribers().begin(), own.subscribers().end());
  for (const auto& [node, there] : others.responses)
    all.insert(all.end(), there.subscribers().begin(), there.subscribers().end());
  for (const std::string& node : others.missing()) own.add_not_heard(node);
  std::ranges::stable_sort(all, [by](const SlowSubscriber& a, const SlowSubscriber& b) {
    const double x = score_of(a, by), y = score_of(b, by);
    return x != y ? x > y : a.client_id() < b.client_id();
  });
  own.clear_subscribers();
  std::set<std::string> listed;
  for (SlowSubscriber& s : all)
    if (listed.size() < most && listed.insert(s.client_id()).second)
      *own.add_subscribers() = std::move(s);
  return own;
}

task<SlowSubscribers> list_slow_subscribers(provider& p, request r) {
  const std::string by = r.query.contains("by") ? r.text("by") : "bytes";
  const uint64_t most = r.number("max");
  const auto* known = std::ranges::find_if(ranks, [&](const auto& x) { return by == x.first; });
  if (known == std::end(ranks))
    co_return error_response(400, "cannot sort by " + by,
                             "bytes, messages, latency, behind, held or dropped");
  const auto worst = co_await p.clients->slowest(known->second, most);
  SlowSubscribers own;
  own.set_by(by);
  for (const operate::slow_subscriber& s : worst) {
    SlowSubscriber& to = *own.add_subscribers();
    fill(s, to);
    if (s.has_owner) to.set_node(clean(p.name()));
  }
  const auto others = co_await gather<SlowSubscribers>(p, r);
  co_return join_rankings(std::move(own), others, known->second, most);
}

// The session of the request's client; only one from the database comes with its filters. If
// another node has the session, that node's response ends the request.
task<operate::client_facts> find_client(provider& p, request r) {
  const std::string& id = r.parameters.at("id");
  operate::client_facts client;
  static_cast<operate::session_facts&>(client) = co_await p.clients->find(id);
  if (client.found) co_return client;
  if (!client.node.empty() && !r.from_node)
    co_return failure(co_await p.cluster->ask(client.node, r));
  std::optional<operate::stored_client> stored;
  if (p.database) stored = co_await p.database->find_client(id);
  if (!stored) co_return error_response(404, "there is no session of client \"" + id + "\"");
  if (!stored->node.empty() && stored->node != p.name() && p.cluster && !r.from_node)
    co_return failure(co_await p.cluster->ask(stored->node, r));
  co_return *std::move(stored);
}

task<PendingMessages> list_pending(provider& p, request r) {
  const operate::client_facts f = co_await find_client(p, r);
  PendingMessages out = co_await p.clients->queue_front(f.client_id, r.number("max"));
  out.set_total(std::max<uint64_t>(f.queued_messages + f.in_flight, out.messages_size()));
  co_return out;
}

task<Client> show_client(provider& p, request r) {
  operate::client_facts f = co_await find_client(p, std::move(r));
  const bool is_complete = p.database && !f.connected && f.filters.size() == f.subscriptions;
  if (!is_complete) f.filters = co_await p.clients->subscriptions(f.client_id);
  Client out;
  fill(f, is_complete ? f.node : p.name(), out);
  co_return out;
}

task<Done> disconnect_client(provider& p, request r) {
  const operate::client_facts f = co_await find_client(p, r);
  if (f.connected)
    p.clients->disconnect(f.client_id, "disconnected by an operator", r.is_true("delayWill"));
  co_return counted(f.connected ? 1 : 0);
}

task<Done> end_session(provider& p, request r) {
  const operate::client_facts f = co_await find_client(p, std::move(r));
  if (p.database)
    co_await end_stored_session(p, f.client_id);
  else
    co_await p.clients->end_session(f.client_id);
  co_return counted(1);
}

}  // namespace

void add_clients(router& r, provider& p) {
  r.add("GET", "/api/v1/slow-subscribers", right::read, with(p, list_slow_subscribers))
      .describe("Subscribers of all nodes that do not keep up.")
      .query({param::text("by").about(
                  "The ranking: bytes (default), messages, latency, behind, held or dropped."),
              param::page_size(20)});
  r.add("GET", "/api/v1/clients/{id}", right::read, with(p, show_client)).describe("One client.");
  r.add("GET", "/api/v1/clients/{id}/queue", right::read, with(p, list_pending))
      .describe("The first messages in a client's queue.")
      .query({param::page_size()});
  r.add("DELETE", "/api/v1/clients/{id}", right::operate, with(p, disconnect_client))
      .describe("Disconnects a client.")
      .query({param::boolean("delayWill")
                  .about("Publishes no will if the client returns within limits.will_grace_s.")});
  r.add("DELETE", "/api/v1/clients/{id}/session", right::operate, with(p, end_session))
      .describe("Ends the session of a client.");
}

}  // namespace dunlin::api
