#include "broker/config/connectors.hpp"

#include <fstream>
#include <set>

#include "base/crypto.hpp"
#include "broker/config/check.hpp"
#include "broker/config/http_keys.hpp"

namespace dunlin::configuration {
namespace {

constexpr size_t signing_key_bytes_min = 24;

absl::Status key_error(const std::string& key, const std::string& what) {
  return absl::InvalidArgumentError(key + ": " + what);
}

absl::Status read_value(const std::string& key, const std::string& value, const std::string& file,
                        std::string& to) {
  to = value;
  if (file.empty()) return absl::OkStatus();
  if (!value.empty()) return key_error(key + "_file", "cannot be combined with " + key);
  const auto text = read_secret(file);
  if (!text.ok()) return key_error(key + "_file", std::string(text.status().message()));
  to = *text;
  return to.empty() ? key_error(key + "_file", file + " is empty") : absl::OkStatus();
}

absl::Status add_header(const std::string& key, const std::string& line,
                        std::vector<http_client::header>& to) {
  const size_t colon = line.find(':');
  if (colon == std::string::npos) return key_error(key, "a header is not \"Name: value\"");
  const size_t value = std::min(line.find_first_not_of(" \t", colon + 1), line.size());
  to.emplace_back(line.substr(0, colon), line.substr(value));
  if (!http_client::valid_header(to.back()))
    return key_error(key, "a header has an invalid name or a control character");
  const std::string name = lower(to.back().first);
  if (name == "content-type" || name == "content-length" || name == "transfer-encoding" ||
      name.starts_with("webhook-"))
    return key_error(key, "the header " + name + " is set by the node; remove it");
  return absl::OkStatus();
}

absl::Status read_headers(const proto::WebhookConnector& w, std::vector<http_client::header>& to) {
  for (const auto& line : w.headers())
    if (auto s = add_header("headers", line, to); !s.ok()) return s;
  if (w.headers_file().empty()) return absl::OkStatus();
  std::ifstream in(w.headers_file());
  for (std::string line; std::getline(in, line);) {
    if (line.ends_with('\r')) line.pop_back();
    if (line.empty()) continue;
    if (auto s = add_header("headers_file", line, to); !s.ok()) return s;
  }
  if (in.eof()) return absl::OkStatus();
  return key_error("headers_file", w.headers_file() + " cannot be read");
}

void check_webhook(const checker& k, const std::string& path, const proto::Connector& c) {
  const auto& tls = c.webhook().tls();
  check_client_tls(k, path + ".tls", tls.ca(), tls.certificate(), tls.key());
  const auto settings = webhook_settings_of(c);
  if (settings.ok()) return;
  const std::string text(settings.status().message());
  const size_t colon = text.find(": ");
  k.fault(path + '.' + text.substr(0, colon), text.substr(colon + 2));
}

}  // namespace

const proto::Connector* find_connector(const proto::Config& c, const std::string& name) {
  for (const auto& one : c.connectors())
    if (!name.empty() && one.name() == name) return &one;
  return nullptr;
}

absl::StatusOr<rules::webhook_settings> webhook_settings_of(const proto::Connector& c) {
  const auto& w = c.webhook();
  rules::webhook_settings out;
  out.name = c.name();
  out.batch_messages_max = w.batch_messages_max();
  out.timeout = std::chrono::milliseconds(w.request_timeout_ms());
  out.client.ca_file = w.tls().ca();
  out.client.certificate_file = w.tls().certificate();
  out.client.key_file = w.tls().key();
  out.client.connections_max = 1024;  // the rules' in_flight_max is the effective limit
  if (auto s = read_value("url", w.url(), w.url_file(), out.url); !s.ok()) return s;
  if (!http_client::host_of(out.url))
    return key_error(w.url_file().empty() ? "url" : "url_file", "must be an http or https URL");
  if (w.has_tls() && !lower(out.url).starts_with("https:"))
    return key_error("tls", "has no effect with an http URL; use https");
  if (auto s = read_headers(w, out.headers); !s.ok()) return s;
  std::string secret;
  if (auto s = read_value("secret", w.secret(), w.secret_file(), secret); !s.ok()) return s;
  if (secret.empty() && !w.has_secret()) return out;
  constexpr std::string_view prefix = "whsec_";
  if (secret.starts_with(prefix))
    out.signing_key = crypto::from_base64(secret.substr(prefix.size())).value_or("");
  if (out.signing_key.size() < signing_key_bytes_min)
    return key_error(w.secret_file().empty() ? "secret" : "secret_file",
                     "must be whsec_ followed by at least 24 bytes in base64; generate one with: "
                     "echo whsec_$(openssl rand -base64 32)");
  return out;
}

void check_connectors(const checker& k) {
  std::set<std::string> names;
  for (int i = 0; i < k.config.connectors_size(); ++i) {
    const auto& c = k.config.connectors(i);
    const std::string path = "connectors." + std::to_string(i);
    if (!good_name(c.name()))
      k.fault(path + ".name", "a connector needs a name",
              "up to 64 of A-Z a-z 0-9 _ -, with a letter or digit");
    else if (!names.insert(c.name()).second)
      k.fault(path + ".name", "another connector has this name", "give each its own name");
    if (c.has_webhook() == c.has_rocketmq())
      k.fault(path, "needs exactly one of the sections webhook and rocketmq");
    else if (c.has_webhook())
      check_webhook(k, path + ".webhook", c);
    else if (c.rocketmq().endpoint().empty())
      k.fault(path + ".rocketmq.endpoint", "is missing", "host:port of RocketMQ's gRPC proxy");
    else
      check_rocketmq(k, path + ".rocketmq", c.rocketmq());
  }
}

}  // namespace dunlin::configuration
