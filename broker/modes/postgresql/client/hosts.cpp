#include "broker/modes/postgresql/client/hosts.hpp"

#include <absl/strings/str_split.h>
#include <postgresql/libpq-fe.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <memory>

namespace dunlin::postgresql {
namespace {

// libpq understands sslrootcert=system from version 16 on.
void use_system_roots(host_settings& all) {
  const auto roots = all.find("sslrootcert");
  if (roots == all.end() || roots->second != "system" || PQlibVersion() >= 160000) return;
  all.try_emplace("sslmode", "verify-full");
  const char* const bundles[] = {std::getenv("SSL_CERT_FILE"), "/etc/ssl/certs/ca-certificates.crt",
                                 "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem",
                                 "/etc/ssl/cert.pem"};
  const auto* const found = std::ranges::find_if(
      bundles, [](const char* path) { return path != nullptr && ::access(path, R_OK) == 0; });
  if (found != std::end(bundles)) roots->second = *found;
}

}  // namespace

std::vector<host_settings> settings_by_host(const std::string& url) {
  const std::unique_ptr<PQconninfoOption, void (*)(PQconninfoOption*)> parsed(
      PQconninfoParse(url.c_str(), nullptr), PQconninfoFree);
  if (!parsed) return {host_settings{{"dbname", url}}};
  host_settings all;
  for (const PQconninfoOption* o = parsed.get(); o->keyword != nullptr; ++o)
    if (o->val != nullptr) all[o->keyword] = o->val;
  use_system_roots(all);

  std::map<std::string, std::vector<std::string>> lists;
  size_t count = 0;
  for (const char* name : {"host", "hostaddr", "port"})
    if (const auto found = all.find(name); found != all.end()) {
      std::vector<std::string> values = absl::StrSplit(found->second, ',');
      if (found->first != "port") count = std::max(count, values.size());
      lists[name] = std::move(values);
    }
  const bool lists_fit = std::ranges::all_of(lists, [count](const auto& list) {
    return list.second.size() == count || (list.first == "port" && list.second.size() == 1);
  });
  // The hosts come from a service file or the environment, or libpq has an error to report.
  if (count == 0 || !lists_fit) {
    all.try_emplace("target_session_attrs", "read-write");
    return {all};
  }
  // The connection asks the server itself, because PgBouncer caches what libpq would rely on.
  all["target_session_attrs"] = "any";
  std::vector<host_settings> hosts(count, all);
  for (const auto& [name, values] : lists)
    for (size_t i = 0; i < count; ++i) hosts[i][name] = values[i % values.size()];
  return hosts;
}

}  // namespace dunlin::postgresql
