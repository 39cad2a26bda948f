#include "broker/operate/metrics/identity_metrics.hpp"

#include "base/wall_clock.hpp"
#include "broker/access/catalog/accounts.hpp"
#include "broker/access/catalog/certificates.hpp"
#include "broker/access/role_changes.hpp"
#include "broker/operate/metrics/prometheus_text.hpp"

namespace dunlin {

std::string render_identities() {
  using metrics::metric_type;
  metrics::text_writer w;
  w.family("dunlin_jwt_keys_refresh_fails", metric_type::gauge,
           "1 while the keys of access.jwt cannot be refreshed, or the key set is empty.");
  w.sample({}, int64_t{!catalog::state_of_jwt_keys().empty()});
  w.family("dunlin_newly_denied", metric_type::gauge,
           "1 for ten minutes after a role has denied a message that it allowed before a reload "
           "of the last day. One example for each role.");
  for (const access::new_denial& d : access::new_denials())
    w.sample({{"role", d.role}, {"client_id", d.client_id}, {"topic", d.topic}}, int64_t{1});
  const auto& registry = catalog::certificates::of_this_node();
  const auto all = registry.count(wall_clock_ms());
  w.family("dunlin_certificate_registrations_skipped_total", metric_type::counter,
           "Connections whose certificate was not registered because of a limit or a write error.");
  w.sample({}, static_cast<int64_t>(registry.skipped()));
  w.family("dunlin_device_certificates", metric_type::gauge,
           "Device certificates by CA and state: registered, locked, expiring or expired.");
  for (const auto& c : all)
    for (const auto& [state, n] : {std::pair("registered", c.registered),
                                   {"locked", c.locked},
                                   {"expiring", c.expiring},
                                   {"expired", c.expired}})
      w.sample({{"ca", c.ca.id()}, {"name", c.ca.name()}, {"state", state}}, n);
  w.family("dunlin_ca_expiry_timestamp_seconds", metric_type::gauge,
           "When the certificate of a registered CA that is not suspended expires.");
  for (const auto& c : all)
    if (!c.ca.suspended())
      w.sample({{"ca", c.ca.id()}, {"name", c.ca.name()}},
               static_cast<int64_t>(c.ca.not_after_ms() / 1000));
  return w.take();
}

}  // namespace dunlin
