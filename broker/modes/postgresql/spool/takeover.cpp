#include "broker/modes/postgresql/spool/takeover.hpp"

#include <algorithm>
#include <utility>

#include "base/log.hpp"
#include "base/wall_clock.hpp"
#include "broker/modes/postgresql/inbox/store/pack.hpp"
#include "broker/session/observe/presence.hpp"
#include "rules/outbound/status.hpp"
#include "rules/spool_messages.hpp"
#include "rules/status_routes.hpp"

namespace dunlin::spool {
namespace {

constexpr int32_t lost_connections_max = 1000;  // in one call
constexpr int32_t adoptions_max = 32;           // in one poll; the lane's row keeps the result

bool reports_clients(const rules::running_rule& r) { return r.status && !r.removed; }

}  // namespace

void takeover::poll(const postgresql::due_work& due) {
  if (polling_.exchange(true)) return;
  const bool is_outdated = postgresql::due_work::has_changed(due.dead_letters, surveyed_);
  surveyed_ = due.dead_letters;
  if (due.lost_connections && std::ranges::any_of(running_(), reports_clients))
    return load_lost_connections();
  if (due.abandoned_spools || is_outdated) return survey();
  polling_ = false;
}

void takeover::load_lost_connections() {
  db_.kept().read("load_lost_connections", postgresql::parameters(lost_connections_max),
                  [this](const absl::StatusOr<postgresql::rows>& lost) {
                    lost.ok() && !lost->empty() ? spool_events(*lost) : survey();
                  });
}

void takeover::spool_events(const postgresql::rows& lost) {
  const std::vector<rules::running_rule> all = running_();
  // The node has begun to stop, or its last status rule was removed.
  if (std::ranges::none_of(all, reports_clients)) return survey();
  postgresql::array<int64_t> claims, sources;
  std::vector<rules::client_event> events;
  for (const postgresql::row r : lost) {
    const int64_t claim = postgresql::field(r[2].bytes().substr(0, sizeof claim)).int64();
    const auto was = inbox::unpack_lost_presence(r[2].bytes()).value_or(inbox::presence{});
    constexpr auto kind = rules::client_event_kind::tcpclean;
    claims.push_back(claim);
    events.push_back({kind, std::string(r[0].bytes()), was.channel_id, was.address, r[1].int64(),
                      "", event_sequence(claim, kind)});
  }
  postgresql::array<postgresql::text> rule_ids;
  postgresql::array<int32_t> counts;
  postgresql::array<postgresql::bytea> record_sets;
  for (const rules::running_rule& r : all) {
    if (!reports_clients(r)) continue;
    rules::status_routes route;
    route.add(r.config.group(), {r.config.clients().begin(), r.config.clients().end()}, r.status);
    std::string records;
    int32_t count = 0;
    for (const rules::client_event& e : events)
      route.for_each(e.client_id, [&](const rules::status_actor&) {
        rules::append_status_record(e, records);
        ++count;
      });
    if (count == 0) continue;
    sources.push_back(random_source());
    rule_ids.push_back(std::string_view(r.config.id()));
    counts.push_back(count);
    record_sets.push_back(std::string_view(records));
  }
  const bool has_more = events.size() == static_cast<size_t>(lost_connections_max);
  db_.kept().write(
      "spool_lost_connections",
      postgresql::parameters(std::move(claims), std::move(sources), std::move(rule_ids),
                             std::move(counts), std::move(record_sets), int64_t{wall_clock_ms()}),
      [this, has_more](const absl::StatusOr<std::string>& result) {
        result.ok() && has_more ? load_lost_connections() : survey();
      });
}

void takeover::survey() {
  spool_.survey([this](absl::StatusOr<database_spool::totals> unsent) {
    std::vector<rules::running_rule> heirs;
    if (!unsent.ok() || !unsent->empty()) surveyed_.reset();
    if (!unsent.ok()) return adopt({});
    if (!unsent->empty())
      for (rules::running_rule& r : running_())
        if (!r.inbound && !r.removed && unsent->erase(r.config.id()) > 0)
          heirs.push_back(std::move(r));
    const database_spool::totals known = spool_.abandoned();
    for (const auto& [rule, state] : *unsent)
      if (!known.contains(rule))
        log::warn("spool_without_rule",
                  {{"rule", rule},
                   {"messages", state.messages},
                   {"hint", "add the rule to the configuration again to send them"}});
    spool_.set_abandoned(std::move(*unsent));
    adopt(std::move(heirs));
  });
}

// Ends the poll.
void takeover::adopt(std::vector<rules::running_rule> heirs) {
  if (heirs.empty()) return polling_.store(false);
  postgresql::array<postgresql::text> ids;
  for (const rules::running_rule& r : heirs) ids.push_back(std::string_view(r.config.id()));
  auto hand_over = [this, heirs = std::move(heirs)](const absl::StatusOr<std::string>& result) {
    std::string_view left = result.ok() ? std::string_view(*result) : std::string_view();
    const auto next = [&left] {
      const int64_t n = postgresql::field(left.substr(0, sizeof n)).int64();
      left.remove_prefix(sizeof n);
      return n;
    };
    const auto count = [&next] { return static_cast<uint64_t>(next()); };
    while (!left.empty()) {
      const rules::running_rule& r = heirs.at(count() - 1);
      rules::spool_state s{
          source_text(next()), count(), count(), count(), count(), count(), next()};
      log::info("spool_adopted",
                {{"rule", r.config.id()}, {"source", s.source}, {"messages", s.messages}});
      caf::anon_send(r.status ? caf::actor_cast<caf::actor>(r.status)
                              : caf::actor_cast<caf::actor>(r.outbound),
                     rules::adopt_spool{std::move(s)});
    }
    polling_ = false;
  };
  db_.kept().write("adopt_spools", postgresql::parameters(std::move(ids), adoptions_max),
                   std::move(hand_over));
}

}  // namespace dunlin::spool
