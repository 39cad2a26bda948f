#include "broker/config/closed.hpp"

#include <algorithm>

#include "broker/config/generated_key.hpp"
#include "broker/config/to_settings.hpp"

namespace dunlin::configuration {
namespace {

bool refuses_anonymous(const config& c) {
  return c.access().has_anonymous() && !c.access().anonymous();
}

struct protection {
  const char* key;  // has an origin when the opening line is written
  const char* opening_line;
  bool (*closes)(const config& c);
  bool (*is_needed)(const config& c) = [](const config&) { return true; };
};

constexpr protection protections[] = {
    {"access.users", "access: {users: []}",
     [](const config& c) { return c.access().users_size() > 0; }},
    {"access.roles", "access: {roles: []}",
     [](const config& c) { return c.access().roles_size() > 0; }},
    {"access.anonymous", "access: {anonymous: true}", refuses_anonymous},
    // Without it, the denials of external users do not apply.
    {"access.external_grants", "access: {external_grants: false}",
     [](const config& c) {
       return c.access().has_external_grants() && c.access().external_grants();
     },
     [](const config& c) { return !uses_external_grants(c); }},
    {"product.device_role", "product: {device_role: \"\"}",
     [](const config& c) { return !c.product().device_role().empty(); },
     [](const config& c) { return c.product().topics_size() > 0; }},
    {"http.keys", "http: {keys: []}", [](const config& c) { return c.http().keys_size() > 0; }},
    {"cluster.secret", "cluster: {secret: \"\"}",
     [](const config& c) { return !c.cluster().secret().empty(); },
     [](const config& c) { return c.has_cluster() && !c.cluster().has_tls(); }},
};

// Each listener has protections of its own, by its name.
struct listener_protection {
  const char* key;
  const char* opening_line;
  bool (*closes)(const proto::Listener& l);
  bool (*is_written)(const proto::Listener& l, const config& c);  // one way or the other

  std::string key_at(const proto::Listener& l) const { return "listeners." + l.name() + key; }
};

constexpr listener_protection listener_protections[] = {
    {".tls.client_certificate", "tls: {client_certificate: none} at a listener",
     [](const proto::Listener& l) {
       return l.tls().client_certificate() == proto::ClientCertificate::REQUIRED;
     },
     [](const proto::Listener& l, const config&) { return l.tls().has_client_certificate(); }},
    {".anonymous", "anonymous: true at a listener",
     [](const proto::Listener& l) { return l.has_anonymous() && !l.anonymous(); },
     [](const proto::Listener& l, const config& c) {
       return l.has_anonymous() || refuses_anonymous(c);
     }},
};

// Whether the listener has this protection still, or a line says that it does not. If the listener
// is gone, another one may say so.
bool is_settled(const listener_protection& p, const std::string& key, const config& wanted) {
  const auto& all = wanted.listeners();
  const auto says = [&](const proto::Listener& l) { return p.is_written(l, wanted); };
  const auto same = std::find_if(all.begin(), all.end(),
                                 [&](const proto::Listener& l) { return p.key_at(l) == key; });
  return same != all.end() ? says(*same) : std::any_of(all.begin(), all.end(), says);
}

bool states(const loaded_config& c, const protection& p) {
  const bool is_generated = p.key == std::string_view("http.keys") &&
                            c.values.http().keys_size() == 1 && generated_key(c);
  return p.closes(c.values) && !is_generated;
}

}  // namespace

closures closed_by(const loaded_config& c) {
  closures out;
  for (const auto& p : protections)
    if (states(c, p)) out.insert(p.key);
  for (const auto& l : c.values.listeners())
    for (const auto& p : listener_protections)
      if (p.closes(l)) out.insert(p.key_at(l));
  return out;
}

std::vector<std::string> opened_silently(const closures& before, const loaded_config& wanted,
                                         const std::string& whom) {
  std::vector<std::string> out;
  const auto missing = [&](const std::string& key, const char* opening_line) {
    out.push_back((wanted.file.empty() ? "defaults" : wanted.file) + ": " + key +
                  ": has protected " + whom +
                  " until now, and is missing. Hint: is the file "
                  "complete? To disable this protection, write " +
                  opening_line);
  };
  for (const auto& p : protections)
    if (before.contains(p.key) && p.is_needed(wanted.values) && !states(wanted, p) &&
        !wanted.origins.contains(p.key))
      missing(p.key, p.opening_line);
  for (const std::string& key : before)
    for (const auto& p : listener_protections)
      if (key.starts_with("listeners.") && key.ends_with(p.key) &&
          !is_settled(p, key, wanted.values))
        missing(key, p.opening_line);
  return out;
}

}  // namespace dunlin::configuration
