#include "broker/config/openness.hpp"

#include <algorithm>

#include "broker/access/roles.hpp"
#include "broker/config/listener_options.hpp"
#include "broker/config/value.hpp"

namespace dunlin::configuration {
namespace {

bool is_loopback_address(const std::string& text) {
  const auto at = parse_address(text);
  return at && only_this_machine(at->host);
}

bool is_remote(const proto::Listener& l) {
  return l.proxy_protocol() == proto::Listener::ON ||
         (l.transport() != proto::Listener::UNIX && !is_loopback_address(l.address()));
}

bool asks_for_certificate(const proto::Listener& l) {
  return l.tls().client_certificate() != proto::ClientCertificate::NONE;
}

// Roles count, because the users of the catalog need nothing else.
bool accepts_credentials(const proto::Config& c) {
  const auto& a = c.access();
  return a.users_size() > 0 || a.roles_size() > 0 || a.has_jwt() || a.http().has_url() ||
         c.product().keys_size() > 0 || c.product().topics_size() > 0;
}

const proto::Role* role_of_anonymous(const proto::Access& a) {
  const auto it = std::ranges::find(a.roles(), access::anonymous_role, &proto::Role::name);
  return it == a.roles().end() ? nullptr : &*it;
}

bool anonymous_may_use_every_topic(const proto::Access& a) {
  if (a.roles().empty() || !a.enforce()) return true;
  const proto::Role* role = role_of_anonymous(a);
  using proto::TopicRight;
  const auto allows = [role](TopicRight::Act act) {
    return std::ranges::any_of(role->topics(), [act](const TopicRight& r) {
      return r.filter() == "#" && (r.allow() == TopicRight::ALL || r.allow() == act);
    });
  };
  const auto denies = [](const TopicRight& r) { return r.deny() != TopicRight::NONE; };
  return role && allows(TopicRight::PUBLISH) && allows(TopicRight::SUBSCRIBE) &&
         std::ranges::none_of(role->topics(), denies);
}

}  // namespace

anonymous_clients anonymous_clients_of(const proto::Config& c, const proto::Listener& l) {
  using enum anonymous_clients;
  if (has_amqp(l.transport())) return none;
  if (l.has_anonymous()) return l.anonymous() ? all : none;
  if (c.access().has_anonymous()) return c.access().anonymous() ? all : none;
  if (role_of_anonymous(c.access())) return all;
  if (l.tls().client_certificate() == proto::ClientCertificate::REQUIRED) return all;
  if (asks_for_certificate(l)) return with_certificate;
  const bool has_login_method =
      accepts_credentials(c) || std::ranges::any_of(c.listeners(), asks_for_certificate);
  return has_login_method || is_remote(l) ? none : all;
}

bool admits_anonymous_clients(const proto::Config& c) {
  return std::ranges::any_of(c.listeners(), [&c](const proto::Listener& l) {
    return anonymous_clients_of(c, l) != anonymous_clients::none;
  });
}

bool admits_strangers(const proto::Config& c) {
  if (c.access().has_anonymous()) return c.access().anonymous();
  return std::ranges::any_of(c.listeners(), [&c](const proto::Listener& l) {
    return l.transport() != proto::Listener::UNIX && !asks_for_certificate(l) &&
           anonymous_clients_of(c, l) == anonymous_clients::all;
  });
}

bool admits_anybody(const proto::Config& c, const proto::Listener& l) {
  return l.tls().client_certificate() != proto::ClientCertificate::REQUIRED &&
         anonymous_clients_of(c, l) == anonymous_clients::all;
}

bool is_open(const proto::Config& c) {
  const auto is_open_to_network = [&c](const proto::Listener& l) {
    return l.transport() != proto::Listener::UNIX && admits_anybody(c, l);
  };
  return std::ranges::any_of(c.listeners(), is_open_to_network) &&
         anonymous_may_use_every_topic(c.access());
}

bool lacks_cluster_secret(const proto::Config& c) {
  if (!c.has_cluster() || c.cluster().has_secret() || c.cluster().has_tls()) return false;
  return !is_loopback_address(c.cluster().listen()) || !is_open(c);
}

bool admits_somebody(const proto::Config& c, const proto::Listener& l) {
  return accepts_credentials(c) || anonymous_clients_of(c, l) != anonymous_clients::none ||
         l.tls().user_name_from() != proto::UserName::NONE || l.tls().registry();
}

}  // namespace dunlin::configuration
