#include "broker/modes/disk/session/stored_connections.hpp"

#include <chrono>
#include <future>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "base/bytes.hpp"
#include "base/wall_clock.hpp"
#include "rules/spool_messages.hpp"

namespace dunlin {
namespace {

constexpr uint8_t connection_record_version = 1;

store::change connection_record(const rules::client_event& e) {
  store::change c{.key = std::string(store::connection_prefix) + e.channel_id};
  c.removes = e.kind == rules::client_event_kind::tcpclean;
  if (c.removes) return c;
  put_number(c.value, connection_record_version);
  put_string(c.value, e.client_id);
  put_string(c.value, e.client_ip);
  put_string(c.value, e.certificate_chain);
  return c;
}

// None: the record is damaged or of a newer version.
std::optional<rules::client_event> end_of_connection(const store::change& record) {
  byte_reader in{record.value};
  if (in.number<uint8_t>() != connection_record_version) return std::nullopt;
  rules::client_event e{.kind = rules::client_event_kind::tcpclean,
                        .client_id = std::string(in.string()),
                        .channel_id = record.key.substr(store::connection_prefix.size()),
                        .client_ip = std::string(in.string()),
                        .time_ms = wall_clock_ms(),
                        .certificate_chain = std::string(in.string())};
  return in.whole() ? std::optional(std::move(e)) : std::nullopt;
}

// A removal that a power failure undoes only repeats the event, so it needs no sync.
void remove_connections(node_context& n, std::vector<store::change> removals) {
  if (!n.disk) return;  // the node has stopped
  n.disk->write({.changes = std::move(removals),
                 .may_wait = true,
                 .sync = store::sync_need::not_for_changes});
}

void hold_until_spooled(const rules::status_actor& rule, const completion_guard& hold) {
  caf::anon_send(caf::actor_cast<caf::actor>(rule), rules::hold_until_spooled{hold});
}

}  // namespace

// An event without a change also passes the store, or it would overtake the `connect`.
void store_status_event(node_context& n, const rules::client_event& e) {
  std::vector<rules::status_actor> all;
  n.status_rules.for_each(e.client_id, [&](const rules::status_actor& r) { all.push_back(r); });
  store::request r{.may_wait = true};
  if (e.kind == rules::client_event_kind::connect) r.changes.push_back(connection_record(e));
  n.disk->write(std::move(r), [&n, e, all = std::move(all)](bool) {
    for (const rules::status_actor& rule : all) caf::anon_send(rule, e);
    if (e.kind != rules::client_event_kind::tcpclean) return;
    const completion_guard spooled(
        [&n, removal = connection_record(e)] { remove_connections(n, {removal}); });
    for (const rules::status_actor& rule : all) hold_until_spooled(rule, spooled);
  });
}

// In batches, because a rule refuses what exceeds its buffer.
void report_lost_connections(node_context& n) {
  constexpr size_t batch_connections = 10'000;
  constexpr std::chrono::seconds batch_timeout{5};
  if (!n.disk) return;
  std::vector<store::change> left = std::exchange(n.disk->kept().connections, {});
  while (!left.empty()) {
    std::vector<store::change> removals;
    std::set<rules::status_actor> told;
    for (; !left.empty() && removals.size() < batch_connections; left.pop_back()) {
      removals.push_back({.key = left.back().key, .removes = true});
      if (const auto e = end_of_connection(left.back()))
        n.status_rules.for_each(e->client_id, [&](const rules::status_actor& rule) {
          caf::anon_send(rule, *e);
          told.insert(rule);
        });
    }
    const auto done = std::make_shared<std::promise<void>>();
    const std::future<void> is_done = done->get_future();
    completion_guard spooled([&n, done, removals = std::move(removals)] {
      remove_connections(n, removals);
      done->set_value();
    });
    for (const rules::status_actor& rule : told) hold_until_spooled(rule, spooled);
    spooled.reset();
    is_done.wait_for(batch_timeout);
  }
}

}  // namespace dunlin
