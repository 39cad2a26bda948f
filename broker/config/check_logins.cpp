#include "broker/config/check_logins.hpp"

#include <absl/strings/ascii.h>
#include <absl/strings/str_replace.h>

#include <algorithm>
#include <fstream>

#include "broker/access/web_tokens.hpp"
#include "broker/config/check.hpp"
#include "broker/config/listener_options.hpp"
#include "broker/config/value.hpp"

namespace dunlin::configuration {
namespace {

// `exposed` is the warning about plain HTTP to another machine.
void check_login_url(const checker& k, const std::string& key, const std::string& url,
                     const std::string& exposed) {
  const auto host = http_client::host_of(url);
  const auto at = host ? parse_address(*host) : std::nullopt;
  if (!host)
    k.fault(key, "is not the address of a service", "write https://HOST:PORT/PATH");
  else if (url.find('@') < url.find_first_of("/?#", url.find("//") + 2))  // URLs are shown
    k.fault(key, "must not contain a user name or password", "send credentials in a header");
  else if (!url.starts_with("https://") && !(at && only_this_machine(at->host)))
    k.warn(key, exposed);
}

void check_login_file(const checker& k, const std::string& key, const std::string& file) {
  if (!file.empty() && !std::ifstream(file))
    k.fault(key, file + " cannot be read", "name a PEM file that this process may read");
}

void check_jwt(const checker& k, const proto::Jwt& j) {
  const bool is_bound = !j.issuer().empty() && !j.audience().empty();
  if (j.has_keys_url()) {
    check_login_url(k, "access.jwt.keys_url", j.keys_url(),
                    "anybody on the network path can replace the keys: use https");
    check_login_file(k, "access.jwt.ca", j.ca());
    if (j.has_keys_file())
      k.fault("access.jwt.keys_url", "cannot be combined with keys_file", "remove one of them");
    if (!is_bound)
      k.fault("access.jwt.keys_url", "requires issuer and audience",
              "providers sign the tokens of other applications with the same keys");
    return;
  }
  const auto keys = access::load_web_tokens(j.keys_file(), {});
  // The path of a missing file is omitted: it may be an HMAC key, written there by mistake.
  if (absl::IsNotFound(keys.status()))
    return k.fault("access.jwt.keys_file", "the file cannot be read",
                   "name a file that contains your identity provider's JSON Web Key Set");
  if (!keys.ok())
    return k.fault("access.jwt.keys_file", std::string(keys.status().message()),
                   "use your identity provider's JSON Web Key Set: {\"keys\": [...]}");
  for (const auto& why : (*keys)->ignored_keys()) k.warn("access.jwt.keys_file", why);
  if (!j.has_issuer() || !j.has_audience())
    k.fault("access.jwt.keys_file", "requires issuer and audience",
            "set both, or write issuer: \"\" and audience: \"\" if these keys sign tokens for no "
            "other application");
}

void check_superuser_role(const checker& k, const proto::LoginService& s) {
  const std::string key = "access.http.superuser_role";
  if (s.format() != proto::LoginService::EMQX)
    k.fault(key, "applies only to the format emqx", "set access.http.format: emqx, or remove it");
  else if (std::ranges::count(k.config.access().roles(), s.superuser_role(), &proto::Role::name) ==
           0)
    k.fault(key, "there is no role \"" + s.superuser_role() + '"', "add it to access.roles");
}

void check_login_field(const checker& k, const std::string& key, const proto::LoginField& f) {
  if (f.name().empty()) k.fault(key + ".name", "is missing", "name the field");
  const std::string rest = absl::StrReplaceAll(f.value(), {{"${clientid}", ""},
                                                           {"${username}", ""},
                                                           {"${password}", ""},
                                                           {"${peerhost}", ""},
                                                           {"${listener}", ""}});
  if (rest.find("${") != std::string::npos)
    k.fault(key + ".value", "has an unknown placeholder",
            "use ${clientid}, ${username}, ${password}, ${peerhost} or ${listener}");
}

void check_login_service(const checker& k, const proto::LoginService& s) {
  check_login_url(k, "access.http.url", s.url(),
                  "passwords cross the network as plain text: use https");
  if (s.url().find("${") != std::string::npos)
    k.fault("access.http.url", "cannot have placeholders", "use fields, with encoding: query");
  check_login_file(k, "access.http.certificate", s.certificate());
  check_login_file(k, "access.http.key", s.key());
  if (s.certificate().empty() != s.key().empty())
    k.fault("access.http.certificate", "certificate and key must be set together", "set both");
  if (s.has_superuser_role()) check_superuser_role(k, s);
  for (int i = 0; i < s.fields_size(); ++i)
    check_login_field(k, "access.http.fields." + std::to_string(i), s.fields(i));
  if (const auto headers = login_headers(s); !headers.ok())
    k.fault(s.has_headers_file() ? "access.http.headers_file" : "access.http.headers",
            std::string(headers.status().message()), "write \"Authorization: Bearer SECRET\"");
}

void check_external_prefix(const checker& k) {
  const proto::Access& a = k.config.access();
  const std::string key = "access.external_prefix";
  const auto fits_topic_and_id = [](unsigned char c) {
    return absl::ascii_isalnum(c) || std::string_view("_-.:").contains(static_cast<char>(c));
  };
  const auto names_users = [](const proto::Listener& l) {
    return l.tls().user_name_from() != proto::UserName::NONE;
  };
  if (a.external_prefix().size() > 64 ||
      !std::ranges::all_of(a.external_prefix(), fits_topic_and_id))
    k.fault(key, '"' + a.external_prefix() + "\" cannot begin a user name",
            "up to 64 of A-Z a-z 0-9 _ - . :, for example \"app:\"");
  if (!a.has_external_prefix() && (a.has_jwt() || a.has_http()) &&
      std::ranges::any_of(k.config.listeners(), names_users))
    k.fault(key,
            std::string("is missing, so a user of ") +
                (a.has_jwt() ? "access.jwt" : "access.http") +
                " could take the name of a certificate, and get that device's messages",
            "set a prefix such as \"app:\", which changes %u and the client IDs of those users. If "
            "an equal name means the same user, write access: {external_prefix: \"\"}");
}

void check_registry_use(const checker& k) {
  const auto& c = k.config;
  for (const auto& [key, tls] : {std::pair("http", &c.http().tls()),
                                 {"product", &c.product().tls()},
                                 {"cluster", &c.cluster().tls()}})
    if (tls->registry())
      k.fault(std::string(key) + ".tls.registry", "is only for MQTT listeners", "use ca");
  const bool any = std::ranges::any_of(c.listeners(), [](auto& l) { return l.tls().registry(); });
  for (int i = 0; any && i < c.listeners_size(); ++i) {
    const proto::Tls& t = c.listeners(i).tls();
    const std::string key = "listeners." + std::to_string(i) + ".tls";
    const bool asks = t.client_certificate() != proto::ClientCertificate::NONE;
    if (!t.registry()) {
      if (asks) k.warn(key, "lock-outs of the certificate registry do not apply to this listener");
    } else if (has_amqp(c.listeners(i).transport())) {
      k.fault(key + ".registry", "is only for MQTT listeners", "use ca");
    } else if (t.has_ca() || t.has_crl()) {
      k.fault(key + ".registry", "cannot be combined with ca or crl",
              "register the CA with `dunlin ca register`, and remove ca and crl");
    } else if (!asks) {
      k.fault(key + ".registry", "needs client certificates", "set client_certificate: required");
    }
  }
}

}  // namespace

absl::StatusOr<std::vector<http_client::header>> login_headers(const proto::LoginService& s) {
  std::vector<std::string> lines(s.headers().begin(), s.headers().end());
  if (s.has_headers_file()) {
    std::ifstream in(s.headers_file());
    for (std::string line; std::getline(in, line);)
      if (!absl::StripAsciiWhitespace(line).empty()) lines.push_back(line);
    if (!in.eof()) return absl::InvalidArgumentError("the file cannot be read");
  }
  std::vector<http_client::header> all;
  for (const std::string& line : lines) {
    const size_t colon = line.find(':');
    auto& h = all.emplace_back(line.substr(0, colon), line.substr(colon + 1));
    absl::StripAsciiWhitespace(&h.second);
    if (colon == std::string::npos || !http_client::valid_header(h))
      return absl::InvalidArgumentError("header " + std::to_string(all.size()) + " is not valid");
  }
  return all;
}

void check_logins(const checker& k) {
  const auto& a = k.config.access();
  if (a.has_jwt()) check_jwt(k, a.jwt());
  if (a.has_http()) check_login_service(k, a.http());
  if (a.has_external_grants() && a.external_grants() && a.roles().empty())
    k.fault("access.external_grants", "requires access.roles",
            "add roles: without them, everybody may do everything");
  check_external_prefix(k);
  check_registry_use(k);
}

}  // namespace dunlin::configuration
