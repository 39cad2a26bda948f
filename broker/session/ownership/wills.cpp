#include "broker/session/ownership/wills.hpp"

#include <algorithm>
#include <utility>

#include "base/checked_cast.hpp"
#include "base/invariant.hpp"
#include "base/log.hpp"
#include "broker/operate/history/observer.hpp"
#include "broker/routing/router.hpp"
#include "broker/session/base.hpp"
#include "broker/session/connect/will_author.hpp"
#include "broker/session/ownership/registry.hpp"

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

// Waits for the receivers of one will, whose session may end before they respond.
class will_publisher final : public pinned<publisher_actor::base> {
 public:
  will_publisher(caf::actor_config& c, std::function<void()> routed)
      : pinned(c), routed_(std::move(routed)) {}
  const char* name() const override { return "will_publisher"; }
  behavior_type make_behavior() override {
    return {[this](const accepted&) {
      if (--unanswered_ > 0) return;
      routed_();
      quit();
    }};
  }
  void send_all(const node_context& node, const core::publisher& from) {
    unanswered_ = router::of_this_thread().send_all(*this, node, 0, from);
  }

 private:
  const std::function<void()> routed_;
  uint32_t unanswered_ = 0;
};

// Who waits for the receivers of a will: `routed`, or else `sender`, or else nobody.
struct will_origin {
  caf::actor_system& system;
  net::reactor& home;
  session_base* sender = nullptr;
  std::function<void()> routed = {};
};

// Every will is published here.
void route_will(const node_context& node, mqtt::message_ptr msg, uint32_t delay_s,
                std::string_view client_id, const core::shared_text& author, const will_origin& o) {
  metrics::counters& count = o.home.count();
  session_base* const sender = o.sender;
  if (const std::string why = why_will_is_denied(node, client_id, author, *msg); !why.empty()) {
    log::warn("will_denied", {{"client_id", client_id}, {"topic", msg->topic()}, {"why", why}});
    count.published.add();
    count.refused.add();
    count.forbidden[access::act::publish].add();
    if (o.routed) o.routed();
    return;
  }
  if (node.observer) {
    const std::string_view properties = node.observer->published(
        {.topic = msg->topic(), .publisher = client_id}, msg->properties());
    msg = mqtt::message::make(std::string(msg->v3_body()).append(properties),
                              {static_cast<uint32_t>(properties.size()), msg->qos(), msg->retain(),
                               msg->expires_ms(), msg->stamp()});
  }
  router& r = router::of_this_thread();
  const bool in_read = r.batches() > 0;
  r.add(node, {.msg = std::move(msg),
               .delay_s = delay_s,
               .is_will = true,
               .attachment = delay_s > 0 ? author : core::shared_text()});
  core::publisher from = sender ? sender->publisher()
                                : core::publisher{.what = core::publisher::kind::client,
                                                  .client_id = core::shared_text(client_id)};
  if (node.rules_want_user_names) from.user_name = user_name_of_author(author);
  if (o.routed) {
    const auto waits = spawn_pinned<will_publisher>(o.system, o.home, o.routed);
    return static_cast<will_publisher*>(caf::actor_cast<caf::abstract_actor*>(waits))
        ->send_all(node, from);
  }
  if (!sender) return r.send_unanswered(node, from);
  // During a read of the client, the will leaves behind what the client has published before it.
  if (in_read) return;
  core::incoming& in = sender->state().from_client;
  in.end_read(r.send_all(*sender, node, in.next_read(), from));
}

}  // namespace

void publish_will(session_base& s) {
  DUNLIN_INVARIANT(s.state().has_will());
  uint32_t delay_s = 0;
  const uint64_t now_ms = s.home().now_ms();
  const auto waited_ms =
      static_cast<int64_t>(s.connection() ? 0 : now_ms - std::min(now_ms, s.state().will_due_ms()));
  const core::shared_text author = s.state().last_will().author;
  mqtt::message_ptr msg =
      as_published(s.node().in_force(), s.user(), s.state().take_will(now_ms), delay_s);
  if (msg && s.storage().routes_will(s, {.msg = msg, .author = author}, delay_s)) return;
  s.ownership().will_changed(s);
  if (!msg) {
    s.home().count().published.add();
    s.home().count().refused.add();
    return;
  }
  if (const uint64_t version =
          msg->retain() ? s.ownership().version_of_will(s, waited_ms - delay_s * int64_t{1000})
                        : 0) {
    msg = msg->under(msg->topic());
    msg->set_stamp(version);
  }
  route_will(s.node(), std::move(msg), delay_s, s.client_id(), author, {s.system(), s.home(), &s});
}

void publish_taken_will(session_base& s, const core::will& w, uint32_t delay_s,
                        const std::function<void()>& routed) {
  // During a read, the will follows what the client has published before it.
  checked_cast<session>(s).client_side().send_batches();
  route_will(s.node(), w.msg, delay_s, s.client_id(), w.author, {s.system(), s.home(), &s, routed});
}

void publish_recovered_will(registry& r, const publish_orphan& o,
                            const std::function<void()>& routed) {
  log::info("will_of_dead_node", {{"client_id", o.client_id}, {"topic", o.what->msg->topic()}});
  route_will(r.node(), o.what->message(r.home().now_ms()), 0, o.client_id, o.what->author,
             {r.system(), r.home(), nullptr, routed});
}

void drop_will(session_base& s) {
  if (!s.state().has_will()) return;
  s.state().forget_will();
  s.ownership().will_changed(s);
}

std::shared_ptr<const core::will> copy_will(session_base& s) {
  if (!s.state().has_will()) return nullptr;
  core::will copy = s.state().last_will();
  copy.delay_s = std::min(copy.delay_s, s.state().expiry_s());  // it is due when the session ends
  copy.epoch = s.connects().epoch();
  return resolve_will(s.node().in_force(), s.user(), std::move(copy));
}

std::shared_ptr<const core::will> resolve_will(const settings& s, const core::topic_user& who,
                                               core::will w) {
  uint32_t delay_s = 0;
  w.msg = as_published(s, who, std::move(w.msg), delay_s);
  w.delay_s += std::min(delay_s, ~0u - w.delay_s);
  return w.msg ? std::make_shared<const core::will>(std::move(w)) : nullptr;
}

}  // namespace dunlin
