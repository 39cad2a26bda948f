#include "broker/node/store_metrics.hpp"

#include "broker/operate/metrics/prometheus_text.hpp"

namespace dunlin {

using metrics::metric_type;

std::string render_store(const store::session_store& s) {
  metrics::text_writer w;
  const auto number = [&](const char* name, metric_type type, const char* help, uint64_t value) {
    w.family(name, type, help);
    w.sample({}, static_cast<int64_t>(value));
  };
  const store::session_store::numbers& n = s.count();
  number("dunlin_store_messages_total", metric_type::counter,
         "QoS 1 and 2 messages for stored sessions, counted for each session.", n.taken);
  number("dunlin_store_written_total", metric_type::counter,
         "QoS 1 and 2 messages for stored sessions that were written to disk before being "
         "acknowledged.",
         n.written);
  number("dunlin_store_waiting_messages", metric_type::gauge,
         "QoS 1 and 2 messages for stored sessions that are not acknowledged yet.", n.waiting);
  number("dunlin_store_paged_messages", metric_type::gauge, "Waiting messages in pages.", n.paged);
  number("dunlin_store_bytes", metric_type::gauge,
         "Messages on disk before compression, including those that are no longer needed.",
         n.disk_bytes);
  number("dunlin_store_refused_total", metric_type::counter,
         "Messages for stored sessions that were refused, because the disk was full or failed.",
         n.refused);
  number("dunlin_store_refuses", metric_type::gauge, "1 while the disk is full or failing.",
         n.refuses);
  number("dunlin_store_waiting_requests", metric_type::gauge, "Requests that wait for the disk.",
         n.requests);
  return w.take();
}

}  // namespace dunlin
