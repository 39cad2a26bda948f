#include "broker/config/to_settings.hpp"

#include <algorithm>

#include "base/crypto.hpp"
#include "base/wall_clock.hpp"
#include "broker/config/http_keys.hpp"
#include "broker/config/openness.hpp"
#include "broker/config/settings/group_defaults.hpp"
#include "broker/config/value.hpp"
#include "broker/guard/ban_list.hpp"

namespace dunlin {

namespace {

std::shared_ptr<const access::user_table> to_users(const config& c) {
  if (c.access().users_size() == 0) return nullptr;
  // One for the process: a reload must not change the salts that it makes.
  static const std::string secret = crypto::random_bytes(32);
  auto table = std::make_shared<access::user_table>(secret);
  for (const auto& u : c.access().users()) {
    if (u.has_hash())
      table->add_hash(u.name(), u.hash());
    else if (!u.has_scram())
      table->add_password(u.name(), u.password());
    else if (auto v = access::parse_verifier(u.scram()))
      table->add_verifier(u.name(), std::move(*v));
  }
  return table;
}

std::shared_ptr<const access::role_table> to_roles(const config& c) {
  using proto::TopicRight;
  if (c.access().roles_size() == 0) return nullptr;
  std::vector<access::role_lines> all;
  for (const auto& r : c.access().roles()) {
    auto& role = all.emplace_back();
    role.name = r.name();
    role.any_client_id = r.client_id() == proto::Role::ANY;
    role.disconnects_v3 = r.denied() == proto::Role::DISCONNECT;
    for (const auto& t : r.topics()) {
      const bool allows = t.deny() == TopicRight::NONE;
      const auto act = allows ? t.allow() : t.deny();
      role.rights.push_back({.filter = t.filter(),
                             .allows = allows,
                             .publish = act != TopicRight::SUBSCRIBE,
                             .subscribe = act != TopicRight::PUBLISH,
                             .retain = t.retain(),
                             .qos_max = static_cast<uint8_t>(t.qos_max())});
    }
  }
  auto table = std::make_shared<access::role_table>(std::move(all), c.access().enforce());
  for (const auto& u : c.access().users())
    if (u.has_role()) table->give(u.name(), u.role());
  return table;
}

guard::ban to_ban(const proto::Ban& b) {
  using guard::ban_kind;
  guard::ban out;
  out.kind = !b.address().empty()     ? ban_kind::address
             : !b.user_name().empty() ? ban_kind::user_name
                                      : ban_kind::client_id;
  const auto& value = !b.address().empty()     ? b.address()
                      : !b.user_name().empty() ? b.user_name()
                                               : b.client_id();
  out.value = guard::ban_list::normal_value(out.kind, value).value_or("");
  out.reason = b.reason();
  out.by = "configuration";
  out.until_ms = b.until().empty() ? 0 : configuration::parse_utc(b.until()).value_or(0);
  out.source = guard::ban_source::config;
  return out;
}

guard::listener_limits to_limits(const proto::Listener& l, const proto::Limits& all) {
  guard::listener_limits out;
  out.connections_max =
      l.has_connections_max() ? l.connections_max() : all.listener_connections_max();
  out.connects_per_s = l.has_connects_per_s() ? l.connects_per_s() : all.listener_connects_per_s();
  out.messages_per_s = l.has_messages_per_s() ? l.messages_per_s() : all.listener_messages_per_s();
  out.bytes_per_s = l.has_bytes_per_s() ? l.bytes_per_s() : all.listener_bytes_per_s();
  out.client_messages_per_s =
      l.has_client_messages_per_s() ? l.client_messages_per_s() : all.client_messages_per_s();
  out.client_bytes_per_s =
      l.has_client_bytes_per_s() ? l.client_bytes_per_s() : all.client_bytes_per_s();
  out.burst_ms = l.has_burst_ms() ? l.burst_ms() : all.rate_burst_ms();
  return out;
}

guard::policy to_policy(const config& c) {
  guard::policy p;
  const auto& g = c.guard();
  for (const auto& b : g.bans()) p.bans.push_back(to_ban(b));
  p.bans_max = g.bans_max();
  p.addresses = {c.limits().address_connects_per_s(), c.limits().address_failures_per_s()};
  p.flapping = {g.flapping_connects_max(), g.flapping_window_s(), g.flapping_ban_s(),
                g.flapping_clients_max()};
  const auto& o = c.overload();
  p.overload = {o.enabled(),           o.memory_high_percent(),   o.memory_critical_percent(),
                o.memory_high_bytes(), o.memory_critical_bytes(), o.reactor_lag_ms()};
  for (const auto& l : c.listeners()) p.listeners.emplace_back(l.name(), to_limits(l, c.limits()));
  p.kept_memory_percent = c.limits().kept_memory_percent();
  p.kept_memory_bytes = c.limits().kept_memory_bytes();
  p.rate_patience_ms = c.limits().rate_patience_ms();
  p.rate_disconnects = c.limits().rate_answer() == proto::Limits::DISCONNECT;
  return p;
}

topic_settings to_topics(const config& c) {
  const auto& from = c.topics();
  topic_settings t;
  const auto strategy = [](proto::Topics::Strategy s) {
    return static_cast<core::share_strategy>(s);
  };
  static_assert(static_cast<int>(core::share_strategy::round_robin) == proto::Topics::ROUND_ROBIN);
  static_assert(static_cast<int>(core::share_strategy::sticky) == proto::Topics::STICKY);
  static_assert(static_cast<int>(core::share_strategy::hash_topic) == proto::Topics::HASH_TOPIC);
  t.shared = strategy(from.shared_strategy());
  t.shared_return_after_ms = from.shared_return_after_ms();
  for (const auto& g : from.shared_groups()) {
    t.shared_groups[g.group()] = strategy(strategy_of(g, from));
    shared_queue_settings queue{{g.filters().begin(), g.filters().end()},
                                g.member_messages_max(),
                                g.queue_messages_max(),
                                g.queue_bytes_max(),
                                blocks_publishers(g, c.limits())};
    if (queue != shared_queue_settings{}) t.shared_queues[g.group()] = std::move(queue);
  }
  if (from.rewrite_size() > 0) {
    auto rules = std::make_shared<core::topic_rewrite>();
    for (const auto& r : from.rewrite())  // faults were told by configuration::check_topics
      rules->add({r.action() != proto::Topics::Rewrite::SUBSCRIBE,
                  r.action() != proto::Topics::Rewrite::PUBLISH, r.filter(), r.regex(), r.to()});
    t.rewrite = std::move(rules);
  }
  for (const auto& a : from.auto_subscribe())
    t.auto_subscribe.push_back({core::topic_pattern(a.filter(), 0),
                                {.qos = static_cast<uint8_t>(a.qos()),
                                 .no_local = a.no_local(),
                                 .retain_as_published = a.retain_as_published(),
                                 .retain_handling = static_cast<uint8_t>(a.retain_handling())}});
  if (from.metrics_size() > 0)
    t.meters = std::make_shared<metrics::topic_meters>(
        std::vector<std::string>(from.metrics().begin(), from.metrics().end()));
  return t;
}

}  // namespace

std::shared_ptr<const access::product_keys> to_product_keys(const config& c,
                                                            const access::role_table* roles) {
  const auto& p = c.product();
  if (p.keys_size() == 0 && p.topics_size() == 0) return nullptr;
  auto keys = std::make_shared<access::product_keys>(
      std::vector<std::string>(p.topics().begin(), p.topics().end()), p.instance());
  for (const auto& k : p.keys())
    if (auto secret = configuration::secret_of(k); secret.ok()) keys->add(k.id(), *secret);
  keys->set_default_device_role(p.device_role());
  for (const auto& r : c.access().roles())
    if (const access::role_ptr role = roles ? roles->find(r.name()) : nullptr)
      keys->add_device_role(*role);
  return keys;
}

bool uses_external_grants(const config& c) {
  const proto::Access& a = c.access();
  return a.external_grants() && a.roles_size() > 0 &&
         (a.has_external_grants() || a.has_jwt() || a.has_http());
}

settings to_settings(const config& c) {
  settings s;
  s.limits = c.limits();
  s.mqtt = c.mqtt();
  s.commands = c.commands();
  s.trace = c.trace();
  s.selects = c.history().topics_size() > 0 || c.opentelemetry().sample_ratio() > 0;
  // For the clients and wills of a listener that was removed, or that only another node has.
  s.anonymous = configuration::admits_strangers(c);
  s.admits_certificates = configuration::admits_anonymous_clients(c);
  for (const auto& l : c.listeners()) {
    using configuration::anonymous_clients;
    const anonymous_clients admitted = configuration::anonymous_clients_of(c, l);
    s.anonymous_at[l.name()] = admitted == anonymous_clients::all;
    if (admitted == anonymous_clients::with_certificate)
      s.anonymous_with_certificate.insert(l.name());
    if (l.tls().user_name_from() == proto::UserName::NONE)
      s.without_certificate_users.insert(l.name());
  }
  s.users = to_users(c);
  s.roles = to_roles(c);
  s.purges_on_reload = c.access().purge_on_reload();
  s.external_grants = uses_external_grants(c);
  s.accepts_jwts = c.access().has_jwt();
  s.external_prefix = c.access().external_prefix();
  s.product = to_product_keys(c, s.roles.get());
  s.reserves_credential_ids = c.product().reserve_credential_ids();
  s.counts_amqp_disconnects = c.product().amqp_count_disconnects();
  s.guard = to_policy(c);
  s.topics = to_topics(c);
  return s;
}

settings reloaded_settings(const config& c, const operate::changes& changed,
                           const settings& before) {
  const auto changes_roles = [](const operate::change& one) {
    return one.key.starts_with("access.roles") || one.key == "access.enforce" ||
           one.key == "product.device_role" ||
           (one.key.starts_with("access.users.") && one.key.ends_with(".role"));
  };
  settings s = to_settings(c);
  s.former_roles = before.former_roles;
  if (std::ranges::any_of(changed, changes_roles))
    access::add_replaced(s.former_roles, {before.roles, before.product, wall_clock_ms()});
  return s;
}

}  // namespace dunlin
