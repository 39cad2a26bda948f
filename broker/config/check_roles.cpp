#include <algorithm>

#include "broker/access/roles.hpp"
#include "broker/config/check.hpp"
#include "broker/core/topic_pattern.hpp"
#include "broker/mqtt/compare_filters.hpp"
#include "broker/mqtt/topic.hpp"

namespace dunlin::configuration {
namespace {

using proto::TopicRight;

bool has_role(const proto::Access& a, std::string_view name) {
  return std::any_of(a.roles().begin(), a.roles().end(),
                     [&](const proto::Role& r) { return r.name() == name; });
}

void check_filter(const checker& k, const TopicRight& r, const std::string& path) {
  const core::topic_pattern pattern(r.filter(), 0);
  const auto shared = mqtt::parse_shared(r.filter());
  if (!mqtt::valid_topic_filter(pattern.example()))
    return k.fault(path + ".filter", '"' + r.filter() + "\" is not a topic filter",
                   "for example \"home/+/on\" or \"devices/%u/#\"");
  check_placeholders(k, path + ".filter", r.filter());
  if (shared && core::topic_pattern(shared->group, 0).has_placeholder())
    k.fault(path + ".filter", "the group of a shared subscription cannot contain a placeholder",
            "write its name");
  if (r.deny() == TopicRight::NONE) return;
  if (pattern.has_placeholder())
    k.fault(path + ".filter", "a deny rule cannot contain a placeholder",
            "it would not apply to clients whose name is not valid in a topic");
  if (shared)
    k.fault(
        path + ".filter", "a deny rule cannot name a shared subscription group",
        "deny the filter behind $share/GROUP/, or name the group in the roles that may join it");
}

void check_right(const checker& k, const TopicRight& r, const std::string& path) {
  check_filter(k, r, path);
  const bool denies = r.deny() != TopicRight::NONE;
  if (denies == (r.allow() != TopicRight::NONE))
    k.fault(path + (r.has_allow() ? ".allow" : ".deny"), "an ACL rule must either allow or deny",
            "write allow or deny, with all, publish or subscribe");
  if ((r.has_retain() || r.has_qos_max()) && (denies || r.allow() == TopicRight::SUBSCRIBE))
    k.fault(path + (r.has_retain() ? ".retain" : ".qos_max"),
            "applies only to an ACL rule that allows publishing", "remove it");
}

std::string_view without_group(std::string_view filter) {
  const auto shared = mqtt::parse_shared(filter);
  return shared ? shared->filter : filter;
}

bool is_denied(const proto::Role& role, std::string_view filter, TopicRight::Act act) {
  return std::ranges::any_of(role.topics(), [&](const TopicRight& d) {
    return (d.deny() == act || d.deny() == TopicRight::ALL) && mqtt::covers(d.filter(), filter);
  });
}

void warn_of_cancelled_permission(const checker& k, const proto::Role& role, const TopicRight& r,
                                  const std::string& path) {
  const std::string_view filter = without_group(r.filter());
  // The rule of a shared subscription never allows publishing.
  const bool means_publish = r.allow() != TopicRight::SUBSCRIBE && filter == r.filter();
  const bool means_subscribe = r.allow() != TopicRight::PUBLISH;
  const bool publishes = means_publish && !is_denied(role, filter, TopicRight::PUBLISH);
  const bool subscribes = means_subscribe && !is_denied(role, filter, TopicRight::SUBSCRIBE);
  if (publishes == means_publish && subscribes == means_subscribe) return;

  std::string what = "nothing", otherwise;
  if (publishes || subscribes) {
    what = publishes ? "no subscriptions" : "no publishing";
    otherwise = ". If you intend that, write allow: ";
    otherwise += publishes ? "publish" : "subscribe";
  }
  k.warn(path + ".filter", '"' + r.filter() + "\" allows " + what +
                               ", because a deny rule of this role covers it and always takes "
                               "precedence. Remove the deny rule: what no rule allows is denied "
                               "anyway" +
                               otherwise);
}

bool role_may_subscribe(const proto::Role& role, std::string_view filter) {
  const auto applies = [](TopicRight::Act act) {
    return act == TopicRight::SUBSCRIBE || act == TopicRight::ALL;
  };
  bool is_allowed = false;
  for (const TopicRight& r : role.topics()) {
    if (applies(r.deny()) && mqtt::overlaps(r.filter(), without_group(filter))) return false;
    is_allowed |=
        r.deny() == TopicRight::NONE && applies(r.allow()) &&
        (mqtt::covers(r.filter(), without_group(filter)) || mqtt::covers(r.filter(), filter));
  }
  return is_allowed;
}

// An automatic subscription needs no permission, so "rooms/#" opens every room to every client.
void warn_of_automatic_subscription(const checker& k, int i) {
  const std::string& filter = k.config.topics().auto_subscribe(i).filter();
  if (!mqtt::valid_topic_filter(filter) || !mqtt::has_wildcard(filter) ||
      core::topic_pattern(filter, 0).has_placeholder())
    return;
  for (const proto::Role& role : k.config.access().roles())
    if (!role_may_subscribe(role, filter))
      return k.warn("topics.auto_subscribe." + std::to_string(i) + ".filter",
                    "every client receives \"" + filter + "\", although the role \"" + role.name() +
                        "\" may not subscribe to it: automatic subscriptions need no permission. "
                        "Put %u or %c into the filter, or allow it in that role");
}

void check_role(const checker& k, int i) {
  const auto& all = k.config.access().roles();
  const proto::Role& r = all[i];
  const std::string path = "access.roles." + std::to_string(i);
  if (r.name().empty()) k.fault(path + ".name", "a role needs a name", "for example \"backend\"");
  for (int j = 0; j < i; ++j)
    if (!r.name().empty() && all[j].name() == r.name())
      k.fault(path + ".name",
              "the name \"" + r.name() + "\" is taken by access.roles." + std::to_string(j),
              "give each role its own name");
  for (int t = 0; t < r.topics_size(); ++t) {
    const std::string at = path + ".topics." + std::to_string(t);
    check_right(k, r.topics(t), at);
    if (r.topics(t).deny() != TopicRight::NONE || r.topics(t).allow() == TopicRight::NONE) continue;
    warn_of_cancelled_permission(k, r, r.topics(t), at);
  }
}

void check_role_of_user(const checker& k, int i) {
  const auto& u = k.config.access().users(i);
  const std::string key = "access.users." + std::to_string(i) + ".role";
  if (!has_role(k.config.access(), u.role()))
    k.fault(key, "there is no role \"" + u.role() + '"',
            u.has_role()
                ? "add it to access.roles"
                : "give the user a role, or add this role, which is the default for users");
}

void check_device_role(const checker& k) {
  const proto::Product& p = k.config.product();
  const std::string key = "product.device_role";
  const std::string missing =
      "is missing, so a device credential without a role could read and command every device";
  const std::string hint =
      "name one of access.roles. To allow all of product.topics, as the cloud service does, write "
      "product: {device_role: \"\"}";
  if (k.is_blank("product", "device_role"))
    k.fault(key, "has no value", hint);
  else if (!p.device_role().empty() && !has_role(k.config.access(), p.device_role()))
    k.fault(key, "there is no role \"" + p.device_role() + '"', "add it to access.roles");
  else if (!p.has_device_role() && !p.keys().empty())
    k.fault(key, missing, hint);
  else if (!p.has_device_role() && !p.topics().empty())
    k.warn(key, missing + ". Hint: " + hint);
}

}  // namespace

void check_roles(const checker& k) {
  const auto& a = k.config.access();
  if (k.is_blank("access", "roles"))  // a half-written file must not open the node
    k.fault("access.roles", "has no value",
            "list the roles; [] means that everybody may do everything");
  for (int i = 0; i < a.roles_size(); ++i) check_role(k, i);
  if (k.wrong.empty())  // the roles' filters are valid
    for (int i = 0; i < k.config.topics().auto_subscribe_size(); ++i)
      warn_of_automatic_subscription(k, i);
  for (int i = 0; i < a.users_size(); ++i)
    if (a.roles_size() > 0 || a.users(i).has_role()) check_role_of_user(k, i);
  check_device_role(k);
  if (a.roles_size() > 0 && a.anonymous() && !has_role(a, access::anonymous_role))
    k.warn(
        "access.roles",
        "clients without a user name are refused, because there is no role \"anonymous\": add it, "
        "or set access.anonymous: false");
}

}  // namespace dunlin::configuration
