#include "tests/history/single_node.hpp"

#include <algorithm>

namespace dunlin::history {
namespace {

// Some subscribers have the will, but the disk had not learned that the connection had ended. The
// client's return then cancels the will, unless the disk has not even learned of the CONNECT.
bool is_cancelled_halfway(const incident& i) {
  if (!i.is(violation::missing_will) || !i.is_loss()) return false;
  const connection& c = *i.b.what->from;
  const moment unstored = c.next ? i.b.what->first_delivered : c.accepted() ? c.connack : c.connect;
  return crashed_just_after(i.f, i.f.ms(unstored), c.node);
}

// All that remains of qos2_reset: a session that Clean Start began just before the crash, and that
// had no SUBACK yet.
bool is_unstored_clean_start(const incident& i) {
  if (!i.is(violation::lost_session)) return false;
  const connection* first = nullptr;  // of the session
  for (const connection& c : i.receiver->connections)
    if (c.connack < i.b.on->connect && !c.present) first = &c;
  if (!first || !crashed_just_after(i.f, i.f.ms(first->connack), first->node)) return false;
  bool has_qos2 = false;
  for (const subscription& s : i.receiver->subscriptions) {
    if (s.granted > first->connect && s.granted < i.b.at) return false;
    has_qos2 |= s.qos == 2 && s.sent < i.b.at;
  }
  return has_qos2;
}

bool may_repeat(const incident& i) {
  if (!i.is_repeat()) return false;
  const message& m = *i.b.what;
  if (m.is_will || !i.is(violation::duplicate)) return crashed(i.f, i.transit, i.targets);
  const bool is_persistent = m.from->expiry_s > 0 && (!i.b.on || i.b.on->expiry_s > 0);
  return !is_persistent && m.transmissions > 1 && crashed(i.f, i.sending, i.sources);
}

}  // namespace

bool unstored_connect(const incident& i) {
  using enum violation;
  const auto is_unstored = [&](const connection& c) {
    return c.accepted() && crashed_just_after(i.f, i.f.ms(c.connack), c.node);
  };
  if (i.is(lost_session)) {
    const connection* first = nullptr;  // of the session
    for (const connection& c : i.receiver->connections)
      if (c.connack < i.b.on->connect && !c.present) first = &c;
    return first && !first->clean &&
           std::ranges::none_of(i.receiver->subscriptions,
                                [&](const subscription& s) {
                                  return s.granted > first->connect && s.granted < i.b.at;
                                }) &&
           is_unstored(*first);
  }
  if (!i.b.what || !i.b.what->is_will || i.is_loss()) return false;
  const connection& c = *i.b.what->from;
  if (i.is(missing_will)) return is_unstored(c);
  return i.is(false_will, late_will, wrong_retained) && c.superseded != never &&
         crashed_just_after(i.f, i.f.ms(c.superseded), c.node);
}

std::string_view single_node_exemption(const std::vector<incident>& all) {
  if (std::ranges::any_of(all, unstored_connect) ||
      std::ranges::any_of(all, is_unstored_clean_start))
    return "unstored_connect";
  if (std::ranges::any_of(all, is_cancelled_halfway)) return "will_at_crash";
  return std::ranges::any_of(all, may_repeat) ? "redelivery_after_crash" : "";
}

}  // namespace dunlin::history
