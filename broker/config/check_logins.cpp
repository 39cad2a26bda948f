// Web tokens (access.jwt) and the operator's login service (access.http).
#include "broker/config/check_logins.hpp"
#include "broker/access/web_tokens.hpp"
#include "broker/config/check.hpp"
#include "broker/config/value.hpp"

namespace dunlin::configuration {

void check_logins(const checker& k) {
  const auto& a = k.config.access();
  if (a.has_jwt())
    if (const auto keys = access::load_web_tokens(a.jwt().keys_file(), {}); !keys.ok())
      k.fault("access.jwt.keys_file", std::string(keys.status().message()),
              "a JSON Web Key Set, which your identity provider has: {\"keys\": [...]}");
  if (!a.has_http()) return;
  const std::string& url = a.http().url();
  const bool tls = url.starts_with("https://");
  const size_t host = tls ? 8 : 7;
  const auto at = tls || url.starts_with("http://")
                      ? parse_address(url.substr(host, url.find('/', host) - host))
                      : std::nullopt;
  if (!at)
    k.fault("access.http.url", "is not the address of a service", "write https://HOST:PORT/PATH");
  else if (!tls && !only_this_machine(at->host))
    k.warn("access.http.url", "passwords cross the network as plain text: use https");
}

}  // namespace dunlin::configuration
