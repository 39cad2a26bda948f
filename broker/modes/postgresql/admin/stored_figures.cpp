#include "broker/modes/postgresql/admin/stored_figures.hpp"

#include <algorithm>
#include <map>
#include <type_traits>
#include <utility>

namespace dunlin {
namespace {

using operate::rank;
using operate::slow_subscriber;
using stored_clients = database_queries::stored_clients;

constexpr std::chrono::milliseconds figures_timeout{2000};
constexpr size_t ranking_candidates_max = 1000;  // the longest queues, which are ranked by size

template <class Figures>
void complete_queue(Figures& f, const operate::stored_client& row) {
  f.queued_messages = f.queued_messages - f.backlog.messages + row.queued_messages;
  f.queued_bytes += row.queued_bytes;
}

// The row lacks the drops of the last second.
void complete_figures(operate::session_facts& f, const operate::stored_client& row) {
  complete_queue(f, row);
  if (row.drops.count >= f.drops.count) f.drops = row.drops;
}

void complete_figures(slow_subscriber& s, const operate::stored_client& row) {
  complete_queue(s, row);
  s.dropped = std::max(s.dropped, row.drops.count);
}

slow_subscriber to_slow_subscriber(const operate::session_facts& f) {
  return {.client_id = f.client_id,
          .address = f.address,
          .unsent_bytes = f.unsent_bytes,
          .queued_messages = f.queued_messages,
          .queued_bytes = f.queued_bytes,
          .in_flight = f.in_flight,
          .dropped = f.drops.count,
          .slow = f.slow,
          .backlog = f.backlog,
          .has_owner = f.connected};
}

bool lists_client(const std::vector<slow_subscriber>& all, const std::string& client_id) {
  return std::ranges::find(all, client_id, &slow_subscriber::client_id) != all.end();
}

}  // namespace

template <class Figures>
api::task<std::vector<Figures>> stored_figures::complete(std::vector<Figures> all) {
  std::vector<std::pair<std::string, operate::backlog_facts>> stored;
  for (const Figures& f : all)
    if (f.backlog.queue != 0) stored.emplace_back(f.client_id, f.backlog);
  if (stored.empty()) co_return all;
  const stored_clients rows =
      co_await or_empty(with_timeout(provider_, figures_timeout, queries_.summarize(stored)));
  std::map<std::string_view, const operate::stored_client*> by_id;
  for (const operate::stored_client& row : rows) by_id[row.client_id] = &row;
  for (Figures& f : all)
    if (const auto row = by_id.find(f.client_id); row != by_id.end())
      complete_figures(f, *row->second);
    else if constexpr (std::is_base_of_v<operate::session_facts, Figures>)
      f.is_incomplete = f.backlog.queue != 0;
  co_return all;
}

api::task<operate::session_facts> stored_figures::find(std::string id) {
  std::vector<operate::session_facts> one;
  one.push_back(co_await local_clients::find(std::move(id)));
  one = co_await complete(std::move(one));
  co_return std::move(one.front());
}

api::task<operate::client_page> stored_figures::list(operate::client_query what) {
  operate::client_page page = co_await local_clients::list(std::move(what));
  page.items = co_await complete(std::move(page.items));
  co_return page;
}

api::task<api::PendingMessages> stored_figures::queue_front(std::string id, size_t most) {
  queue_start in_memory =
      co_await with_timeout(provider_, api::control_timeout, read_queue_front(node_, id, most));
  auto all = co_await api::callback<absl::StatusOr<queue_start>>(
      [&](auto& done) { queries_.read_queue(id, most, std::move(in_memory), done); });
  if (all.ok()) co_return std::move(all->first);
  co_return api::error_response(503, std::string(all.status().message()), "try again");
}

api::task<std::vector<slow_subscriber>> stored_figures::slowest(rank by, size_t most) {
  std::vector<slow_subscriber> all = co_await local_clients::slowest(by, most);
  if (by == rank::bytes) {
    const auto longest = co_await local_clients::slowest(rank::messages, ranking_candidates_max);
    for (const slow_subscriber& s : longest)
      if (!lists_client(all, s.client_id)) all.push_back(s);
  }
  if (by == rank::dropped) all = co_await add_most_dropped(std::move(all), most);
  co_return operate::rank_by(co_await complete(std::move(all)), by, most);
}

api::task<std::vector<slow_subscriber>> stored_figures::add_most_dropped(
    std::vector<slow_subscriber> all, size_t most) {
  const stored_clients rows =
      co_await or_empty(with_timeout(provider_, figures_timeout, queries_.most_dropped(most)));
  std::vector<std::string> connected;
  for (const operate::stored_client& row : rows) {
    if (lists_client(all, row.client_id)) continue;
    if (row.node.empty())
      all.emplace_back(to_slow_subscriber(row)).is_group = row.is_group;
    else
      connected.push_back(row.client_id);
  }
  for (const std::string& id : connected) {
    const auto facts = co_await api::attempt(local_clients::find(id));
    if (!facts) break;  // the others would time out too
    if (facts->found) all.push_back(to_slow_subscriber(*facts));
  }
  co_return all;
}

}  // namespace dunlin
