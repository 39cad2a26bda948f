// The longest backlogs: their periodic measurement, and their route.
#include <atomic>
#include <utility>

#include "broker/api/http/proto_json.hpp"
#include "broker/api/routes.hpp"

namespace dunlin::api {
namespace {

std::vector<operate::receiver_backlog> unread_of(const std::vector<rules::topic_status>& topics) {
  std::vector<operate::receiver_backlog> all;
  for (const rules::topic_status& t : topics)
    if (t.unread > 0)
      all.push_back({.of = operate::receiver_backlog::kind::queue,
                     .name = t.name,
                     .length = {t.unread, t.bytes / t.messages * t.unread},
                     .oldest_age_s = t.unread_age_s,
                     .expires_in_s = t.retention_s - std::min(t.retention_s, t.unread_age_s),
                     .lifetime_s = t.retention_s,
                     .dropped = t.expired});
  return all;
}

// A disk that hangs must not collect requests.
struct open_measurements {
  std::atomic<bool> receivers{false}, queues{false};
};

void measure_backlogs(const std::shared_ptr<const node_provider>& p,
                      const std::shared_ptr<open_measurements>& open) {
  if (p->find_backlogs && !open->receivers.exchange(true))
    p->find_backlogs([board = p->backlogs, open, now_ms = p->monotonic_ms()](const auto& all) {
      if (all.ok()) board->update(*all, now_ms);
      open->receivers = false;
    });
  if (p->queue && !open->queues.exchange(true))
    p->queue->describe([board = p->backlogs, open](const std::vector<rules::topic_status>& all) {
      board->update_queues(unread_of(all));
      open->queues = false;
    });
  p->after(std::chrono::milliseconds(backlog_board::every_ms),
           [p, open] { measure_backlogs(p, open); });
}

void list_backlogs(const node_provider& p, const request&, const respond& done) {
  done(json_response(p.backlogs->show()));
}

}  // namespace

void watch_backlogs(const std::shared_ptr<const node_provider>& p) {
  measure_backlogs(p, std::make_shared<open_measurements>());
}

void add_backlogs(router& r, const std::shared_ptr<const node_provider>& p) {
  r.add("GET", "/api/v1/backlogs", right::read, with(p, list_backlogs))
      .describe<Backlogs>(
          "The ten longest backlogs of the node, or with PostgreSQL of the cluster, and the unread "
          "messages that the embedded queue will soon delete.");
}

}  // namespace dunlin::api
