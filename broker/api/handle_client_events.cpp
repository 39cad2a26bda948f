// What happened to a client or a message: from the history, or else from the memory of all nodes.
#include <algorithm>
#include <cmath>
#include <utility>

#include "broker/api/gather.hpp"
#include "broker/api/http/proto_json.hpp"
#include "broker/api/routes.hpp"
#include "broker/operate/history/recorder.hpp"
#include "proto/api.pb.h"

namespace dunlin::api {
namespace {

constexpr size_t recent_events_max = 10'000;  // of one client, from the memory
// In not_heard, between nodes: the events are needed only if the shared history cannot be read.
constexpr const char* fallback_mark = "(fallback)";

ClientEvents read(const provider& p, const std::string& client_id) {
  ClientEvents out;
  int64_t last_us = 0;
  const std::string node = clean(p.name());
  for (const operate::client_event& e : p.events->of(client_id, recent_events_max)) {
    ClientEvent& to = *out.add_events();
    to.set_at_ms(static_cast<double>(e.at_ms));
    last_us = last_us / 1000 == e.at_ms ? last_us + 1 : e.at_ms * 1000;
    to.set_at_us(static_cast<double>(last_us));
    to.set_what(std::string(to_string(e.what)));
    to.set_reason(std::string(e.reason));
    to.set_detail(clean(e.detail.view()));
    if (e.count) to.set_count(static_cast<double>(e.count->load()));
    if (e.connection) to.set_channel_id(operate::channel_id(*e.connection));
    to.set_node(node);
    if (to.what() == "connected" || to.what() == "disconnected") out.set_last_seen_ms(to.at_ms());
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
task<ClientEvents> with_drops(provider& p, request r, ClientEvents all) {
  const std::string& id = r.parameters.at("id");
  if (p.database && !r.from_node) {
    const auto row = co_await attempt(p.database->find_receiver(id));
    if (!row) all.add_not_heard("(database)");
    if (row && *row) add_stored_drops(**row, all);
  } else {
    const auto session = co_await attempt(p.clients->find(id));
    if (session) add_drops(session->drops, all);
  }
  co_return all;
}

ClientEvents to_events(const operate::history_page& page) {
  const auto to_ms = [](int64_t us) { return std::floor(static_cast<double>(us) / 1000); };
  ClientEvents out;
  if (page.is_behind) out.add_not_heard("(history)");
  if (page.has_gap) out.add_not_heard("(history limit)");
  if (page.last_seen_us != 0) out.set_last_seen_ms(to_ms(page.last_seen_us));
  for (const operate::history_event& e : page.events) {
    ClientEvent& to = *out.add_events();
    to.set_at_ms(to_ms(e.at_us));
    to.set_at_us(static_cast<double>(e.at_us));
    to.set_what(clean(e.what));
    to.set_reason(clean(e.reason));
    to.set_detail(clean(e.detail));
    if (e.count != 0) to.set_count(static_cast<double>(e.count));
    to.set_channel_id(clean(e.channel_id));
    to.set_node(clean(e.node));
    if (e.message_id.empty()) continue;
    to.set_message_id(clean(e.message_id));
    to.set_client_id(clean(e.client_id));
    to.set_topic(clean(e.topic));
  }
  return out;
}

failure history_unreadable() {
  return error_response(503, "the history cannot be read",
                        "try again; the log event history_not_stored has the reason");
}

task<ClientEvents> query_history(provider& p, operate::history_query q) {
  if (q.most > 0) ++q.most;  // to learn whether there is a further page
  const auto page = co_await callback<absl::StatusOr<operate::history_page>>(
      [&](auto& done) { p.recorder->query(std::move(q), done); });
  if (!page.ok()) co_return history_unreadable();
  co_return to_events(*page);
}

// Also fails if the store is stalled.
task<ClientEvents> read_history(provider& p, operate::history_query q) {
  const std::chrono::seconds timeout(q.most == 0 ? 2 : 5);
  return with_timeout(p, timeout, query_history(p, std::move(q)), history_unreadable());
}

void add_events_of(gathered<ClientEvents> others, bool has_shared, ClientEvents& all) {
  for (auto& [node, there] : others.responses) {
    const bool is_fallback = std::ranges::count(there.not_heard(), fallback_mark) > 0;
    for (const std::string& part : there.not_heard())
      if (part != fallback_mark && std::ranges::count(all.not_heard(), part) == 0)
        all.add_not_heard(part);
    there.clear_not_heard();
    if (is_fallback && has_shared) {
      there.clear_events();
      there.clear_next();
      there.clear_last_seen_ms();
    }
    if (there.last_seen_ms() < all.last_seen_ms()) there.clear_last_seen_ms();
    all.MergeFrom(there);
  }
  for (const auto& node : others.not_heard) all.add_not_heard(node);
  if (!has_shared)
    for (const auto& node : others.dead) all.add_not_heard(node);
}

// Keeps the last `most` within the query's times.
void cut(ClientEvents& all, const operate::history_query& q) {
  std::vector<ClientEvent*> kept;
  for (ClientEvent& e : *all.mutable_events()) {
    if (!e.has_at_us()) e.set_at_us(e.at_ms() * 1000);
    if (e.at_us() >= static_cast<double>(q.since_us) &&
        e.at_us() < static_cast<double>(q.before_us))
      kept.push_back(&e);
  }
  std::ranges::stable_sort(kept, {}, &ClientEvent::at_us);
  size_t first = kept.size() - std::min(kept.size(), q.most);
  // A page does not end between events of the same time, which the next page would skip.
  while (first > 0 && kept[first - 1]->at_us() == kept[first]->at_us()) --first;
  if (!kept.empty() && (first > 0 || all.has_next()))
    all.set_next(std::to_string(static_cast<int64_t>(kept[first]->at_us())));
  ClientEvents page;
  for (size_t i = first; i < kept.size(); ++i) page.add_events()->Swap(kept[i]);
  all.mutable_events()->Swap(page.mutable_events());
}

// The `next` of the previous page: a time in microseconds. Empty: the first page.
query_parameter event_cursor() {
  const auto parse = [number = param::position("from", 0, INT64_MAX).parse](argument& a) {
    return a.text.empty() ? std::nullopt : number(a);
  };
  return {.name = "from",
          .description = param::cursor().description,
          .default_number = INT64_MAX,
          .parse = parse};
}

operate::history_query read_history_query(const request& r) {
  const auto time_us = [&r](const char* name) {
    constexpr uint64_t latest_ms = INT64_MAX / 1000 - 1;
    return static_cast<int64_t>(std::min(r.number(name), latest_ms)) * 1000;
  };
  return {.since_us = time_us("sinceMs"),
          .before_us = std::min(time_us("untilMs") + 1000, static_cast<int64_t>(r.number("from"))),
          .most = r.number("max")};
}

// With a shared history, the other nodes write what they have pending. Then this one reads.
task<ClientEvents> gather_events(provider& p, request r, operate::history_query q) {
  const bool of_client = q.message_id.empty();
  const bool is_stored = p.recorder && (!of_client || p.recorder->selects_client(q.client_id));
  const bool is_shared = is_stored && p.recorder->is_shared();
  gathered<ClientEvents> others = co_await gather<ClientEvents>(p, r);

  ClientEvents all;
  bool has_shared = false;
  if (!is_stored) {
    all = read(p, q.client_id);
  } else if (is_shared && r.from_node) {
    const operate::history_query no_events{.client_id = q.client_id};
    const result<ClientEvents> written = co_await attempt(read_history(p, no_events));
    if (of_client) all = read(p, q.client_id);
    if (written) all.MergeFrom(*written);
    all.add_not_heard(fallback_mark);
  } else {
    result<ClientEvents> stored = co_await attempt(read_history(p, q));
    if (!stored && !of_client) co_return stored;
    has_shared = stored && is_shared;
    if (stored) {
      all = *std::move(stored);
    } else {
      all = read(p, q.client_id);
      all.add_not_heard("(history)");
    }
  }

  add_events_of(std::move(others), has_shared, all);
  if (of_client) all = co_await with_drops(p, std::move(r), std::move(all));
  cut(all, q);
  co_return all;
}

task<ClientEvents> list_client_events(provider& p, request r) {
  operate::history_query q = read_history_query(r);
  q.client_id = r.parameters.at("id");
  if (!r.is_true("messages")) q.level = operate::history_level::session;
  return gather_events(p, std::move(r), std::move(q));
}

task<ClientEvents> list_message_events(provider& p, request r) {
  if (!p.recorder)
    co_return error_response(404, "history is off",
                             "set history.enabled and history.topics, and restart the node");
  operate::history_query q = read_history_query(r);
  q.message_id = r.parameters.at("id");
  co_return co_await gather_events(p, std::move(r), std::move(q));
}

}  // namespace

void add_client_events(router& r, provider& p) {
  const query_parameter since = param::timestamp_ms("sinceMs", 0).about("The start of the period.");
  const query_parameter until =
      param::timestamp_ms("untilMs", INT64_MAX).about("The end of the period.");
  r.add("GET", "/api/v1/clients/{id}/events", right::read, with(p, list_client_events))
      .describe("The latest events of a client.")
      .query({param::page_size(), since, until, event_cursor(),
              param::boolean("messages").about("Includes the events of messages.")});
  r.add("GET", "/api/v1/messages/{id}/events", right::read, with(p, list_message_events))
      .describe("The history of a message or command.")
      .query({param::page_size(), since, until, event_cursor()});
}

}  // namespace dunlin::api
