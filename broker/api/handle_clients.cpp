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

void list_slow_subscribers(const std::shared_ptr<const client_provider>& p, const request& r,
                           const respond& done) {
  const std::string by = r.query.contains("by") ? r.text("by") : "bytes";
  const uint64_t most = r.number("max");
  const auto* known = std::ranges::find_if(ranks, [&](const auto& x) { return by == x.first; });
  if (known == std::end(ranks))
    return done(error_response(400, "cannot sort by " + by,
                               "bytes, messages, latency, behind, held or dropped"));
  const operate::rank order = known->second;
  p->slow_subscribers(order, most, [=](const auto& worst) {
    SlowSubscribers own;
    own.set_by(by);
    const std::string node = clean(p->node().name);
    for (const operate::slow_subscriber& s : worst) {
      SlowSubscriber& to = *own.add_subscribers();
      fill(s, to);
      if (s.has_owner) to.set_node(node);
    }
    gather<SlowSubscribers>(p, r, done, [=](const gathered<SlowSubscribers>& others) {
      done(json_response(join_rankings(own, others, order, most)));
    });
  });
}

// Calls `go_on` with the client's session, lets the node answer that has it, or answers that there
// is none. Only a session from the database comes with its filters.
void with_client(const std::shared_ptr<const client_provider>& p, const request& r,
                 const respond& done, std::function<void(const operate::client_facts&)> go_on) {
  const std::string& id = r.parameters.at("id");
  p->client(id, [p, r, id, done,
                 go_on = std::move(go_on)](const std::optional<operate::session_facts>& f) {
    if (!f) return done(node_timeout());
    if (f->found) return go_on({*f, {}});
    if (!f->node.empty() && !r.from_node) return p->ask_node(f->node, r, done);
    if (p->database) return with_offline_client(p, r, done, go_on);
    done(error_response(404, "there is no session of client \"" + id + "\""));
  });
}

void fill(const operate::pending_message& from, PendingMessage& to) {
  to.set_topic(clean(from.topic));
  to.set_qos(from.qos);
  to.set_payload_bytes(static_cast<double>(from.payload_bytes));
  to.set_in_flight(from.in_flight);
  if (from.expires_ms != 0) to.set_expires_ms(static_cast<double>(from.expires_ms));
  if (from.id.empty()) return;
  to.set_message_id(clean(from.id));
  to.set_published_ms(static_cast<double>(from.published_ms));
}

void list_pending(const std::shared_ptr<const client_provider>& p, const request& r,
                  const respond& done) {
  const size_t most = r.number("max");
  with_client(p, r, done, [p, most, done](const operate::session_facts& f) {
    const uint64_t total = f.queued_messages + f.in_flight;
    p->queue_front(
        f.client_id, most, [total, done](const absl::StatusOr<operate::queue_front>& front) {
          if (!front.ok())
            return done(error_response(503, std::string(front.status().message()), "try again"));
          PendingMessages out;
          for (const operate::pending_message& m : front->messages) fill(m, *out.add_messages());
          out.set_total(static_cast<double>(std::max<uint64_t>(total, front->messages.size())));
          done(json_response(out));
        });
  });
}

void show_client(const std::shared_ptr<const client_provider>& p, const request& r,
                 const respond& done) {
  with_client(p, r, done, [p, done](const operate::client_facts& f) {
    const auto answer = [done, f](auto filters, const std::string& node) {
      Client c;
      fill(operate::client_facts{f, std::move(filters)}, node, c);
      done(json_response(c));
    };
    if (p->database && !f.connected && f.filters.size() == f.subscriptions)
      return answer(f.filters, f.node);
    p->subscriptions(f.client_id,
                     [p, answer](auto filters) { answer(std::move(filters), p->node().name); });
  });
}

void disconnect_client(const std::shared_ptr<const client_provider>& p, const request& r,
                       const respond& done) {
  with_client(p, r, done,
              [p, done, delays_will = r.is_true("delayWill")](const operate::session_facts& f) {
                if (f.connected)
                  p->disconnect_client(f.client_id, "disconnected by an operator", delays_will);
                done(count_response(f.connected ? 1 : 0));
              });
}

void end_session(const std::shared_ptr<const client_provider>& p, const request& r,
                 const respond& done) {
  with_client(p, r, done, [p, done](const operate::session_facts& f) {
    if (p->database) return end_stored_session(p, f.client_id, done);
    p->end_session(f.client_id, [done](bool is_stored) {
      done(is_stored ? count_response(1)
                     : error_response(504, "the disk has not confirmed the end of the session",
                                      "it can return after a crash; see `dunlin status`"));
    });
  });
}

}  // namespace

void add_clients(router& r, const std::shared_ptr<const client_provider>& p) {
  r.add("GET", "/api/v1/slow-subscribers", right::read, with(p, list_slow_subscribers))
      .describe<SlowSubscribers>("Subscribers of all nodes that do not keep up.")
      .query({param::text("by").about(
                  "The ranking: bytes (default), messages, latency, behind, held or dropped."),
              param::page_size(20)});
  r.add("GET", "/api/v1/clients/{id}", right::read, with(p, show_client))
      .describe<Client>("One client.");
  r.add("GET", "/api/v1/clients/{id}/queue", right::read, with(p, list_pending))
      .describe<PendingMessages>("The first messages in a client's queue.")
      .query({param::page_size()});
  r.add("DELETE", "/api/v1/clients/{id}", right::operate, with(p, disconnect_client))
      .describe<Done>("Disconnects a client.")
      .query({param::boolean("delayWill")
                  .about("Publishes no will if the client returns within limits.will_grace_s.")});
  r.add("DELETE", "/api/v1/clients/{id}/session", right::operate, with(p, end_session))
      .describe<Done>("Ends the session of a client.");
}

}  // namespace dunlin::api
