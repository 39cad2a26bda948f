#include "broker/access/authenticate.hpp"

#include <utility>

namespace dunlin::access {

using mqtt::reason;

namespace {

// A client of the product.
verdict authenticate(const mqtt::connect& c, const product_login& l, const policy& p) {
  const std::string_view password = c.password.value_or("");
  verdict good{.user = l.key, .is_checked = true, .role = p.product->role()};
  if (l.mode == "Signature" && p.product->is_signature(l.key, c.client_id, password)) return good;
  if (l.mode == "Token" && p.product->has(l.key)) {
    tokens t;
    const auto fault = t.log_in(password, p.product->secret_of(l.key), p.now_ms);
    if (fault == tokens::expired) return {reason::bad_user_name_or_password, "a token has expired"};
    good.role = p.product->confine(*t.role());
    good.with = std::make_shared<const tokens>(std::move(t));
    if (fault == tokens::fine) return good;
  }
  if (l.mode == "DeviceCredential" && p.catalog) return {.late = true};
  return {reason::bad_user_name_or_password, wrong_password};
}

}  // namespace

verdict authenticate(const mqtt::connect& c, const policy& p, std::string_view certificate_user) {
  const bool with_users = p.users && !p.users->empty();
  if (c.props.authentication_method) {
    if (*c.props.authentication_method != scram_method)
      return {reason::bad_authentication_method, "the authentication method is not SCRAM-SHA-256"};
    if (!with_users)
      return {reason::bad_authentication_method,
              "access.users is empty, so SCRAM has no users to authenticate"};
    return {.exchange = true};
  }
  if (!certificate_user.empty()) return {.user = certificate_user, .is_checked = true};
  if (p.product)
    if (const auto login = parse_product_login(c.user_name.value_or("")))
      return authenticate(c, *login, p);
  if (c.user_name && with_users) {
    const std::string_view password = c.password.value_or("");
    const auto answer = p.users->compare(*c.user_name, password);
    if (answer == user_table::answer::right ||
        p.users->is_signature(*c.user_name, c.client_id, password))
      return {.user = *c.user_name, .is_checked = true};
    if (answer == user_table::answer::wrong && !p.catalog)
      return {reason::bad_user_name_or_password, wrong_password};
    return {.late = true};
  }
  if (p.catalog && (c.user_name || c.password)) return {.late = true};
  if (!p.anonymous)
    return {reason::not_authorized,
            "the client has no login, and access.anonymous does not admit it"};
  return {.user = c.user_name.value_or("")};
}

}  // namespace dunlin::access
