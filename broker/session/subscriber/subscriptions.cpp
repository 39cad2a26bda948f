#include "broker/session/subscriber/subscriptions.hpp"

#include <algorithm>

#include "base/log.hpp"
#include "broker/session/client_host.hpp"
#include "broker/session/connect/withheld.hpp"
#include "broker/session/observe/events.hpp"
#include "broker/session/subscriber/shared_return.hpp"
#include "broker/session/topic_rules.hpp"

namespace dunlin {

using mqtt::reason;

namespace {

// A subscription as the shards know it. With PostgreSQL, only the database has withheld members.
struct shard_filter : core::filter_parts {
  shard_filter(const session_base& s, const core::filter_ptr& text)
      : shard_filter(text, s.node().queues ? withheld_group(text.view()) : std::string_view()) {}
  shard_filter(const core::filter_ptr& text, std::string_view withheld)
      : filter_parts(withheld.empty() ? text : core::filter_ptr(withheld)),
        is_withheld(!withheld.empty()) {}

  bool is_withheld;
};

// Sends it to the shards that the filter stands in, and returns how many these are.
template <class Message>
uint32_t send_to_shards(session_base& s, const Message& m, std::string_view filter) {
  const node_context& n = s.node();
  if (!node_context::in_every_shard(filter)) {
    s.send(n.shards[n.shard_of(filter)], m);
    return 1;
  }
  for (const auto& shard : n.shards) s.send(shard, m);
  return static_cast<uint32_t>(n.shards.size());
}

// `retained`: with the retained messages of the filter.
uint32_t join_shards(session_base& s, const core::filter_ptr& text,
                     const core::subscription& wanted, bool retained, reply_to reply,
                     bool has_moved = false) {
  const shard_filter parts(s, text);
  return send_to_shards(
      s,
      subscribe_to{parts.filter, parts.group, wanted.options, wanted.id, retained,
                   caf::actor_cast<session_actor>(&s), &s.status(), reply, s.past().generation(),
                   has_moved, s.hook() ? s.hook()->claim_number() : 0, parts.is_withheld},
      parts.filter.view());
}

// The client's own UNSUBSCRIBE is forgotten with its connection, so the shards answer once more.
// Their answers follow the last messages of the group.
void remember_group(session_base& s, const core::filter_parts& parts) {
  if (s.past().groups() >= s.node().limits().subscriptions_per_client_max()) return;
  const unsubscribe_from again{
      parts.filter, parts.group, &s.status(), {reply_to::part::past_subscriptions}};
  s.past().add_groups({parts}, send_to_shards(s, again, parts.filter.view()));
}

}  // namespace

reason subscribe(session_base& s, const mqtt::subscribe_entry& e, uint32_t id, reply_to reply,
                 const proto::Limits& promised, uint32_t& due) {
  const core::filter_ptr text(e.filter);
  const core::filter_parts parts(text);
  const std::string_view filter = parts.filter.view();
  const proto::Limits& limits = s.node().limits();
  if (!within_limits(filter, limits) || withheld_filter::parse(e.filter))
    return reason::topic_filter_invalid;
  if (!promised.wildcard_available() && mqtt::has_wildcard(filter))
    return reason::wildcard_subscriptions_not_supported;
  if (!promised.shared_available() && !parts.group.empty())
    return reason::shared_subscriptions_not_supported;
  const auto& all = s.state().subscriptions();
  const auto marks_another = [&all](const withheld_filter& f) { return all.contains(f.filter); };
  const size_t most = limits.subscriptions_per_client_max();
  if (all.size() >= most && !all.contains(e.filter) &&
      all.size() - std::ranges::count_if(withheld_filters(s), marks_another) >= most) {
    log_refused_subscription(s, "limits.subscriptions_per_client_max");
    return reason::quota_exceeded;
  }
  if (filter.size() > guard::kept_memory::small_bytes && s.node().guard.kept.is_short())
    return reason::quota_exceeded;
  core::subscription granted{e.options, id};
  granted.options.qos = static_cast<uint8_t>(std::min<uint32_t>(e.options.qos, promised.qos_max()));
  if (!s.storage().admits(s, e.filter, granted)) return reason::quota_exceeded;
  if (reply) s.connects().note_subscribing();  // not by topics.auto_subscribe
  due += add_subscription(s, text, granted, reply);
  return static_cast<reason>(granted.options.qos);
}

uint32_t add_subscription(session_base& s, const core::filter_ptr& text,
                          const core::subscription& granted, reply_to reply) {
  const bool is_new = s.state().subscribe(text, granted);
  if (is_new) s.home().count().subscriptions.add();
  const uint8_t handling = granted.options.retain_handling;
  const bool retained = handling == 0 || (handling == 1 && is_new);
  if (s.storage().subscription_changed(s, text.view(), &granted, retained)) return 0;
  return join_shards(s, text, granted, retained, reply);
}

bool unsubscribe(client_host& s, std::string_view filter, reply_to reply, uint32_t& due) {
  const auto it = s.state().subscriptions().find(filter);
  if (it == s.state().subscriptions().end()) return false;
  const shard_filter parts(s, it->first);
  due += send_to_shards(
      s, unsubscribe_from{parts.filter, parts.group, &s.status(), reply, parts.is_withheld},
      parts.filter.view());
  if (!parts.group.empty() && !parts.is_withheld) {
    remember_group(s, parts);
    return_unsent_loans(s, core::share_of(parts.group.view(), parts.filter.view()));
    return_unsent_shared(s, return_unsent{parts.filter, parts.group});
  }
  s.connects().note_subscribing();
  s.storage().subscription_changed(s, filter, nullptr, false);
  s.state().unsubscribe(filter);
  s.home().count().subscriptions.sub();
  return true;
}

void auto_subscribe(session_base& s) {
  for (const auto& a : s.node().in_force().topics.auto_subscribe) {
    std::string filter;
    if (!a.filter.expand(s.user(), {}, filter)) {
      log::warn("auto_subscribe_skipped",
                {{"client_id", s.client_id()},
                 {"why", "its client ID or user name is empty or contains one of / + #"}});
      continue;
    }
    if (s.state().subscriptions().contains(filter)) continue;
    uint32_t due = 0;
    const reason r = subscribe(s, {filter, a.options}, 0, {}, s.node().limits(), due);
    if (mqtt::is_error(r))
      log::warn("auto_subscribe_skipped",
                {{"client_id", s.client_id()}, {"filter", filter}, {"why", mqtt::to_string(r)}});
  }
}

uint32_t subscribe_again(session_base& s, reply_to reply) {
  uint32_t due = 0;
  for (const auto& [text, subscription] : s.state().subscriptions())
    due += join_shards(s, text, subscription, false, reply, bool(reply));
  return due;
}

void ask_retained_again(session_base& s) {
  for (const auto& [text, subscription] : s.state().subscriptions()) {
    const core::filter_parts parts(text);
    if (parts.group.empty() && subscription.options.retain_handling != 2)
      join_shards(s, text, subscription, true, {});
  }
}

uint32_t subscribe_in_shards(session_base& s, std::string_view filter,
                             const core::subscription& wanted, reply_to reply) {
  // A change of permissions may have ended the subscription meanwhile.
  const auto found = s.state().subscriptions().find(filter);
  if (found == s.state().subscriptions().end()) return 0;
  return join_shards(s, found->first, wanted, false, reply);
}

uint32_t leave_shards(session_base& s, reply_to reply, answers wanted) {
  uint32_t due = 0;
  for (const auto& [filter, subscription] : s.state().subscriptions()) {
    const shard_filter parts(s, filter);
    const reply_to own = wanted == answers::of_shared && parts.group.empty() ? reply_to{} : reply;
    const uint32_t shards = send_to_shards(
        s, unsubscribe_from{parts.filter, parts.group, &s.status(), own, parts.is_withheld},
        parts.filter.view());
    if (own) due += shards;
  }
  s.home().count().subscriptions.sub(s.state().subscriptions().size());
  return due;
}

void announce_member(session_base& s) {
  for (const auto& parts : s.state().shared_subscriptions())
    send_to_shards(s, member_changed{parts.filter, parts.group, &s.status()}, parts.filter.view());
}

}  // namespace dunlin
