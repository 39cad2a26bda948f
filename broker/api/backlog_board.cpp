#include "broker/api/backlog_board.hpp"

#include <algorithm>
#include <optional>
#include <string_view>
#include <utility>

#include "broker/api/http/proto_json.hpp"
#include "broker/operate/metrics/prometheus_text.hpp"

namespace dunlin::api {
namespace {

using operate::receiver_backlog;

// Above this length, the expiry of a session deserves a warning. Devices often leave messages
// behind, but then many have about as many. A backend's queue stands out from the others.
uint64_t notable_messages(const std::vector<receiver_backlog>& all) {
  constexpr uint64_t factor = 10, always_above = 100'000;
  std::vector<uint64_t> lengths(receiver_backlog::listed_max,
                                receiver_backlog::length_min.messages);
  for (const receiver_backlog& b : all) lengths.push_back(b.length.messages);
  std::ranges::sort(lengths, std::greater());
  return std::min(factor * lengths[receiver_backlog::listed_max - 1], always_above);
}

// What threatens a queue; empty: nothing.
std::string_view risk_of(const receiver_backlog& b, bool is_filling) {
  if (b.is_half_full() && b.room->messages(b.length) == 0) return "full";
  if (is_filling && !b.drops_oldest) return "filling";
  return b.is_expiring() ? "expiring" : "";
}

struct assessed {
  const receiver_backlog* of = nullptr;
  std::string_view risk = {};
  std::optional<uint64_t> full_in_s = {};
  bool warns = false;
};

Backlog describe_backlog(const assessed& a) {
  const receiver_backlog& b = *a.of;
  constexpr const char* kinds[] = {"session", "group", "queue"};
  Backlog to;
  to.set_kind(kinds[static_cast<size_t>(b.of)]);
  to.set_name(clean(b.name));
  to.set_connected(b.is_connected);
  to.set_blocks(b.blocks);
  to.set_messages(static_cast<double>(b.length.messages));
  to.set_bytes(static_cast<double>(b.length.bytes));
  if (b.oldest_age_s) to.set_oldest_s(static_cast<double>(*b.oldest_age_s));
  if (b.room) to.set_room_messages(static_cast<double>(b.room->messages(b.length)));
  if (a.full_in_s) to.set_full_in_s(static_cast<double>(*a.full_in_s));
  if (b.expires_in_s || b.message_expires_in_s)
    to.set_expires_in_s(static_cast<double>(std::min(b.expires_in_s.value_or(UINT64_MAX),
                                                     b.message_expires_in_s.value_or(UINT64_MAX))));
  to.set_dropped(static_cast<double>(b.dropped));
  if (a.warns) to.set_warning(std::string(a.risk));
  if (!b.expired_group.empty()) to.set_expired_group(clean(b.expired_group));
  return to;
}

// A backend gets a warning of its own, and the devices of a fleet count together.
void choose_warnings(std::vector<assessed>& all, uint64_t notable) {
  constexpr core::amount large{10 * receiver_backlog::length_min.messages,
                               10 * receiver_backlog::length_min.bytes};
  const auto lacks_room = [](const assessed& a) {
    return !a.risk.empty() && a.risk != "expiring" &&
           a.of->length.exceeds(receiver_backlog::length_min);
  };
  const bool are_few =
      std::cmp_less(std::ranges::count_if(all, lacks_room), receiver_backlog::listed_max);
  for (assessed& a : all)
    a.warns = !a.risk.empty() && (a.of->of != receiver_backlog::kind::session || a.of->is_member ||
                                  a.of->length.messages > notable ||
                                  (lacks_room(a) && (are_few || a.of->length.exceeds(large))));
}

// Adds those to `others` that are at risk, and that the result has no warning for.
std::vector<Backlog> describe_worst(std::vector<assessed> all, operate::queues_at_risk& others) {
  std::ranges::stable_sort(all, std::greater(),
                           [](const assessed& a) { return std::pair(a.warns, a.of->weight()); });
  std::vector<Backlog> worst;
  for (const assessed& a : all) {
    const bool is_listed = worst.size() < receiver_backlog::listed_max;
    if (is_listed) worst.push_back(describe_backlog(a));
    if (!a.risk.empty() && !(is_listed && a.warns)) others.add({1, a.of->length.messages});
  }
  return worst;
}

}  // namespace

// The room also shrinks when other queues grow, so it tells more than the length does. But a queue
// that gets no messages loses none, whatever takes its room.
void backlog_board::update(const std::vector<receiver_backlog>& all, uint64_t now_ms,
                           operate::queues_at_risk others) {
  constexpr uint64_t window_min_ms = 6000, window_max_ms = 60'000, soon_s = 3600;
  const std::lock_guard lock(mutex_);
  auto before = std::exchange(trends_, {});
  std::vector<assessed> found;
  for (const receiver_backlog& b : all) {
    const auto [at, is_new] =
        trends_.try_emplace({b.of, b.name}, std::move(before[{b.of, b.name}]));
    if (!is_new) continue;
    auto& [past, is_filling] = at->second;
    past.push_back({now_ms, b.room.value_or(core::room_left{}), b.length});
    while (past.front().at_ms + window_max_ms < now_ms) past.pop_front();
    const bool grows = b.length.exceeds(past.front().length);
    // Both at the current average size, whose rise is no loss of room.
    const uint64_t room = past.back().room.messages(b.length);
    const uint64_t then = past.front().room.messages(b.length), since_ms = past.front().at_ms;
    std::optional<uint64_t> full_in_s;
    if (grows && now_ms >= since_ms + window_min_ms && room < then && room > 0)
      full_in_s = room * (now_ms - since_ms) / (then - room) / 1000;
    is_filling = b.is_half_full() && (is_filling || grows);
    found.push_back({&b, risk_of(b, is_filling || (full_in_s && *full_in_s < soon_s)), full_in_s});
  }
  choose_warnings(found, notable_messages(all));
  of_receivers_ = others;
  receivers_ = describe_worst(std::move(found), of_receivers_);
}

void backlog_board::update_queues(const std::vector<receiver_backlog>& all) {
  std::vector<assessed> found;
  for (const receiver_backlog& b : all)
    if (b.is_at_risk())
      found.push_back({.of = &b, .risk = risk_of(b, b.is_half_full()), .warns = true});
  const std::lock_guard lock(mutex_);
  of_queues_ = {};
  queues_ = describe_worst(std::move(found), of_queues_);
}

Backlogs backlog_board::show() const {
  const std::lock_guard lock(mutex_);
  Backlogs all;
  for (const Backlog& b : queues_) *all.add_backlogs() = b;
  for (const Backlog& b : receivers_) *all.add_backlogs() = b;
  all.set_queues_at_risk(static_cast<double>(of_receivers_.queues + of_queues_.queues));
  all.set_messages_at_risk(static_cast<double>(of_receivers_.messages + of_queues_.messages));
  return all;
}

std::string backlog_metrics(const Backlogs& all) {
  using metrics::metric_type;
  metrics::text_writer w;
  const auto add = [&](const char* name, metric_type type, const char* help,
                       double (Backlog::*value)() const, bool (Backlog::*has)() const = nullptr) {
    w.family(name, type, help);
    for (const Backlog& b : all.backlogs())
      if (!has || (b.*has)())
        w.sample({{"kind", b.kind()}, {"receiver", b.name()}}, static_cast<int64_t>((b.*value)()));
  };
  add("dunlin_backlog_messages", metric_type::gauge,
      "Messages in each of the ten longest backlogs. With PostgreSQL, every node reports the "
      "cluster's values.",
      &Backlog::messages);
  add("dunlin_backlog_bytes", metric_type::gauge, "The size of a backlog's messages.",
      &Backlog::bytes);
  add("dunlin_backlog_oldest_seconds", metric_type::gauge, "Age of a backlog's oldest message.",
      &Backlog::oldest_s, &Backlog::has_oldest_s);
  add("dunlin_backlog_room_messages", metric_type::gauge,
      "How many more messages of its average size a backlog can take.", &Backlog::room_messages,
      &Backlog::has_room_messages);
  add("dunlin_backlog_full_in_seconds", metric_type::gauge,
      "Time until a backlog is full, at the rate of the last minute. Absent unless it loses room.",
      &Backlog::full_in_s, &Backlog::has_full_in_s);
  add("dunlin_backlog_expires_in_seconds", metric_type::gauge,
      "Time until a backlog loses messages to their expiry, the end of a session, or retention.",
      &Backlog::expires_in_s, &Backlog::has_expires_in_s);
  add("dunlin_backlog_dropped_total", metric_type::counter,
      "Messages that the receiver of a backlog has lost.", &Backlog::dropped);
  w.family("dunlin_backlog_warning", metric_type::gauge,
           "1 for a backlog that is filling, full or expiring.");
  for (const Backlog& b : all.backlogs())
    if (!b.warning().empty())
      w.sample({{"kind", b.kind()}, {"receiver", b.name()}, {"warning", b.warning()}}, int64_t{1});
  w.family("dunlin_queues_at_risk", metric_type::gauge,
           "Queues that are filling, full or expiring, and have no dunlin_backlog_warning.");
  w.sample({}, static_cast<int64_t>(all.queues_at_risk()));
  return w.take();
}

}  // namespace dunlin::api
