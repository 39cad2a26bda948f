// The sections `history` and `opentelemetry`.
#include "broker/config/check.hpp"
#include "broker/config/connectors.hpp"
#include "broker/mqtt/topic.hpp"

namespace dunlin::configuration {

absl::StatusOr<rules::webhook_settings> collector_settings_of(const proto::Opentelemetry& o) {
  std::string url = o.endpoint();
  if (!http_client::host_of(url) || url.find_first_of("?#@") != std::string::npos)
    return absl::InvalidArgumentError(
        "endpoint: must be an http or https URL without a query or credentials, such as "
        "\"http://collector:4318\"");
  if (url.ends_with('/')) url.pop_back();
  proto::Connector c;
  c.mutable_webhook()->set_url(url.ends_with("/v1/traces") ? url : url + "/v1/traces");
  c.mutable_webhook()->set_headers_file(o.headers_file());
  if (o.tls().ByteSizeLong() > 0) *c.mutable_webhook()->mutable_tls() = o.tls();
  return webhook_settings_of(c);
}

void check_history(const checker& k) {
  const proto::History& h = k.config.history();
  for (int i = 0; i < h.topics_size(); ++i)
    if (!mqtt::valid_topic_filter(h.topics(i)) || mqtt::parse_shared(h.topics(i)))
      k.fault("history.topics." + std::to_string(i), '"' + h.topics(i) + "\" is not a topic filter",
              "write one such as \"home/+/commands/#\", without $share");
  if (h.topics_size() > 0 && !h.has_enabled())
    k.warn("history.topics", "has no effect without history.enabled: true");
  const proto::Opentelemetry& o = k.config.opentelemetry();
  if (o.endpoint().empty()) {
    if (o.sample_ratio() > 0)
      k.warn("opentelemetry.sample_ratio", "has no effect without opentelemetry.endpoint");
    return;
  }
  check_client_tls(k, "opentelemetry.tls", o.tls().ca(), o.tls().certificate(), o.tls().key());
  if (const auto settings = collector_settings_of(o); !settings.ok()) {
    const std::string text(settings.status().message());
    const size_t colon = text.find(": ");
    k.fault("opentelemetry." + text.substr(0, colon), text.substr(colon + 2));
  }
}

}  // namespace dunlin::configuration
