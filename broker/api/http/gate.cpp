#include "broker/api/http/gate.hpp"

#include <absl/strings/ascii.h>
#include <absl/strings/match.h>

#include <algorithm>

#include "base/crypto.hpp"
#include "base/log.hpp"
#include "broker/config/http_keys.hpp"
#include "broker/config/value.hpp"
#include "broker/mqtt/compare_filters.hpp"

namespace dunlin::api {

namespace {

constexpr std::string_view scheme = "Bearer ";

response unauthorized(std::string_view error) {
  auto r = error_response(401, error,
                          "send the header \"Authorization: Bearer SECRET\" with the secret of one "
                          "of http.keys, or else the one that `dunlin api-key` prints; dunlin "
                          "commands read it from --config or --key-file");
  r.headers.emplace_back("WWW-Authenticate", "Bearer");
  return r;
}

response forbidden(const std::string& key, role is, right needed) {
  const std::string name = "the key \"" + key + "\" ";
  if (is == role::grants)
    return error_response(403, name + "may only add and remove grants",
                          "use a key with another role");
  switch (needed) {
    case right::grant:
      return error_response(403, name + "may not manage grants",
                            "use a key whose role is grants or admin");
    case right::administer:
      return error_response(403, name + "may not administer the node",
                            "use a key whose role is admin");
    case right::read:
      return error_response(403, name + "may exchange messages, but not read the node's state",
                            "use a key whose role is viewer, operator or admin");
    default:
      return error_response(
          403,
          name + (is == role::backend ? "may exchange messages, but not change anything"
                                      : "may read, but not change anything"),
          "use a key whose role is operator: this route needs the permission \"" +
              std::string(to_string(needed)) + '"');
  }
}

// The enums have the same values by the same names.
static_assert(static_cast<int>(role::operator_) == proto::HttpKey::OPERATOR);
static_assert(static_cast<int>(role::backend) == proto::HttpKey::BACKEND);
static_assert(static_cast<int>(role::admin) == proto::HttpKey::ADMIN);
static_assert(static_cast<int>(role::grants) == proto::HttpKey::GRANTS);

}  // namespace

gate::gate(const proto::Http& options, std::string own_name) : needs_key_(options.keys_size() > 0) {
  for (const auto& k : options.keys()) {
    const auto secret = configuration::secret_of(k);
    if (secret.ok())
      keys_.push_back({k.name(),
                       crypto::sha256(*secret),
                       static_cast<role>(k.role()),
                       {k.queues().begin(), k.queues().end()},
                       {k.retained().begin(), k.retained().end()},
                       {k.grants().begin(), k.grants().end()}});
    else  // the file has changed since the configuration was checked
      log::error("http_key_unusable",
                 {{"name", k.name()}, {"error", std::string(secret.status().message())}});
  }
  hosts_.assign(options.hosts().begin(), options.hosts().end());
  hosts_.push_back(std::move(own_name));
  for (auto& name : hosts_) absl::AsciiStrToLower(&name);
}

// Compares all keys, each in constant time, so that the time tells nothing about them.
const gate::key* gate::find(std::string_view secret) const {
  const std::string digest = crypto::sha256(secret);
  const key* found = nullptr;
  for (const auto& k : keys_)
    if (crypto::equal(k.digest, digest)) found = &k;
  return found;
}

bool gate::knows_host(std::string_view header) const {
  const bool ipv6 = header.starts_with('[');
  std::string name(ipv6 ? header.substr(1, header.find(']') - 1)
                        : header.substr(0, header.find(':')));
  absl::AsciiStrToLower(&name);
  return name.empty() || configuration::is_literal(name) ||
         std::find(hosts_.begin(), hosts_.end(), name) != hosts_.end();
}

// A web page of another site can have its name resolved to an address of this machine, and so make
// the browser of somebody who works here call the API. Such requests have the page's name as Host.
std::optional<response> gate::refuse_without_keys(const caller& c, right needed) const {
  if (!c.on_this_machine)
    return error_response(403, "without keys, the API accepts only callers on the node's machine",
                          "set http.keys in the configuration of the node, and reload it");
  if (!knows_host(c.host))
    return error_response(403, "\"" + std::string(c.host) + "\" is not a name of this node",
                          "use an IP address or localhost, or add the name to http.hosts");
  // Every user of the machine reaches the port, but not everyone may edit the configuration.
  if (needed >= right::administer)
    return error_response(403, "administering the node requires an API key",
                          "add a key with the role admin to http.keys, and reload the node");
  return {};
}

access_decision gate::admit(const caller& c, const demand& wanted) const {
  if (wanted.needs == right::none) return {};
  if (!needs_key_) return {refuse_without_keys(c, wanted.needs)};
  if (c.authorization.empty()) return {unauthorized("this request requires an API key")};
  if (!absl::StartsWithIgnoreCase({c.authorization.data(), c.authorization.size()},
                                  {scheme.data(), scheme.size()}))
    return {unauthorized("the Authorization header has no bearer token")};
  const key* given = find(c.authorization.substr(scheme.size()));
  if (given == nullptr)
    return {unauthorized("the node has no key with this secret (SIGHUP reloads its keys)")};
  if (given->is == role::backend && wanted.retained) {
    const auto covers = [&](const std::string& f) { return mqtt::covers(f, *wanted.retained); };
    if (std::ranges::any_of(given->retained, covers)) return {{}, {given->name, given->is}};
    return {
        error_response(403,
                       "the key \"" + given->name + "\" may not read the retained messages of \"" +
                           *wanted.retained + '"',
                       "add a filter to `retained` of the key in http.keys, and reload the node")};
  }
  if (!may(given->is, wanted.needs)) return {forbidden(given->name, given->is, wanted.needs)};
  if (given->is == role::backend && wanted.queue &&
      std::ranges::find(given->queues, *wanted.queue) == given->queues.end())
    return {error_response(
        403, "the key \"" + given->name + "\" may not use the queue \"" + *wanted.queue + '"',
        "add the queue to `queues` of the key in http.keys, and reload the node")};
  return {{}, {.key = given->name, .is = given->is, .grants = given->grants}};
}

}  // namespace dunlin::api
