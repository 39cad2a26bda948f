// The longest backlogs: their periodic measurement, and their route.
#include <algorithm>

#include "broker/api/describe.hpp"
#include "broker/api/routes.hpp"

namespace dunlin::api {
namespace {

std::optional<uint64_t> expires_in_s(const rules::topic_status& t) {
  if (t.retention_s == 0) return std::nullopt;
  return t.retention_s - std::min(t.retention_s, t.unread_age_s);
}

std::vector<operate::receiver_backlog> unread_of(const std::vector<rules::topic_status>& topics) {
  std::vector<operate::receiver_backlog> all;
  for (const rules::topic_status& t : topics)
    if (t.unread > 0)
      all.push_back({.of = operate::receiver_backlog::kind::queue,
                     .name = t.name,
                     .length = {t.unread, t.bytes / t.messages * t.unread},
                     .oldest_age_s = t.unread_age_s,
                     .expires_in_s = expires_in_s(t),
                     .lifetime_s = t.retention_s,
                     .dropped = t.expired});
  return all;
}

task<> measure_receiver_backlogs(provider& p) {
  const uint64_t now_ms = p.monotonic_ms();
  auto measurement = p.database ? p.database->backlogs() : p.topics->backlogs();
  const auto all = co_await attempt(std::move(measurement));
  if (all) p.backlogs.update(*all, now_ms);
}

task<> measure_queue_backlogs(provider& p) {
  p.backlogs.update_queues(unread_of(co_await describe_queues(p)));
}

// Skips the turns during which a measurement runs: a disk that hangs must not collect requests.
task<> keep_measuring(provider& p, task<> (*measure)(provider&)) {
  constexpr uint64_t every_ms = backlog_board::every_ms;
  for (;;) {
    const uint64_t began_ms = p.monotonic_ms();
    co_await measure(p);
    const uint64_t took_ms = p.monotonic_ms() - began_ms;
    co_await sleep_for(p, std::chrono::milliseconds(every_ms - took_ms % every_ms));
  }
}

task<Backlogs> list_backlogs(provider& p, request) { co_return p.backlogs.show(); }

}  // namespace

task<> watch_backlogs(provider& p) {
  std::vector<task<>> loops;
  if (p.configuration()->values.store().sessions() != proto::Store::MEMORY)
    loops.push_back(keep_measuring(p, measure_receiver_backlogs));
  if (p.queue) loops.push_back(keep_measuring(p, measure_queue_backlogs));
  return when_all(std::move(loops));
}

void add_backlogs(router& r, provider& p) {
  r.add("GET", "/api/v1/backlogs", right::read, with(p, list_backlogs))
      .describe(
          "The ten longest backlogs of the node, or with PostgreSQL of the cluster, and the unread "
          "messages that the embedded queue will soon delete.");
}

}  // namespace dunlin::api
