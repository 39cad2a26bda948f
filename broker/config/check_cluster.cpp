#include "broker/config/check.hpp"
#include "broker/config/connectors.hpp"
#include "broker/config/listener_options.hpp"
#include "broker/config/openness.hpp"
#include "broker/config/value.hpp"
#include "net/tls_purpose.hpp"

namespace dunlin::configuration {
namespace {

void check_host_and_port(const checker& k, const std::string& key, const std::string& text,
                         const char* hint = "write \"10.0.0.2:7946\" or \"dunlin.example:7946\"") {
  const auto at = parse_address(text);
  if (!at || at->port == 0) k.fault(key, '"' + text + "\" is not host:port", hint);
}

// Only a warning, because a node without peers works with such a certificate.
void check_certificate_purpose(const checker& k, const net::tls_options& o) {
  std::vector<net::tls_fault> already_reported;
  const auto material = net::load_tls(o, already_reported);
  if (!material) return;
  if (const auto fault = net::purpose_fault(o, *material))
    k.warn("cluster.tls." + fault->key, fault->what + ": " + fault->hint);
}

void check_trust(const checker& k) {
  const auto& c = k.config.cluster();
  if (c.has_tls()) {
    const auto refuse = [&](const char* key, bool given) {
      if (given)
        k.fault(key, "has no meaning between nodes, which always verify each other", "remove it");
    };
    refuse("cluster.tls.client_certificate", c.tls().has_client_certificate());
    refuse("cluster.tls.user_name_from", c.tls().has_user_name_from());
    refuse("cluster.tls.sni", c.tls().sni_size() > 0);
    const net::tls_options tls = *to_transport_options(c).tls;
    check_certificates(k, "cluster.tls", tls);
    check_certificate_purpose(k, tls);
    if (!c.tls_required())
      k.warn("cluster.tls_required",
             "nodes without TLS may join: remove it when all nodes have cluster.tls");
  } else if (!c.tls_required()) {
    k.warn("cluster.tls_required", "has no meaning without cluster.tls");
  }
  if (c.has_accepted_secret())
    k.warn("cluster.accepted_secret",
           "nodes with another secret may join: remove it when all nodes have cluster.secret");
  const auto at = parse_address(c.listen());
  if (at && !only_this_machine(at->host) && !c.has_tls() && c.secret().empty())
    k.warn("cluster.listen",
           "other machines can reach " + c.listen() +
               ", and whoever connects there can join the cluster: set cluster.secret or "
               "cluster.tls");
  else if (lacks_cluster_secret(k.config))
    k.warn("cluster.secret", "is missing: the node needs it, or cluster.tls, for its next start");
  const bool makes_secrets = k.config.product().has_address() ||
                             std::ranges::any_of(k.config.http().keys(), [](const auto& key) {
                               return key.role() == proto::HttpKey::ADMIN;
                             });
  if (at && !only_this_machine(at->host) && !c.has_tls() && makes_secrets)
    k.warn("cluster.listen",
           "the secrets of users and devices created through the API are replicated in plain text: "
           "set cluster.tls");
}

}  // namespace

// check_listeners() looks at the form of cluster.listen and whether the port is free.
void check_cluster(const checker& k) {
  if (!k.config.has_cluster()) return;
  const auto& c = k.config.cluster();
  if (!c.has_listen())
    k.fault("cluster.listen", "a node of a cluster needs an address for the other nodes",
            "for example \"10.0.0.1:7946\"");
  for (int i = 0; i < c.seeds_size(); ++i)
    check_host_and_port(k, "cluster.seeds." + std::to_string(i), c.seeds(i));
  if (c.has_advertise()) check_host_and_port(k, "cluster.advertise", c.advertise());
  if (c.has_client_address())
    check_host_and_port(k, "cluster.client_address", c.client_address(),
                        "write \"mqtt-1.example.org:1883\"");
  check_trust(k);
  const auto uses_default = [](const proto::Rule& r) { return r.connector().empty(); };
  if (std::ranges::any_of(k.config.rules(), uses_default) && !has_servers(k.config.rocketmq()))
    k.fault("rules",
            "need RocketMQ or a connector in a cluster: each node has an embedded queue of its "
            "own, so a backend "
            "would see only a part of the messages",
            "set rocketmq.endpoint or rocketmq.name_servers, or give each rule a connector");
}

}  // namespace dunlin::configuration
