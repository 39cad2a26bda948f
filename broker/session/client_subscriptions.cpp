// The client's SUBSCRIBE and UNSUBSCRIBE packets.
#include <string>
#include <utility>

#include "broker/session/client.hpp"
#include "broker/session/command_link.hpp"
#include "broker/session/replies.hpp"
#include "broker/session/subscriptions.hpp"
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

}  // namespace

bool client::on_subscribe(const mqtt::frame& f) {
  auto result = mqtt::decode_subscribe(f, session_.state().to_client.client().ver);
  if (const auto* m = std::get_if<mqtt::malformed>(&result)) return fail(m->code, m->why);
  const mqtt::subscribe& s = *std::get_if<mqtt::subscribe>(&result);
  send_batches();  // the shards see what the client sent before first
  const reply_to token{reply_to::part::client, answers_.next_token()};
  pending_answers::answer a{packet_type::suback, s.packet_id};
  const uint32_t id = s.props.subscription_identifier.value_or(0);
  for (auto e : s.entries) {
    std::string buffer;
    reason code = reason::success;
    if (!change_filter(session_.node().in_force(), session_.user(), e.filter, buffer)) {
      code = reason::topic_filter_invalid;
    } else if (login_ && !login_->may_subscribe(e.filter)) {
      code = reason::not_authorized;
      if (a.forbidden.empty()) a.forbidden = e.filter;
    }
    // A bridge passes on what it gets: its own messages would go round for ever, and the other
    // broker wants to know which ones are retained.
    if (is_bridge_) e.options.no_local = e.options.retain_as_published = true;
    if (!is_error(code)) route_held_if_matching(e.filter, has_subscription(session_, e, id));
    if (!is_error(code)) code = subscribe(session_, e, id, token, promised(), a.shards_due);
    if (has_commands_ && !is_error(code)) command_link::of(session_)->on_subscribe(e.filter);
    a.codes.push_back(code);
  }
  if (!a.forbidden.empty() && login_->ends_connection())
    return fail(reason::not_authorized, "it may not subscribe to this topic");
  return answer_later(token, std::move(a));
}

bool client::on_unsubscribe(const mqtt::frame& f) {
  auto result = mqtt::decode_unsubscribe(f, session_.state().to_client.client().ver);
  if (const auto* m = std::get_if<mqtt::malformed>(&result)) return fail(m->code, m->why);
  const mqtt::unsubscribe& u = *std::get_if<mqtt::unsubscribe>(&result);
  send_batches();
  const reply_to token{reply_to::part::client, answers_.next_token()};
  pending_answers::answer a{packet_type::unsuback, u.packet_id};
  for (const auto& asked : u.filters) {
    std::string buffer;
    std::string_view filter = asked;
    // A subscription that is older than the rule that rewrites it has its filter as it was asked
    // for.
    if (change_filter(session_.node().in_force(), session_.user(), filter, buffer) &&
        !session_.state().subscriptions().contains(filter))
      filter = asked;
    route_held_if_matching(filter, false);
    if (has_commands_) command_link::of(session_)->on_unsubscribe(filter);
    a.codes.push_back(unsubscribe(session_, session_.deliveries(), filter, token, a.shards_due)
                          ? reason::success
                          : reason::no_subscription_existed);
  }
  return answer_later(token, std::move(a));
}

bool client::answer_later(reply_to token, pending_answers::answer a) {
  if (session_.storage().stores_subscriptions(session_)) {
    ++a.shards_due;
    session_.storage().when_stored(session_, subscribed{token});
  }
  if (a.shards_due == 0) {
    answer(a);
  } else {
    if (order()) order()->begin_change(a.type == packet_type::suback);
    answers_.add(token.request, std::move(a));
  }
  return session_.connection() != nullptr;
}

void client::shard_answered(uint32_t token) {
  if (const auto a = answers_.shard_answered(token)) {
    answer(*a);
    if (order()) order()->end_change();
    resume_held();
    if (has_commands_) command_link::of(session_)->proceed();
  }
  if (waits_for_answers_) resume_reading();
}

void client::answer(const pending_answers::answer& a) {
  if (send_answer(session_, a, problem_information_))
    session_.connection()->changed();
  else
    fail(reason::packet_too_large, "the response exceeds the client's maximum packet size");
}

}  // namespace dunlin
