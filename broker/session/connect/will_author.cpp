#include "broker/session/connect/will_author.hpp"

#include <algorithm>
#include <random>

#include "base/wall_clock.hpp"
#include "broker/access/catalog/accounts.hpp"
#include "broker/access/catalog/certificates.hpp"
#include "broker/access/catalog/revocations.hpp"
#include "broker/mqtt/topic.hpp"
#include "broker/session/topic_rules.hpp"

namespace dunlin {
namespace {

using catalog::WillAuthor;

// Never 0, so that even an anonymous author is not empty.
uint64_t id_of_this_process() {
  static const uint64_t id = [] {
    std::random_device d;
    return uint64_t{d()} << 32 | d() | 1;
  }();
  return id;
}

WillAuthor::Login kind_of_login(const settings& s, const identity& who) {
  if (who.by_product_ca) return WillAuthor::PRODUCT_CERTIFICATE;
  if (!who.is_checked) return WillAuthor::ANONYMOUS;
  if (who.role && who.role->ends_connection())
    return who.in_catalog ? WillAuthor::DEVICE_CREDENTIAL : WillAuthor::PRODUCT_KEY;
  if (who.in_catalog) return WillAuthor::CATALOG_USER;
  if (who.with) return WillAuthor::EXTERNAL;
  return s.users && s.users->has(who.user_name) ? WillAuthor::CONFIGURED_USER
                                                : WillAuthor::CERTIFICATE;
}

// Keeps only the filter that allows the will: a token may have a hundred.
void set_tokens(const settings& s, const core::topic_user& who, const core::will& w,
                const access::tokens& tokens, WillAuthor& to) {
  std::string_view topic = w.msg->topic();
  uint32_t delay_s = 0;
  to.set_with_tokens(true);
  to.clear_tokens();
  if (has_topic_rules(topic, s) && is_error(change_topic(s, who, topic, delay_s))) return;
  for (const auto& t : tokens.all()) {
    const auto filter = std::ranges::find_if(
        t.what.filters, [&](const std::string& f) { return mqtt::matches(f, topic); });
    if (!t.what.publish || filter == t.what.filters.end()) continue;
    auto& kept = *to.add_tokens();
    kept.set_id(t.what.id);
    kept.set_end_s(t.what.end_s);
    kept.add_filters(*filter);
  }
}

bool parse_author(const core::shared_text& text, WillAuthor& into) {
  return into.ParseFromArray(text.view().data(), static_cast<int>(text.view().size()));
}

catalog::verdict author_is_gone(std::string why) {
  return {mqtt::reason::not_authorized, std::move(why)};
}

catalog::verdict role_named(const settings& s, std::string_view name) {
  if (!s.roles) return {};
  const access::role_ptr role = s.roles->find(name);
  if (!role && s.roles->enforced()) return author_is_gone("its role no longer exists");
  return {.role = role};
}

catalog::verdict role_of_product_key(const settings& s, const WillAuthor& a) {
  if (!s.product || s.product->fingerprint_of(a.user()) != a.key_fingerprint())
    return author_is_gone("its key was removed or has another secret");
  if (!a.with_tokens()) return {.role = s.product->role()};
  access::tokens valid;
  for (const auto& kept : a.tokens()) {
    const access::token t{.publish = true,
                          .end_s = kept.end_s(),
                          .filters = {kept.filters().begin(), kept.filters().end()},
                          .id = kept.id()};
    if (t.end_s * 1000 > static_cast<uint64_t>(wall_clock_ms()) &&
        !catalog::revocations::of_this_node().has(t))
      valid.all().push_back({"W", t});
  }
  return {.role = s.product->confine(*valid.role())};
}

// Reads the catalog, with one or two point lookups, only if the user or the configuration may have
// changed since the login.
catalog::verdict role_in_catalog(const node_context& n, std::string_view client_id,
                                 const WillAuthor& a) {
  const settings& s = n.in_force();
  const access::login_changes& changes = n.login_changes;
  const bool unchanged = a.process() == id_of_this_process() &&
                         !changes.has_all_since(a.changes_seen()) &&
                         !changes.has_since(a.user(), a.changes_seen()) &&
                         !changes.has_since(client_id, a.changes_seen());
  if (unchanged) return {};  // the CONNECT has checked the will against the same permissions
  const catalog::store* items = catalog::sources_of_this_node().items;
  if (!items) return author_is_gone("its user was removed");
  catalog::login l;
  l.client_id = client_id;
  l.user_name = a.user();
  l.roles = s.roles;
  l.product = s.product;
  return catalog::find_present_role(l, *items, a.login() == WillAuthor::DEVICE_CREDENTIAL);
}

// A null role in a verdict of success may do everything.
catalog::verdict role_of_author(const node_context& n, std::string_view client_id,
                                const WillAuthor& a) {
  const settings& s = n.in_force();
  if (!a.ca_id().empty())
    if (const char* why = catalog::certificates::of_this_node().revocation(a.ca_id(), a.serial()))
      return author_is_gone(why);
  switch (a.login()) {
    case WillAuthor::PRODUCT_CERTIFICATE:
      if (!s.product) return author_is_gone("product.topics was removed");
      return {.role = s.product->role()};
    case WillAuthor::PRODUCT_KEY:
      return role_of_product_key(s, a);
    case WillAuthor::CATALOG_USER:
    case WillAuthor::DEVICE_CREDENTIAL:
      return role_in_catalog(n, client_id, a);
    case WillAuthor::EXTERNAL:
      // Topics from the authentication service were checked at CONNECT, and cannot have changed.
      if (a.role() == catalog::own_role(a.user())) return {};
      break;
    case WillAuthor::CONFIGURED_USER:
      if (!s.users || !s.users->has(a.user())) return author_is_gone("its user was removed");
      break;
    default:
      break;
  }
  if (!s.roles) return {};
  return role_named(s, a.role().empty() ? s.roles->role_of(a.user()) : a.role());
}

}  // namespace

core::shared_text describe_author(const node_context& n, const identity& who,
                                  const std::optional<net::peer_certificate>& certificate,
                                  const connect_request& r) {
  const settings& s = n.in_force();
  WillAuthor a;
  a.set_login(kind_of_login(s, who));
  if (who.is_checked) a.set_user(who.user_name);
  if (who.role) a.set_role(who.role->name());
  a.set_key_fingerprint(r.key_fingerprint);
  if (certificate) {
    a.set_ca_id(certificate->ca_id);
    a.set_serial(certificate->serial);
  }
  a.set_process(id_of_this_process());
  a.set_changes_seen(r.changes_seen);
  if (r.last_will && who.with && !who.with->all().empty())
    set_tokens(s, {r.client_id, who.user_name}, *r.last_will, *who.with, a);
  return core::shared_text(a.SerializeAsString());
}

core::shared_text author_with_tokens(const settings& s, const core::topic_user& who,
                                     const core::will& w, const access::tokens& tokens) {
  WillAuthor a;
  if (!parse_author(w.author, a)) return w.author;
  set_tokens(s, who, w, tokens, a);
  return core::shared_text(a.SerializeAsString());
}

std::string why_will_is_denied(const node_context& n, std::string_view client_id,
                               const core::shared_text& author, const mqtt::message& will) {
  if (will.topic().starts_with("$SYS/")) return "only the node publishes to $SYS";
  const uint32_t payload_bytes_max = n.limits().payload_bytes_max();
  if (payload_bytes_max != 0 && will.payload().size() > payload_bytes_max)
    return "its payload exceeds limits.payload_bytes_max";
  if (author.empty()) return {};  // stored or sent by version 0.3
  WillAuthor a;
  if (!parse_author(author, a)) return "the record of its client's login is damaged";
  const catalog::verdict v = role_of_author(n, client_id, a);
  if (v.code != mqtt::reason::success) return v.why;
  if (!v.role || !v.role->enforced()) return {};
  const auto answer = access::rights(v.role, {client_id, a.user()})
                          .may_publish(will.topic(), will.qos(), will.retain());
  return answer.allowed ? std::string() : explain(answer);
}

}  // namespace dunlin
