#include "broker/access/rights.hpp"

#include <algorithm>
#include <utility>

#include "base/recent_troubles.hpp"
#include "broker/mqtt/compare_filters.hpp"
#include "broker/mqtt/topic.hpp"

namespace dunlin::access {

namespace {

constexpr std::string_view between = "@@@";  // a group ID and the rest of the client ID

bool is_p2p(std::string_view filter) {
  const size_t slash = filter.find('/');
  return slash != std::string_view::npos && filter.substr(slash + 1, 3) == "p2p" &&
         (filter.size() == slash + 4 || filter[slash + 4] == '/');
}

bool is_for_one_client(std::string_view topic) {
  return is_p2p(topic) && topic.size() > topic.find('/') + std::string_view("/p2p/").size();
}

std::string missing_p2p_rule(const decision& d) {
  const std::string& filter = d.by->filter;
  const size_t first = filter.find('/'), second = filter.find('/', first + 1);
  return "{filter: \"" + filter.substr(0, first) + "/p2p" +
         (second == std::string::npos ? "/#" : filter.substr(second)) + "\", allow: publish}";
}

decision within_claim(const decision& of_role, decision of_claim) {
  of_claim.by_claim = true;
  return of_role.allowed && !of_claim.allowed ? of_claim : of_role;
}

}  // namespace

std::string_view owner_of(std::string_view client_id) {
  const size_t at = client_id.rfind(between);
  return at == std::string_view::npos ? client_id : client_id.substr(at + between.size());
}

std::string explain(const decision& d) {
  if (d.out_of_scope) return "the topic is outside product.topics";
  if (d.by_claim) return "the claim acl of its token does not allow it";
  if (!d.by) return "no matching ACL rule";
  if (d.lacks_p2p_rule)
    return "the ACL rule \"" + d.by->filter + "\" allows no point-to-point messages. Hint: add " +
           missing_p2p_rule(d);
  return "the ACL rule \"" + d.by->filter + (d.is_permitted() ? "\" allows it" : "\" denies it");
}

void note_p2p_denial(const role& r, const decision& d) {
  if (!d.lacks_p2p_rule || d.is_tolerated || !r.enforced()) return;
  const std::string who = d.by_claim ? "tokens with a claim acl" : "role " + r.name();
  note_trouble(
      {"access", "point-to-point messages of " + who + " were denied",
       "a wildcard does not allow them; if they are intended, add " + missing_p2p_rule(d)});
}

// -- a role ---------------------------------------------------------------------

role::role(role_lines lines, std::vector<std::string> closed_groups)
    : name_(std::move(lines.name)),
      any_client_id_(lines.any_client_id),
      enforced_(lines.enforced),
      ends_connection_(lines.ends_connection),
      publishes_anywhere_(lines.publishes_anywhere),
      p2p_by_wildcard_(lines.p2p_by_wildcard),
      tolerates_any_id_(lines.tolerates_any_id),
      disconnects_v3_(lines.disconnects_v3),
      closed_groups_(std::move(closed_groups)) {
  add(std::move(lines.rights));
  own_denials_ = static_cast<uint32_t>(denials_.size());
  own_permissions_ = static_cast<uint32_t>(permissions_.size());
}

void role::add(std::vector<right> more) {
  for (right& r : more) {
    line l;
    const auto shared = mqtt::parse_shared(r.filter);
    if (shared) l.group = shared->group;
    l.filter = shared ? shared->filter : std::string_view(r.filter);
    l.pattern = core::topic_pattern(l.filter, 0);
    l.has_placeholder = l.pattern.has_placeholder();
    l.is_p2p = is_p2p(l.filter);
    looks_at_packets_ |= r.publish && (!r.retain || r.qos_max < 2);
    l.written = std::move(r);
    (l.written.allows ? permissions_ : denials_).push_back(std::move(l));
  }
  size_t places = 0;
  for (line& l : permissions_)
    if (l.has_placeholder) l.place = places++;
}

role role::extended_by(std::vector<right> more) const {
  role copy = *this;
  copy.add(std::move(more));
  std::erase_if(copy.closed_groups_, [&](const std::string& g) { return copy.names_group(g); });
  return copy;
}

bool role::is_extended() const {
  return denials_.size() > own_denials_ || permissions_.size() > own_permissions_;
}

role role::without_extension() const {
  role copy = *this;
  copy.denials_.erase(copy.denials_.begin() + own_denials_, copy.denials_.end());
  copy.permissions_.erase(copy.permissions_.begin() + own_permissions_, copy.permissions_.end());
  return copy;
}

role role::confined_to(std::vector<std::string> scope) const {
  role copy = *this;
  copy.scope_ = std::move(scope);
  copy.p2p_by_wildcard_ = true;
  return copy;
}

role role::for_devices(std::vector<std::string> scope) const {
  role copy = *this;
  copy.scope_ = std::move(scope);
  copy.tolerates_ = !enforced_;
  copy.is_for_devices_ = copy.enforced_ = copy.any_client_id_ = copy.ends_connection_ = true;
  return copy;
}

role_ptr role::narrowed(const role_ptr& r, role_ptr claim) {
  role copy = r ? *r : role(role_lines{.any_client_id = true});
  copy.refuses_nothing_ = !r;
  copy.tolerates_ = copy.tolerates_any_id_ = !copy.enforced_;
  copy.enforced_ = true;
  copy.claim_ = std::move(claim);
  return std::make_shared<const role>(std::move(copy));
}

decision role::refusal(decision d) const {
  if (refuses_nothing_) return {.allowed = true};
  d.allowed = d.is_tolerated = tolerates_;
  return d;
}

bool role::scope_has_topic(std::string_view topic) const {
  return !scope_ || std::ranges::any_of(
                        *scope_, [&](const std::string& s) { return mqtt::matches(s, topic); });
}

bool role::scope_covers(std::string_view filter) const {
  return !scope_ || std::ranges::any_of(
                        *scope_, [&](const std::string& s) { return mqtt::covers(s, filter); });
}

bool role::names_group(std::string_view group) const {
  return std::ranges::find(permissions_, group, &line::group) != permissions_.end();
}

bool role::permits_id(const core::topic_user& who) const {
  return any_client_id_ || (!who.user_name.empty() && owner_of(who.client_id) == who.user_name);
}

std::string role::make_id(std::string unique, std::string_view user_name) const {
  std::string owned = unique;
  owned.append(between).append(user_name);
  return !user_name.empty() && owner_of(owned) == user_name ? owned : unique;
}

// -- the rights of a client -----------------------------------------------------

// A name must not open topics that begin with '$', or those of single clients ({parent}/p2p/...).
rights::rights(role_ptr r, const core::topic_user& who) : role_(std::move(r)) {
  if (role_->claim_) claim_ = std::make_shared<const rights>(role_->claim_, who);
  core::topic_user fitting;
  if (core::topic_pattern::fits(who.client_id)) fitting.client_id = who.client_id;
  if (core::topic_pattern::fits(who.user_name)) fitting.user_name = who.user_name;
  for (const role::line& l : role_->permissions_) {
    if (!l.has_placeholder) continue;
    std::string& filled = filled_.emplace_back();
    if (!l.pattern.fill(fitting, filled) || (filled[0] == '$' && l.filter[0] != '$') ||
        (is_p2p(filled) && !l.is_p2p))
      filled.clear();
  }
}

std::string_view rights::filter_of(const role::line& l) const {
  return l.has_placeholder && l.written.allows ? filled_[l.place] : l.filter;
}

decision rights::may_publish(std::string_view topic, uint8_t qos, bool retain) const {
  const decision d = publish_by_role(topic, qos, retain);
  return claim_ ? within_claim(d, claim_->may_publish(topic, qos, retain)) : d;
}

decision rights::may_subscribe(std::string_view filter) const {
  const decision d = subscribe_by_role(filter);
  return claim_ ? within_claim(d, claim_->may_subscribe(filter)) : d;
}

decision rights::publish_by_role(std::string_view topic, uint8_t qos, bool retain) const {
  if (!role_->scope_has_topic(topic)) return {.out_of_scope = true};
  for (const role::line& d : role_->denials_)
    if (d.written.publish && mqtt::matches(d.filter, topic))
      return role_->refusal({.by = &d.written});
  const right* wildcard = nullptr;
  for (const role::line& p : role_->permissions_) {
    if (!p.written.publish || !p.group.empty() || qos > p.written.qos_max ||
        (retain && !p.written.retain) || !mqtt::matches(filter_of(p), topic))
      continue;
    if (p.is_p2p || role_->p2p_by_wildcard_ || !is_for_one_client(topic) || p.filter == "#")
      return {true, &p.written};
    wildcard = &p.written;
  }
  if (role_->publishes_anywhere_) return {.allowed = true};
  return role_->refusal({.by = wildcard, .lacks_p2p_rule = wildcard != nullptr});
}

decision rights::subscribe_by_role(std::string_view filter) const {
  const auto shared = mqtt::parse_shared(filter);
  if (shared) filter = shared->filter;
  if (!role_->scope_covers(filter)) return {.out_of_scope = true};
  for (const role::line& d : role_->denials_)
    if (d.written.subscribe && mqtt::overlaps(d.filter, filter))
      return role_->refusal({.by = &d.written});
  const auto& closed = role_->closed_groups_;
  if (shared && std::find(closed.begin(), closed.end(), shared->group) != closed.end())
    return role_->refusal({});
  for (const role::line& p : role_->permissions_)
    if (p.written.subscribe && (p.group.empty() || (shared && p.group == shared->group)) &&
        mqtt::covers(filter_of(p), filter))
      return {true, &p.written};
  return role_->refusal({});
}

bool rights::may_receive(std::string_view topic, bool is_p2p) const {
  if (!role_->scope_has_topic(topic) || (claim_ && !claim_->may_receive(topic, is_p2p)))
    return false;
  const auto applies = [&](const role::line& l) {
    return l.written.subscribe && mqtt::matches(filter_of(l), topic);
  };
  return is_p2p || role_->tolerates_ || role_->refuses_nothing_ ||
         (std::ranges::none_of(role_->denials_, applies) &&
          std::ranges::any_of(role_->permissions_, applies));
}

}  // namespace dunlin::access
