#include "broker/api/backlog_board.hpp"

#include <algorithm>
#include <optional>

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

// A connected receiver that slows its publishers stays near half of its cap.
std::string warning_of(const receiver_backlog& b, std::optional<uint64_t> full_in_s,
                       uint64_t notable) {
  constexpr uint64_t soon_s = 3600;
  if (b.room && !b.drops_oldest) {
    const uint64_t room = b.room->messages(b.length);
    if (room == 0) return "full";
    const uint64_t room_min = b.is_connected ? b.length.messages / 3 : b.length.messages;
    if (room <= room_min || (full_in_s && *full_in_s < soon_s)) return "filling";
  }
  const bool matters = b.of == receiver_backlog::kind::queue || b.length.messages > notable;
  return matters && b.expires_in_s && *b.expires_in_s <= b.lifetime_s / 2 ? "expiring" : "";
}

Backlog describe_backlog(const receiver_backlog& b, std::optional<uint64_t> full_in_s,
                         uint64_t notable) {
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
  if (full_in_s) to.set_full_in_s(static_cast<double>(*full_in_s));
  if (b.expires_in_s) to.set_expires_in_s(static_cast<double>(*b.expires_in_s));
  to.set_dropped(static_cast<double>(b.dropped));
  to.set_warning(warning_of(b, full_in_s, notable));
  return to;
}

void keep_worst(std::vector<Backlog>& all) {
  std::ranges::stable_sort(all, std::greater(), [](const Backlog& b) {
    return std::pair(!b.warning().empty(), b.bytes());
  });
  all.resize(std::min(all.size(), receiver_backlog::listed_max));
}

}  // namespace

// The room also shrinks when other queues grow, so it tells more than the length does.
void backlog_board::update(const std::vector<receiver_backlog>& all, uint64_t now_ms) {
  constexpr uint64_t window_min_ms = 6000, window_max_ms = 60'000;
  const uint64_t notable = notable_messages(all);
  const std::lock_guard lock(mutex_);
  auto before = std::exchange(rooms_, {});
  receivers_.clear();
  for (const receiver_backlog& b : all) {
    const auto [at, is_new] = rooms_.try_emplace({b.of, b.name}, std::move(before[{b.of, b.name}]));
    if (!is_new) continue;
    std::deque<past_room>& past = at->second;
    past.push_back({now_ms, b.room.value_or(core::room_left{})});
    while (past.front().at_ms + window_max_ms < now_ms) past.pop_front();
    // Both at the current average size, whose rise is no loss of room.
    const uint64_t room = past.back().room.messages(b.length);
    const uint64_t then = past.front().room.messages(b.length), since_ms = past.front().at_ms;
    std::optional<uint64_t> full_in_s;
    if (now_ms >= since_ms + window_min_ms && room < then && room > 0)
      full_in_s = room * (now_ms - since_ms) / (then - room) / 1000;
    receivers_.push_back(describe_backlog(b, full_in_s, notable));
  }
  keep_worst(receivers_);
}

void backlog_board::update_queues(const std::vector<receiver_backlog>& all) {
  const std::lock_guard lock(mutex_);
  queues_.clear();
  for (const receiver_backlog& b : all)
    if (Backlog one = describe_backlog(b, std::nullopt, 0); !one.warning().empty())
      queues_.push_back(std::move(one));
  keep_worst(queues_);
}

Backlogs backlog_board::show() const {
  const std::lock_guard lock(mutex_);
  Backlogs all;
  for (const Backlog& b : queues_) *all.add_backlogs() = b;
  for (const Backlog& b : receivers_) *all.add_backlogs() = b;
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
      "Time until an offline session ends, or the embedded queue deletes an unread message.",
      &Backlog::expires_in_s, &Backlog::has_expires_in_s);
  add("dunlin_backlog_dropped_total", metric_type::counter,
      "Messages that the receiver of a backlog has lost.", &Backlog::dropped);
  w.family("dunlin_backlog_warning", metric_type::gauge,
           "1 for a backlog that is filling, full or expiring.");
  for (const Backlog& b : all.backlogs())
    if (!b.warning().empty())
      w.sample({{"kind", b.kind()}, {"receiver", b.name()}, {"warning", b.warning()}}, int64_t{1});
  return w.take();
}

}  // namespace dunlin::api
