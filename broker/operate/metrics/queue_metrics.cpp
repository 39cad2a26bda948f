#include "broker/operate/metrics/queue_metrics.hpp"

#include "broker/operate/metrics/prometheus_text.hpp"

namespace dunlin::metrics {

std::string render(const std::vector<rules::topic_status>& queues) {
  text_writer w;
  const auto of_queues = [&](const char* name, metric_type type, const char* help,
                             uint64_t rules::topic_status::*value) {
    w.family(name, type, help);
    for (const auto& q : queues) w.sample({{"queue", q.name}}, static_cast<int64_t>(q.*value));
  };
  const auto of_groups = [&](const char* name, metric_type type, const char* help,
                             uint64_t rules::group_status::*value) {
    w.family(name, type, help);
    for (const auto& q : queues)
      for (const auto& g : q.groups)
        w.sample({{"queue", q.name}, {"group", g.name}}, static_cast<int64_t>(g.*value));
  };
  of_queues("dunlin_queue_messages", metric_type::gauge,
            "Messages stored in a topic of the embedded queue.", &rules::topic_status::messages);
  of_queues("dunlin_queue_bytes", metric_type::gauge,
            "Bytes on disk of a topic of the embedded queue.", &rules::topic_status::bytes);
  of_queues("dunlin_queue_expired_total", metric_type::counter,
            "Messages that expired before every consumer group had acknowledged them.",
            &rules::topic_status::expired);
  of_groups("dunlin_queue_lag", metric_type::gauge,
            "Messages that a consumer group has not acknowledged.", &rules::group_status::lag);
  of_groups("dunlin_queue_damaged_total", metric_type::counter,
            "Messages that a consumer group skipped because of disk corruption.",
            &rules::group_status::damaged);
  return w.take();
}

}  // namespace dunlin::metrics
