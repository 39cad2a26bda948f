#include "broker/session/subscriber/subscription_packets.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include "broker/session/client.hpp"
#include "broker/session/command_link.hpp"
#include "broker/session/connect/changed_rights.hpp"
#include "broker/session/connect/withheld.hpp"
#include "broker/session/replies.hpp"
#include "broker/session/subscriber/subscriptions.hpp"
#include "broker/session/topic_rules.hpp"

namespace dunlin {

using mqtt::packet_type;
using mqtt::reason;

namespace {

bool has_subscription(session_base& s, const mqtt::subscribe_entry& e, uint32_t id) {
  const auto found = s.state().subscriptions().find(e.filter);
  return found != s.state().subscriptions().end() && found->second.options == e.options &&
         found->second.id == id;
}

void send_response(client& c, const pending_answers::answer& a) {
  if (send_answer(c.owner(), a, c.wants_reasons()))
    c.owner().connection()->changed();
  else
    c.fail(reason::packet_too_large, "the response exceeds the client's maximum packet size");
}

}  // namespace

bool subscription_packets::on_subscribe(client& c, const mqtt::frame& f) {
  client_host& session = c.owner();
  auto result = mqtt::decode_subscribe(f, session.state().to_client.client().ver);
  if (const auto* m = std::get_if<mqtt::malformed>(&result)) return c.fail(m->code, m->why);
  const mqtt::subscribe& s = *std::get_if<mqtt::subscribe>(&result);
  if (s.props.subscription_identifier && !c.has_subscription_ids())
    return c.fail(reason::subscription_identifiers_not_supported,
                  "the listener has subscription_identifiers: false");
  c.send_batches();  // the shards see what the client sent before first
  const reply_to token{reply_to::part::client, answers_.next_token()};
  pending_answers::answer a{packet_type::suback, s.packet_id};
  const uint32_t id = s.props.subscription_identifier.value_or(0);
  for (auto e : s.entries) {
    std::string buffer;
    reason code = reason::success;
    if (!change_filter(session.node().in_force(), session.user(), e.filter, buffer)) {
      code = reason::topic_filter_invalid;
    } else if (c.login() && !c.login()->may_subscribe(e.filter)) {
      code = reason::not_authorized;
      if (a.forbidden.empty()) a.forbidden = e.filter;
    }
    // A bridge passes on what it gets: its own messages would go round for ever, and the other
    // broker wants to know which ones are retained.
    if (c.is_bridge()) e.options.no_local = e.options.retain_as_published = true;
    if (!is_error(code)) c.route_held_if_matching(e.filter, has_subscription(session, e, id));
    if (!is_error(code)) code = subscribe(session, e, id, token, c.promised(), a.shards_due);
    if (c.has_commands() && !is_error(code)) command_link::of(session)->on_subscribe(e.filter);
    a.codes.push_back(code);
  }
  if (!a.forbidden.empty() && c.login()->ends_connection())
    return c.fail(reason::not_authorized, "it may not subscribe to this topic");
  return answer_later(c, token, std::move(a));
}

bool subscription_packets::on_unsubscribe(client& c, const mqtt::frame& f) {
  client_host& session = c.owner();
  auto result = mqtt::decode_unsubscribe(f, session.state().to_client.client().ver);
  if (const auto* m = std::get_if<mqtt::malformed>(&result)) return c.fail(m->code, m->why);
  const mqtt::unsubscribe& u = *std::get_if<mqtt::unsubscribe>(&result);
  c.send_batches();
  const reply_to token{reply_to::part::client, answers_.next_token()};
  pending_answers::answer a{packet_type::unsuback, u.packet_id};
  for (const auto& asked : u.filters) {
    std::string buffer;
    std::string_view filter = asked;
    const bool is_valid = change_filter(session.node().in_force(), session.user(), filter, buffer);
    bool was_withheld = end_suspension(c, filter, token, a.shards_due);
    // A subscription that is older than the rule that rewrites it has its filter as it was asked
    // for.
    if (is_valid && !session.state().subscriptions().contains(filter)) filter = asked;
    was_withheld = end_suspension(c, filter, token, a.shards_due) || was_withheld;
    if (withheld_filter::parse(filter)) filter = {};  // a client cannot lift a suspension
    c.route_held_if_matching(filter, false);
    if (c.has_commands()) command_link::of(session)->on_unsubscribe(filter);
    a.codes.push_back(unsubscribe(session, filter, token, a.shards_due) || was_withheld
                          ? reason::success
                          : reason::no_subscription_existed);
  }
  return answer_later(c, token, std::move(a));
}

bool subscription_packets::answer_later(client& c, reply_to token, pending_answers::answer a) {
  client_host& session = c.owner();
  if (session.storage().stores_subscriptions(session)) {
    ++a.shards_due;
    session.storage().when_stored(session, subscribed{token});
  }
  if (a.shards_due == 0) {
    send_response(c, a);
  } else {
    if (c.order()) c.order()->begin_change(a.type == packet_type::suback);
    answers_.add(token.request, std::move(a));
  }
  return session.connection() != nullptr;
}

bool subscription_packets::shard_answered(client& c, uint32_t token) {
  const auto a = answers_.shard_answered(token);
  if (!a) return false;
  send_response(c, *a);
  if (c.order()) c.order()->end_change();
  return true;
}

}  // namespace dunlin
