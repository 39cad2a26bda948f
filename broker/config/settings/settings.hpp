// Everything that may change while the node runs, as one immutable snapshot.
//
// Made from the configuration (to_settings() in broker/config) and put in force by
// node_context::put(). Every reactor reads it through present_settings::in_force(). A snapshot
// lives until the last one who uses it lets go.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "broker/access/product_keys.hpp"
#include "broker/access/role_changes.hpp"
#include "broker/access/roles.hpp"
#include "broker/access/users.hpp"
#include "broker/config/settings/topic_settings.hpp"
#include "broker/core/outgoing.hpp"
#include "broker/guard/limits.hpp"
#include "broker/mqtt/reason.hpp"
#include "proto/config.pb.h"

namespace dunlin {

struct settings {
  proto::Limits limits = {};
  proto::Mqtt mqtt = {};
  proto::Commands commands = {};
  bool reserves_credential_ids = false;
  bool counts_amqp_disconnects = false;
  bool purges_on_reload = false;
  bool external_grants = false;  // then there are roles
  bool accepts_jwts = false;
  std::string external_prefix = {};
  proto::Trace trace = {};
  bool anonymous = true;                                  // clients without credentials are let in
  bool admits_certificates = false;                       // likewise, if they have a certificate
  std::map<std::string, bool> anonymous_at = {};          // the same for one listener
  std::set<std::string> anonymous_with_certificate = {};  // listeners where that lets them in
  std::set<std::string> without_certificate_users = {};   // listeners without tls.user_name_from
  std::shared_ptr<const access::user_table> users = {};   // null: none
  std::shared_ptr<const access::role_table> roles = {};   // null: everybody may do everything
  std::shared_ptr<const access::product_keys> product = {};  // null: none
  guard::policy guard = {};                                  // bans, rates, overload
  topic_settings topics = {};
  std::vector<access::role_version> former_roles = {};  // a reload sets them; the oldest is first
  bool selects = false;  // a message without a trace context may get an ID
  // node_context::put() sets these two.
  bool observes = false;          // history or OpenTelemetry is on
  bool inspects_publish = false;  // `observes` or topics.rewrite

  bool lets_anonymous_in(const std::string& listener, bool has_certificate = false) const {
    if (has_certificate && anonymous_with_certificate.contains(listener)) return true;
    const auto it = anonymous_at.find(listener);
    return it == anonymous_at.end() ? anonymous || (has_certificate && admits_certificates)
                                    : it->second;
  }
  bool is_name_of_external_user(std::string_view user) const {
    return !external_prefix.empty() && user.starts_with(external_prefix);
  }
  // Without a cap, only the store bounds a stored queue (core/queue_room.hpp).
  bool has_queue_cap() const {
    return limits.has_queue_messages_max() || limits.has_queue_bytes_max() ||
           limits.queue_full() == proto::Limits::DROP_OLDEST;
  }
  core::outgoing::limits queue() const {
    return {limits.queue_messages_max(), limits.queue_bytes_max(), limits.queue_qos0()};
  }
  // The reason for a client that has to go because this node drains: it is sent to another server
  // when mqtt.server_reference names one.
  mqtt::reason leave_code(mqtt::reason without_reference) const {
    if (mqtt.server_reference().empty()) return without_reference;
    return mqtt.server_moved() ? mqtt::reason::server_moved : mqtt::reason::use_another_server;
  }
  // Empty when the node gives none.
  std::string response_information(std::string_view client_id) const {
    std::string s = mqtt.response_topic_prefix();
    for (size_t at = s.find("%c"); at != std::string::npos;
         at = s.find("%c", at + client_id.size()))
      s.replace(at, 2, client_id);
    return s;
  }
};
using settings_ptr = std::shared_ptr<const settings>;

}  // namespace dunlin
