#include <algorithm>
#include <set>

#include "broker/config/check.hpp"
#include "broker/config/check_https.hpp"
#include "broker/config/http_keys.hpp"
#include "broker/config/listener_options.hpp"
#include "broker/config/openness.hpp"
#include "broker/config/value.hpp"
#include "broker/mqtt/topic.hpp"

namespace dunlin::configuration {
namespace {

constexpr size_t secret_bytes_min = 16, secret_bytes_max = 1024;

// Whether a request can carry it after "Authorization: Bearer ".
bool is_token(std::string_view s) {
  return std::all_of(s.begin(), s.end(), [](char c) { return c > ' ' && c < 0x7F; });
}

void check_secret(const checker& k, const std::string& path, const proto::HttpKey& key,
                  std::set<std::string>& taken) {
  const std::string at = path + (key.has_secret_file() ? ".secret_file" : ".secret");
  if (key.secret().empty() == key.secret_file().empty())
    return k.fault(path, "a key needs a secret or a secret_file", "give one of the two");
  const auto secret = secret_of(key);
  if (!secret.ok())
    return k.fault(at, std::string(secret.status().message()),
                   "name a file that holds the secret and nothing else");
  constexpr const char* make_one = "make one with: openssl rand -hex 32";
  if (secret->size() < secret_bytes_min || secret->size() > secret_bytes_max)
    k.fault(at, "a secret must have 16 to 1024 characters", make_one);
  else if (!is_token(*secret))
    k.fault(at, "a secret must be ASCII without spaces", make_one);
  else if (secret->starts_with("REPLACE-"))
    k.fault(at, "this is the example's secret, which is public", make_one);
  else if (!taken.insert(*secret).second)
    k.fault(at, "another key has the same secret", make_one);
}

void check_key_filters(const checker& k, const std::string& path, const auto& filters,
                       bool has_role, const std::string& role) {
  if (!filters.empty() && !has_role)
    k.fault(path, "is only for the role " + role, "remove it, or set role: " + role);
  for (int i = 0; i < filters.size(); ++i)
    if (!mqtt::valid_topic_filter(filters[i]) || mqtt::parse_shared(filters[i]))
      k.fault(path + '.' + std::to_string(i), '"' + filters[i] + "\" is not a topic filter",
              "for example \"rooms/#\"");
}

void check_keys(const checker& k) {
  std::set<std::string> names, secrets;
  for (int i = 0; i < k.config.http().keys_size(); ++i) {
    const auto& key = k.config.http().keys(i);
    const std::string path = "http.keys." + std::to_string(i);
    if (!good_name(key.name()))
      k.fault(path + ".name",
              key.name().empty() ? "a key needs a name" : '"' + key.name() + "\" is not a name",
              "up to 64 of A-Z a-z 0-9 _ -, with a letter or digit");
    else if (!names.insert(key.name()).second)
      k.fault(path + ".name", "another key has the name \"" + key.name() + '"',
              "give each key its own name");
    check_secret(k, path, key, secrets);
    if (key.queues_size() > 0 && key.role() != proto::HttpKey::BACKEND)
      k.fault(path + ".queues", "only the role backend has queues of its own",
              "remove them, or set role: backend");
    const bool grants = key.role() == proto::HttpKey::GRANTS;
    check_key_filters(k, path + ".retained", key.retained(), key.role() == proto::HttpKey::BACKEND,
                      "backend");
    check_key_filters(k, path + ".grants", key.grants(), grants, "grants");
    if (grants && key.grants().empty())
      k.fault(path, "a key with the role grants needs topic filters",
              "add them, for example grants: [\"rooms/#\"]");
  }
}

void check_hosts(const checker& k) {
  for (int i = 0; i < k.config.http().hosts_size(); ++i) {
    const auto& name = k.config.http().hosts(i);
    if (name.empty() || name.find_first_of("/: *") != std::string::npos)
      k.fault("http.hosts." + std::to_string(i), '"' + name + "\" is not a host name",
              "without http:// and port, for example \"dunlin.example\"");
  }
}

// As browsers write it: without a path, and without a port that goes without saying.
void check_origins(const checker& k) {
  for (int i = 0; i < k.config.http().origins_size(); ++i) {
    const std::string& site = k.config.http().origins(i);
    const size_t name = site.find("://") + 3;
    if (!(site.starts_with("https://") || site.starts_with("http://")) || name == site.size() ||
        site.find_first_of("/ *?#", name) != std::string::npos)
      k.fault("http.origins." + std::to_string(i), '"' + site + "\" is not the origin of a page",
              "for example \"https://ops.example.org\", without a path");
  }
}

}  // namespace

void check_https(const checker& k, const std::string& path, const proto::Tls& t) {
  if (t.client_certificate() != proto::ClientCertificate::NONE)
    k.fault(path + ".client_certificate", "API callers authenticate with keys, not certificates",
            "remove it");
  check_certificates(k, path, to_tls_options(t));
}

// check_listeners() looks at the form of the addresses and whether the ports are free.
void check_http(const checker& k) {
  const auto& h = k.config.http();
  check_keys(k);
  check_hosts(k);
  check_origins(k);
  if (h.enabled() && h.has_tls()) check_https(k, "http.tls", h.tls());
  const auto at = parse_address(h.address());
  const bool has_no_key = h.keys_size() == 0 && (k.given("http.keys") || is_open(k.config));
  if (h.enabled() && has_no_key && at && !only_this_machine(at->host))
    k.warn("http.address", "other machines can reach " + h.address() +
                               ", but without http.keys the API accepts only local callers");
}

}  // namespace dunlin::configuration
