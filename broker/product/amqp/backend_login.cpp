#include "broker/product/amqp/backend_login.hpp"

#include "base/crypto.hpp"
#include "base/log.hpp"
#include "broker/access/catalog/accounts.hpp"

namespace dunlin::amqp {
namespace {

struct login_name {
  std::string instance, key;
};
// The parts of "0:INSTANCE:KEY[:TOKEN]".
login_name read_login_name(std::string_view user) {
  const std::string text = crypto::from_base64(user).value_or("");
  const size_t first = text.find(':'), second = text.find(':', first + 1);
  if (first == std::string::npos || second == std::string::npos) return {};
  const size_t begin = second + 1;
  return {text.substr(first + 1, second - first - 1),
          text.substr(begin, text.find(':', begin) - begin)};
}

// The SDKs sign milliseconds since 1970. A device signs its client ID in the same way, and that
// password must not open the queues of the backends.
bool is_time(std::string_view text) {
  return text.size() == 13 && text.find_first_not_of("0123456789") == std::string_view::npos;
}

std::optional<backend> from_catalog(const std::string& name, const event::log_in& l,
                                    const settings& s, const catalog::store& items) {
  const auto found = items.find("user/" + name);
  if (!found.ok()) return {};
  const catalog::User user = found->value_or(catalog::Item()).user();
  if (!user.hash().empty())
    log::warn("amqp_signature_unusable", {{"user", name}, {"why", catalog::cause_hashed_secret}});
  if (!crypto::equal(access::sign(user.secret(), l.sign_key), l.password) || user.secret().empty())
    return {};
  catalog::login here;
  here.roles = s.roles;
  here.product = s.product;
  const catalog::verdict v = let_in(user, here);
  if (v.code != mqtt::reason::success) return {};
  return backend{name, true, v.role};
}

}  // namespace

std::optional<backend> log_in(const event::log_in& l, const settings& s,
                              const catalog::store* items) {
  const login_name given = read_login_name(l.user);
  backend b{given.key};
  if (b.name.empty() || !is_time(l.sign_key)) return {};
  if (s.product && !s.product->is_instance(given.instance)) return {};
  if (!l.custom) {
    if (!s.product || !s.product->is_signature(b.name, l.sign_key, l.password)) return {};
    b.role = s.product->role();
    return b;
  }
  if (items && !(s.users && s.users->has(b.name))) return from_catalog(b.name, l, s, *items);
  if (!s.users || !s.users->is_signature(b.name, l.sign_key, l.password)) return {};
  b.is_user = true;
  if (!s.roles) return b;
  b.role = s.roles->find(s.roles->role_of(b.name));
  if (!b.role && s.roles->enforced()) return {};
  return b;
}

bool backend::may_publish(std::string_view topic) const {
  if (!role || !role->enforced()) return true;
  const access::decision d = access::rights(role, {{}, name}).may_publish(topic, 1, false);
  note_p2p_denial(*role, d);
  return d.allowed;
}

bool backend::may_read(std::string_view filter) const {
  return !role || !role->enforced() ||
         access::rights(role, {{}, name}).may_subscribe(filter).allowed;
}

}  // namespace dunlin::amqp
