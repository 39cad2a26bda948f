#include "broker/config/connectors.hpp"

#include <algorithm>
#include <fstream>
#include <set>
#include <sstream>

#include "base/control_characters.hpp"
#include "base/crypto.hpp"
#include "broker/config/check.hpp"
#include "broker/config/http_keys.hpp"
#include "broker/config/value.hpp"
#include "broker/mqtt/topic.hpp"
#include "net/http_client/system_cas.hpp"

namespace dunlin::configuration {
namespace {

constexpr size_t signing_key_bytes_min = 24;
constexpr size_t bridge_client_id_bytes_max = 256;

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
  // The error omits the path: it may be a header with a secret, written there by mistake.
  return key_error("headers_file", "the file cannot be read");
}

template <class Tls>
void check_section(const checker& k, const std::string& path, const Tls& tls,
                   const absl::Status& settings) {
  check_client_tls(k, path + ".tls", tls.ca(), tls.certificate(), tls.key());
  if (settings.ok()) return;
  const std::string text(settings.message());
  const size_t colon = text.find(": ");
  k.fault(path + '.' + text.substr(0, colon), text.substr(colon + 2));
}

void check_kafka(const checker& k, const std::string& path, const proto::Connector& c) {
  check_section(k, path, c.kafka().tls(), kafka_settings_of(c).status());
  if (c.kafka().sasl().mechanism() == proto::KafkaSasl::PLAIN) return;
  if (const std::string warning = rules::kafka_scram_warning(); !warning.empty())
    k.warn(path + ".sasl.mechanism", warning);
}

bool is_server(const std::string& text) {
  const auto at = parse_address(text);
  return at && at->port != 0 && !has_control_character(text) &&
         text.find_first_of(" /@?#") == std::string::npos;
}

bool is_mqtt_text(const std::string& text, size_t bytes_max) {
  return text.size() <= bytes_max && mqtt::valid_utf8(text) && !has_control_character(text);
}

absl::Status add_sasl(const proto::KafkaSasl& sasl, std::vector<rules::property>& to) {
  std::string password;
  if (auto s = read_value("sasl.password", sasl.password(), sasl.password_file(), password);
      !s.ok())
    return s;
  if (sasl.username().empty()) return key_error("sasl.username", "is missing");
  if (password.empty()) return key_error("sasl.password", "is missing; set it or password_file");
  std::string mechanism = proto::KafkaSasl::Mechanism_Name(sasl.mechanism());
  std::ranges::replace(mechanism, '_', '-');
  to.insert(to.end(), {{"sasl.mechanism", mechanism},
                       {"sasl.username", sasl.username()},
                       {"sasl.password", password}});
  return absl::OkStatus();
}

absl::Status add_signing_key(const std::string& key, const std::string& value,
                             const std::string& file, rules::webhook_settings& to) {
  std::string secret, decoded;
  if (auto s = read_value(key, value, file, secret); !s.ok()) return s;
  constexpr std::string_view prefix = "whsec_";
  if (secret.starts_with(prefix))
    decoded = crypto::from_base64(secret.substr(prefix.size())).value_or("");
  if (decoded.size() < signing_key_bytes_min)
    return key_error(file.empty() ? key : key + "_file",
                     "must be whsec_ followed by at least 24 bytes in base64; generate one with: "
                     "echo whsec_$(openssl rand -base64 32)");
  to.signing_keys.push_back(std::move(decoded));
  return absl::OkStatus();
}

}  // namespace

const proto::Connector* find_connector(const proto::Config& c, const std::string& name) {
  for (const auto& one : c.connectors())
    if (!name.empty() && one.name() == name) return &one;
  return nullptr;
}

absl::StatusOr<rules::kafka_settings> kafka_settings_of(const proto::Connector& c) {
  const auto& k = c.kafka();
  std::istringstream servers(k.bootstrap_servers() + ',');
  for (std::string one; std::getline(servers >> std::ws, one, ',');)
    if (!is_server(one))
      return key_error("bootstrap_servers", "must be host:port, several with commas between them");
  rules::kafka_settings out{c.name()};
  auto& to = out.properties;
  to.emplace_back("bootstrap.servers", k.bootstrap_servers());
  to.emplace_back("security.protocol",
                  std::string(k.has_sasl() ? "sasl_" : "") + (k.has_tls() ? "ssl" : "plaintext"));
  const auto& tls = k.tls();
  if (!tls.ca().empty()) to.emplace_back("ssl.ca.location", tls.ca());
  // Otherwise librdkafka looks only where the distribution that built OpenSSL keeps its CAs.
  if (const auto& cas = http_client::system_cas();
      k.has_tls() && tls.ca().empty() && cas.directory.empty())
    to.emplace_back("ssl.ca.location", cas.file);
  if (!tls.certificate().empty())
    to.insert(to.end(),
              {{"ssl.certificate.location", tls.certificate()}, {"ssl.key.location", tls.key()}});
  if (k.has_sasl())
    if (auto s = add_sasl(k.sasl(), to); !s.ok()) return s;
  for (const std::string& entry : k.properties()) {
    const size_t equals = entry.find('=');
    if (equals == std::string::npos || entry.find('\0') != std::string::npos)
      return key_error("properties", "an entry is not \"name=value\"");
    const auto& [name, value] = to.emplace_back(entry.substr(0, equals), entry.substr(equals + 1));
    if (const std::string error = rules::kafka_property_error(name, value); !error.empty())
      return key_error("properties", error);
  }
  return out;
}

absl::StatusOr<proto::Rocketmq> rocketmq_settings_of(const proto::Rocketmq& r) {
  proto::Rocketmq out = r;
  auto s = read_value("secret_key", r.secret_key(), r.secret_key_file(), *out.mutable_secret_key());
  if (!s.ok()) return s;
  return out;
}

absl::StatusOr<bridge::settings> bridge_settings_of(const proto::Connector& c) {
  const auto& m = c.mqtt();
  if (!is_server(m.server())) return key_error("server", "must be host:port");
  if (m.client_id().empty() || !is_mqtt_text(m.client_id(), bridge_client_id_bytes_max))
    return key_error("client_id", "must be 1 to 256 bytes of text, unique on the remote broker");
  if (!is_mqtt_text(m.username(), UINT16_MAX)) return key_error("username", "is not valid text");
  bridge::settings out{.name = c.name(),
                       .server = m.server(),
                       .client_id = m.client_id(),
                       .username = m.username(),
                       .tls = m.has_tls(),
                       .ca_file = m.tls().ca(),
                       .certificate_file = m.tls().certificate(),
                       .key_file = m.tls().key(),
                       .session_expiry_s = m.session_expiry_s(),
                       .timeout = std::chrono::milliseconds(m.request_timeout_ms()),
                       .alpn = m.alpn(),
                       .packet_bytes_max = m.packet_bytes_max(),
                       .version = m.version(),
                       .qos_max = static_cast<uint8_t>(m.qos_max()),
                       .server_name = m.tls().server_name()};
  if (!is_mqtt_text(out.server_name, UINT8_MAX) || out.server_name.starts_with('.'))
    return key_error("tls.server_name", "must be a name of up to 255 bytes");
  if (m.has_alpn() && (m.alpn().empty() || !is_mqtt_text(m.alpn(), UINT8_MAX)))
    return key_error("alpn", "must be 1 to 255 bytes of text");
  if (m.has_alpn() && !m.has_tls())
    return key_error("alpn", "has no effect without tls; add `tls: {}`");
  if (auto s = read_value("password", m.password(), m.password_file(), out.password); !s.ok())
    return s;
  if (out.password.size() > UINT16_MAX) return key_error("password", "is over 65535 bytes");
  if (!out.password.empty() && out.username.empty())
    return key_error("username", "is missing, and a password needs one");
  return out;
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
  if (w.has_secret() || !w.secret_file().empty())
    if (auto s = add_signing_key("secret", w.secret(), w.secret_file(), out); !s.ok()) return s;
  if (!w.has_previous_secret() && w.previous_secret_file().empty()) return out;
  if (out.signing_keys.empty())
    return key_error("secret", "is missing, and previous_secret needs it");
  if (auto s =
          add_signing_key("previous_secret", w.previous_secret(), w.previous_secret_file(), out);
      !s.ok())
    return s;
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
    if (c.has_kafka() + c.has_webhook() + c.has_mqtt() + c.has_rocketmq() != 1)
      k.fault(path, "needs exactly one of the sections kafka, webhook, mqtt and rocketmq");
    else if (c.has_kafka())
      check_kafka(k, path + ".kafka", c);
    else if (c.has_webhook())
      check_section(k, path + ".webhook", c.webhook().tls(), webhook_settings_of(c).status());
    else if (c.has_mqtt())
      check_section(k, path + ".mqtt", c.mqtt().tls(), bridge_settings_of(c).status());
    else if (!has_servers(c.rocketmq()))
      k.fault(path + ".rocketmq.endpoint", "is missing",
              "host:port of RocketMQ's gRPC proxy; or set name_servers");
    else
      check_rocketmq(k, path + ".rocketmq", c.rocketmq());
  }
}

}  // namespace dunlin::configuration
