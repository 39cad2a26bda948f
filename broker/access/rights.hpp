// What a client may do, by its role (access.roles): which client ID it may use, where it may
// publish, and what it may subscribe to.
//
// Pure. A role does not change once it is made, so all reactors share it. A denial wins over every
// permission: the order of the rights has no meaning. What no right allows is refused.
//
//   auto r = std::make_shared<role>(role_lines{.name = "default", .rights = {{"+/%u/#"}}});
//   rights lamp(r, {.client_id = "lamp1", .user_name = "lamp1"});
//   lamp.may_publish("home/lamp1/on", 1, false).allowed;  // true
//   lamp.may_subscribe("home/+/on").allowed;              // false
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/core/topic_pattern.hpp"

namespace dunlin::access {

enum class act : uint8_t { connect, publish, subscribe };
constexpr std::string_view to_string(act a) {
  return a == act::connect ? "connect" : a == act::publish ? "publish" : "subscribe";
}

// A topic filter and what one may do there. A permission may have %u for the user name and %c for
// the client ID. "$share/GROUP/FILTER" is for subscriptions of that group alone.
struct right {
  std::string filter = {};
  bool allows = true;
  bool publish = true, subscribe = true;
  // Of a permission to publish.
  bool retain = true;
  uint8_t qos_max = 2;
};

// A role as it is written.
struct role_lines {
  std::string name = {};
  bool any_client_id = false;  // else only those that belong to the client's user
  std::vector<right> rights = {};
  bool enforced = true;             // else the node only tells what it would refuse
  bool ends_connection = false;     // what it refuses ends the connection
  bool publishes_anywhere = false;  // publishing needs no permission, but denials apply
  bool p2p_by_wildcard = false;     // as in Alibaba Cloud, "parent/#" includes parent/p2p/...
  bool tolerates_any_id = false;    // the rights are enforced, but `any_client_id` is not yet
  bool disconnects_v3 = false;      // a denied message ends a connection of MQTT 3.x
};

struct decision {
  bool allowed = false;
  const right* by = nullptr;  // null: no right allows it
  bool out_of_scope = false;
  bool lacks_p2p_rule = false;  // `by` matches a point-to-point topic, but only with a wildcard
  bool is_tolerated = false;    // `allowed` only because the role is not enforced yet
  bool by_claim = false;        // the role allows it, but the token's claim does not

  bool is_permitted() const { return allowed && !is_tolerated; }
};
std::string explain(const decision& d);

// The name of the user that a client ID belongs to: USER or GROUP@@@USER.
std::string_view owner_of(std::string_view client_id);

class role;
using role_ptr = std::shared_ptr<const role>;

class role {
 public:
  // It has no access to the shared subscriptions of `closed_groups`.
  explicit role(role_lines lines, std::vector<std::string> closed_groups = {});

  const std::string& name() const { return name_; }
  bool enforced() const { return enforced_; }
  bool ends_connection() const { return ends_connection_; }
  bool disconnects_v3() const { return disconnects_v3_; }
  // A copy that allows nothing outside these filters, whatever its permissions say. It confines the
  // clients of the product to product.topics.
  role confined_to(std::vector<std::string> scope) const;
  bool is_confined() const { return scope_.has_value(); }
  // A confined copy for device credentials, which are bound to their client IDs. The scope is
  // always enforced. Within it, a role that is not enforced tolerates what it would refuse.
  role for_devices(std::vector<std::string> scope) const;
  bool is_for_devices() const { return is_for_devices_; }
  // Allows only what both allow; a null `r` allows everything. The claim, a token's ACL, is always
  // enforced. Within it, a role that is not enforced tolerates what it would refuse.
  static role_ptr narrowed(const role_ptr& r, role_ptr claim);
  const role_ptr& claim() const { return claim_; }  // null: it is not narrowed
  // A copy with further rights: the grants of one user.
  role extended_by(std::vector<right> more) const;
  bool is_extended() const;
  // A copy without those rights. Only for a role without closed groups.
  role without_extension() const;
  // Whether a permission is for "$share/GROUP/...".
  bool names_group(std::string_view group) const;
  // A user owns the client IDs USER and GROUP@@@USER.
  bool permits_id(const core::topic_user& who) const;
  bool tolerates_any_id() const { return tolerates_any_id_; }
  bool may_use_id(const core::topic_user& who) const {
    return tolerates_any_id_ || permits_id(who);
  }
  // Makes a client ID of `unique` that its user may use again.
  std::string make_id(std::string unique, std::string_view user_name) const;

 private:
  friend class rights;
  struct line {
    right written;
    std::string group, filter;    // parts of written.filter
    core::topic_pattern pattern;  // the same filter, if it has placeholders
    bool has_placeholder = false;
    size_t place = 0;     // in rights::filled_, if it has placeholders
    bool is_p2p = false;  // it names {parent}/p2p/...
  };

  void add(std::vector<right> more);
  decision refusal(decision d) const;
  bool scope_has_topic(std::string_view topic) const;
  bool scope_covers(std::string_view filter) const;

  std::string name_;
  bool any_client_id_, enforced_, ends_connection_;
  bool publishes_anywhere_, p2p_by_wildcard_, tolerates_any_id_, disconnects_v3_;
  bool refuses_nothing_ = false;  // only its claim does
  bool looks_at_packets_ = false, is_for_devices_ = false, tolerates_ = false;
  uint32_t own_denials_ = 0, own_permissions_ = 0;  // the rest came with extended_by()
  std::vector<line> denials_, permissions_;
  std::vector<std::string> closed_groups_;
  std::optional<std::vector<std::string>> scope_;  // none: all topics
  role_ptr claim_;
};

// For `dunlin status`. Does nothing unless the role is enforced and `d` has lacks_p2p_rule.
void note_p2p_denial(const role& r, const decision& d);

// The rights of one client.
class rights {
 public:
  // A user name that nobody has checked must be empty.
  rights(role_ptr r, const core::topic_user& who);

  // Only "#", or a rule that names p2p, allows {parent}/p2p/{clientId}.
  decision may_publish(std::string_view topic, uint8_t qos, bool retain) const;
  // One permission must cover all of the filter, and no denial may overlap it.
  decision may_subscribe(std::string_view filter) const;
  // Whether some permitted subscription could match the topic. A message to {parent}/p2p/... needs
  // no subscription, so only the scope applies to it.
  bool may_receive(std::string_view topic, bool is_p2p) const;
  // Whether two messages to one topic may have different answers, because of QoS or retain flag.
  bool look_at_packets() const { return role_->looks_at_packets_; }
  const access::role& role() const { return *role_; }
  const role_ptr& shared_role() const { return role_; }

 private:
  std::string_view filter_of(const role::line& l) const;
  decision publish_by_role(std::string_view topic, uint8_t qos, bool retain) const;
  decision subscribe_by_role(std::string_view filter) const;

  role_ptr role_;
  std::shared_ptr<const rights> claim_;  // those of role::claim()
  // The permissions that have placeholders, filled in. Empty: that one is not for this client.
  std::vector<std::string> filled_;
};

}  // namespace dunlin::access
