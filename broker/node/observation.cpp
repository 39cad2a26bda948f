#include "broker/node/observation.hpp"

#include "broker/config/connectors.hpp"
#include "broker/modes/postgresql/admin/database_history.hpp"
#include "broker/mqtt/added_properties.hpp"
#include "broker/node/database_port.hpp"
#include "broker/operate/metrics/prometheus_text.hpp"
#include "rules/trace_context.hpp"

namespace dunlin {

absl::Status observation::start(node& n, const proto::Config& c, database_port* database) {
  if (c.history().enabled()) {
    const auto& server = c.store().postgresql();
    history_.emplace(
        database
            ? make_database_history(database->database(), {server.url(), server.password_file()})
            : operate::make_disk_history(c.node().data_dir() + "/history", c.store()),
        c.node().name(), c.history());
    n.context().events.set_sink(
        [this](std::string_view id, const operate::client_event& e) { history_->add(id, e); });
  }
  if (!c.opentelemetry().endpoint().empty()) {
    const auto to = configuration::collector_settings_of(c.opentelemetry());
    if (!to.ok())
      return absl::InvalidArgumentError("opentelemetry." + std::string(to.status().message()));
    spans_.emplace(operate::span_exporter::options{
        to->url, to->headers, to->client, c.opentelemetry().service_name(), c.node().name()});
    rules::copies_trace_context = true;
    mqtt::may_omit_trace_context = true;
  }
  if (!history_ && !spans_) return absl::OkStatus();
  n.context().observer = &observer_.emplace(history(), spans_ ? &*spans_ : nullptr);
  configure(c);
  n.put(*n.shared_settings());  // for settings::observes
  return absl::OkStatus();
}

void observation::configure(const proto::Config& c) {
  if (history_) history_->configure(c.history());
  if (!spans_) return;
  spans_->set_rate(c.opentelemetry().spans_per_s_max());
  observer_->set_sample_ratio(c.opentelemetry().sample_ratio());
}

void observation::stop() {
  if (history_) history_->stop();
  if (spans_) spans_->stop();
}

std::string observation::metrics() const {
  metrics::text_writer w;
  w.family("dunlin_history_dropped_total", metrics::metric_type::counter,
           "Events that history has not recorded: over history.events_per_s_max, or while its "
           "store was behind.");
  w.sample({}, static_cast<int64_t>(history_ ? history_->dropped() : 0));
  w.family("dunlin_spans_dropped_total", metrics::metric_type::counter,
           "Spans that were not exported: over opentelemetry.spans_per_s_max, or the collector has "
           "failed.");
  w.sample({}, static_cast<int64_t>(spans_ ? spans_->dropped() : 0));
  return w.take();
}

}  // namespace dunlin
