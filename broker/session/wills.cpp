#include "broker/session/wills.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include "broker/moving/session_side.hpp"
#include "broker/routing/router.hpp"
#include "broker/routing/stamps.hpp"
#include "broker/session/client_host.hpp"
#include "broker/session/epoch.hpp"

namespace dunlin {
namespace {

// The will under the topic that subscribers see. Null: the rules for topics refuse it.
mqtt::message_ptr as_published(const settings& s, const core::topic_user& who,
                               mqtt::message_ptr msg, uint32_t& delay_s) {
  std::string_view topic = msg->topic();
  if (!has_topic_rules(topic, s)) return msg;
  if (is_error(change_topic(s, who, topic, delay_s))) return {};
  return topic == msg->topic() ? msg : msg->under(topic);
}

// Only the client can say again that it is here, and only its new CONNECT shows that it is.
void look_whether_retained(client_host& s) {
  if (!s.connection() || !s.connects().says_it_is_here()) return;
  uint32_t delay_s = 0;
  mqtt::message_ptr will =
      as_published(s.node().in_force(), s.user(), s.state().last_will().msg, delay_s);
  if (!will || !will->retain()) return;
  const shard_actor& shard = s.node().shards[s.node().shard_of(will->topic())];
  s.send(shard, look_for_will{std::move(will), caf::actor_cast<session_actor>(&s)});
}

}  // namespace

void publish_will(session_base& s) {
  node_context& node = s.node();
  uint32_t delay_s = 0;
  const uint64_t now_ms = s.home().now_ms();
  const uint64_t waited_ms =
      s.connection() ? 0 : now_ms - std::min(now_ms, s.state().will_due_ms());
  mqtt::message_ptr msg =
      as_published(s.node().in_force(), s.user(), s.state().take_will(now_ms), delay_s);
  share_will(s);
  if (!msg) {
    s.home().count().published.add();
    s.home().count().refused.add();
    return;
  }
  // The client may have said since that it is online, at a node that this one does not hear.
  if (node.clustered && msg->retain()) {
    msg = msg->under(msg->topic());
    const int64_t due_ms = wall_clock_ms() - static_cast<int64_t>(waited_ms) + delay_s * 1000ll;
    msg->set_stamp(stamps::of_will(time_of_epoch_ms(s.connects().epoch()), due_ms));
  }
  router& r = router::of_this_thread();
  // While a read of the client is handled, the will leaves with what the client published before
  // it.
  const bool in_read = r.batches() > 0;
  r.add(node, {std::move(msg), core::incoming::no_slot, {}, delay_s});
  if (in_read) return;
  // Like a read of its own: a session that moves waits until everybody has the will.
  core::incoming& in = s.state().from_client;
  const uint32_t batches = r.batches();
  r.send_all(s, node, in.next_read(), s.publisher());
  in.end_read(batches);
}

void publish_due_will(session_base& s) {
  if (!s.node().clustered || s.node().draining) return publish_will(s);
  auto copy = std::make_shared<const core::will>(s.state().last_will());
  s.send(s.node().registry_for(s.client_id()),
         keep_will{std::string(s.client_id()), std::move(copy), true});
}

void take_will_answer(client_host& s, uint32_t question) {
  if (!s.state().has_will()) return;
  if (question == moving::lost_with_will) {
    if (!s.connection()) publish_will(s);
    return;
  }
  if (question == moving::recheck_will) return look_whether_retained(s);
  // What the client has said during a split, or what was read since a standstill, which was longer
  // than 60 s, may have replaced the will. Then it comes once more, unless the client is elsewhere.
  const bool replaced = question == moving::outdated_will
                            ? s.connects().says_it_is_here()
                            : s.connects().was_present_within(60, s.home().now_ms());
  if (!replaced) drop_will(s);
  s.disconnect(replaced ? departure::doubted : departure::by_server,
               mqtt::reason::unspecified_error,
               "its will was published while this node was silent, so it has to connect again");
}

void drop_will(session_base& s) {
  if (!s.state().has_will()) return;
  s.state().forget_will();
  share_will(s);
}

std::shared_ptr<const core::will> for_keeper(const settings& s, const core::topic_user& who,
                                             core::will w) {
  uint32_t delay_s = 0;
  w.msg = as_published(s, who, std::move(w.msg), delay_s);
  w.delay_s += std::min(delay_s, ~0u - w.delay_s);
  return w.msg ? std::make_shared<const core::will>(std::move(w)) : nullptr;
}

void share_will(session_base& s) {
  node_context& node = s.node();
  if (!node.clustered && !node.disk) return;
  keep_will w{std::string(s.client_id()), nullptr};
  if (s.state().has_will()) {
    core::will copy = s.state().last_will();
    copy.delay_s = std::min(copy.delay_s, s.state().expiry_s());  // it is due when the session ends
    copy.epoch = s.connects().epoch();
    w.what = for_keeper(node.in_force(), s.user(), std::move(copy));
  }
  s.send(node.registry_for(s.client_id()), std::move(w));
}

}  // namespace dunlin
