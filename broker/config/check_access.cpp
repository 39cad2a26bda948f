#include <algorithm>
#include <map>

#include "broker/access/password_hash.hpp"
#include "broker/access/scram.hpp"
#include "broker/config/check.hpp"
#include "broker/config/check_https.hpp"
#include "broker/config/check_logins.hpp"
#include "broker/config/http_keys.hpp"
#include "broker/config/openness.hpp"
#include "broker/config/value.hpp"
#include "broker/guard/address.hpp"
#include "broker/mqtt/topic.hpp"

namespace dunlin::configuration {
namespace {

constexpr size_t text_bytes_max = 65'535;

// `first` is the first user of this name.
void check_user(const checker& k, int i, int first) {
  const auto& u = k.config.access().users(i);
  const std::string path = "access.users." + std::to_string(i);
  if (u.name().empty() || u.name().size() > text_bytes_max)
    k.fault(path + ".name", "a user needs a name", "the user name that its client sends");
  if (!u.name().empty() && first != i)
    k.fault(path + ".name",
            "the name \"" + u.name() + "\" is taken by access.users." + std::to_string(first),
            "give each user its own name");
  const int given = !u.password().empty() + !u.scram().empty() + !u.hash().empty();
  if (given != 1)
    k.fault(path + (given == 0          ? ""
                    : u.scram().empty() ? ".hash"
                                        : ".scram"),
            "a user needs a password, a scram line or a hash",
            "set exactly one; dunlin scram-user NAME generates a scram line");
  else if (u.password().size() > text_bytes_max)
    k.fault(path + ".password", "is longer than a client can send", "65535 bytes at most");
  else if (access::is_password_hash(u.password()))
    k.warn(path + ".password", "looks like a hash, which belongs under the key hash");
  else if (!u.scram().empty() && !access::parse_verifier(u.scram()))
    k.fault(path + ".scram", "is not a SCRAM-SHA-256 line",
            "SCRAM-SHA-256$4096:SALT$STORED:SERVER, the last three in base64, 4096 to 100000 "
            "iterations; dunlin scram-user NAME makes one");
  else if (!u.hash().empty() && !access::is_password_hash(u.hash()))
    k.fault(path + ".hash", "is not the hash of a password",
            "$7$... or $6$... of a Mosquitto password file, $2b$... (bcrypt) or $y$... (yescrypt)");
}

// They are made to be slow: many devices that come back at once would wait for minutes.
void count_slow_hashes(const checker& k) {
  constexpr auto many = 1000;
  const auto& all = k.config.access().users();
  if (std::count_if(all.begin(), all.end(),
                    [](const proto::User& u) { return access::is_slow_hash(u.hash()); }) > many)
    k.warn("access.users",
           "more than 1000 users have bcrypt or yescrypt hashes, which are slow by design: give "
           "devices long random passwords and $7$ hashes");
}

void check_product_key(const checker& k, int i) {
  const auto& all = k.config.product().keys();
  const std::string path = "product.keys." + std::to_string(i);
  if (all[i].id().empty()) k.fault(path + ".id", "a key needs its ID", "for example LTAI5t...");
  for (int j = 0; j < i; ++j)
    if (!all[i].id().empty() && all[j].id() == all[i].id())
      k.fault(path + ".id", "is the ID of product.keys." + std::to_string(j), "remove one of them");
  if (all[i].secret().empty() == all[i].secret_file().empty())
    return k.fault(path + (all[i].secret().empty() ? "" : ".secret_file"),
                   "a key needs a secret or a secret_file", "give one of the two");
  const auto secret = secret_of(all[i]);
  if (!secret.ok() || secret->empty())
    k.fault(path + ".secret_file",
            secret.ok() ? "holds no secret" : std::string(secret.status().message()),
            "the secret alone, in one line");
}

void check_product(const checker& k) {
  const auto& p = k.config.product();
  for (int i = 0; i < p.keys_size(); ++i) check_product_key(k, i);
  if (p.keys_size() > 0 && p.topics_size() == 0)
    k.fault("product.topics", "is needed with product.keys",
            "the topics that clients with these keys may use, for example [home]");
  for (int i = 0; i < p.topics_size(); ++i)
    if (!mqtt::valid_topic_name(p.topics(i)))
      k.fault("product.topics." + std::to_string(i), '"' + p.topics(i) + "\" is not a topic",
              "without wildcards, for example home");
}

// Where backends of the product connect. check_listeners() looks at the form of the address.
void check_openapi(const checker& k) {
  const auto& p = k.config.product();
  if (!p.has_address()) {
    if (p.has_tls())
      k.fault("product.tls", "has no meaning without product.address",
              "add the address, or remove it");
    return;
  }
  if (p.keys_size() == 0)
    k.fault("product.address", "backends sign their requests with one of product.keys",
            "add a key, or remove the address");
  if (p.has_tls())
    check_https(k, "product.tls", p.tls());
  else if (const auto at = parse_address(p.address()); at && !only_this_machine(at->host))
    k.warn("product.address", "has no product.tls: Alibaba Cloud's SDKs use HTTPS by default");
}

void check_ban(const checker& k, const proto::Ban& b, const std::string& path) {
  const int named = !b.client_id().empty() + !b.user_name().empty() + !b.address().empty();
  if (named != 1)
    k.fault(path, named == 0 ? "names no client, user or address" : "names more than one subject",
            "give one of client_id, user_name and address");
  if (!b.address().empty() && !guard::parse_network(b.address()))
    k.fault(path + ".address", '"' + b.address() + "\" is not an address or a network",
            "write \"10.1.2.3\", \"10.0.0.0/8\" or \"2001:db8::/32\"");
  if (!b.until().empty() && parse_utc(b.until()).value_or(-1) < 0)
    k.fault(path + ".until", '"' + b.until() + "\" is not a time",
            "write \"2027-01-31\" or \"2027-01-31T12:00:00Z\"");
}

// objections() refuses to start a node that has only such listeners. A reload may remove the last
// user.
void warn_of_useless_listeners(const checker& k) {
  const auto& all = k.config.listeners();
  for (int i = 0; i < all.size(); ++i)
    if (!admits_somebody(k.config, all[i]) && !all[i].has_anonymous())
      k.warn("listeners." + std::to_string(i),
             "no client can log in on " + all[i].address() + ": " + how_to_admit_clients);
}

}  // namespace

void check_access(const checker& k) {
  const auto& a = k.config.access();
  std::map<std::string_view, int> first_of_name;
  for (int i = 0; i < a.users_size(); ++i)
    check_user(k, i, first_of_name.emplace(a.users(i).name(), i).first->second);
  count_slow_hashes(k);
  check_roles(k);
  check_product(k);
  check_openapi(k);
  check_logins(k);
  warn_of_useless_listeners(k);
  const auto& g = k.config.guard();
  for (int i = 0; i < g.bans_size(); ++i)
    check_ban(k, g.bans(i), "guard.bans." + std::to_string(i));
  if (static_cast<uint32_t>(g.bans_size()) > g.bans_max())
    k.fault("guard.bans_max", "is below the number of guard.bans");
}

}  // namespace dunlin::configuration
