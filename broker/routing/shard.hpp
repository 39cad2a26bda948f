// A shard: the subscriptions, shared groups, rules and retained messages of its part of the topic
// space.
//
// The hash of a topic's first two levels decides which shard owns it; a filter with a wildcard
// there stands in every shard. There is one shard on each reactor. It matches the messages of a
// batch against all filters, collects them in its outbox, and answers the publisher.
//   shard.cpp            publishing, subscriptions
//   shard_retained.cpp   retained messages for new subscriptions
//   shard_rules.cpp      outbound rules
//   shard_shared.cpp     one member of each shared subscription
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/core/retained_feeds.hpp"
#include "broker/core/topic_index.hpp"
#include "broker/routing/absent_members.hpp"
#include "broker/routing/actors.hpp"
#include "broker/routing/cluster/peer_routes.hpp"
#include "broker/routing/condition_check.hpp"
#include "broker/routing/delayed_messages.hpp"
#include "broker/routing/node_context.hpp"
#include "broker/routing/outbox.hpp"
#include "broker/routing/queues/group_queues.hpp"
#include "broker/routing/retained/part.hpp"
#include "broker/routing/rule_target.hpp"
#include "broker/routing/shared_groups.hpp"
#include "runtime/pinned.hpp"

namespace dunlin {

class shard : public pinned<shard_actor::base> {
 public:
  shard(caf::actor_config& c, routing_context& n);
  const char* name() const override { return "shard"; }
  behavior_type make_behavior() override;
  // From CAF. A batch goes straight to take().
  caf::invoke_message_result consume(caf::mailbox_element& m) override;

  // For operators, on this shard's thread: core::retained::collect().
  core::retained::progress collect_retained(std::string_view filter, std::string_view from,
                                            core::retained::budget& b,
                                            const std::function<void(const mqtt::message&)>& f);
  // Likewise: the clients of this node with a matching subscription; some may come twice.
  // None: there are more than `most` such subscriptions.
  std::optional<std::vector<std::string>> subscribers_of(std::string_view topic, size_t most) const;
  const shared_groups& groups() const { return groups_; }  // likewise
  const group_queues& queues() const { return queues_; }
  // What the disk had of this shard when the node started; on its thread.
  void restore(std::vector<mqtt::message_ptr> retained,
               std::vector<store::delayed_message> delayed) {
    retained_.restore(std::move(retained));
    delayed_.restore(std::move(delayed));
  }
  // For an orderly stop, when the reactor has ended.
  delayed_messages& delayed() { return delayed_; }
  // Whether a new subscription of this session still has retained messages to get.
  bool has_retained_for(receiver_status* s) const { return feeds_.has_jobs(s); }

 private:
  // One way from a topic filter to a destination.
  struct entry {
    destination* to = nullptr;
    uint32_t id = 0;  // subscription identifier; for a peer, its `interest` bits
    mqtt::subscription_options options = {};

    const destination* key() const { return to; }
  };
  // Where the last topic led: publishers repeat their topics.
  struct last_match {
    std::string topic;
    std::vector<entry> entries;
    std::vector<peer_target*> peers;         // other nodes, each once
    std::vector<peer_target*> direct_peers;  // those of them with interest::all
    uint64_t meters = 0;                     // which filters of topics.metrics match, one bit each
    // Not 0: the topic has this control character, so `entries` has no MQTT receiver.
    char32_t control_character = 0;
    bool is_noted = false;  // for one of these two, by note_topic()
    bool valid = false;
  };
  // Without filters, `who` is null, and it stays only for the responses that may still come.
  struct bound_rule {
    rules::outbound_actor who;
    std::vector<std::string> filters;
    std::unique_ptr<rule_target> to;
  };
  struct feed_options {
    uint8_t qos = 0;
    uint32_t id = 0;
  };
  using feeds = core::retained_feeds<receiver_status*, feed_options>;

  void handled() override {
    if (peers_) peers_->tell();
    outbox_.flush();
    conditions_.end_turn();
    queues_.run_if_due();
  }

  // -- publishing --
  void take(publish_batch& b) {
    if (!peers_ || !peers_->hold(b, current_sender())) publish(b, current_sender());
  }
  void publish(publish_batch& b, const caf::strong_actor_ptr& from);
  void publish_one(const publish_item& item, const core::publisher& from, size_t expected,
                   std::vector<core::refusal>& refusals);
  void publish_delayed();
  void on(const hand_over_delayed& h);
  void use_present_settings();
  void match(std::string_view topic);
  void match_only_rules(char32_t control_character);
  void note_topic(const publish_item& item, const core::publisher& from, size_t taken,
                  std::vector<core::refusal>& refusals);
  bool refuses_delayed(const publish_item& item, const core::publisher& from,
                       std::vector<core::refusal>& refusals);
  void match_peers(std::string_view topic);
  void add_peer(peer_target& p, uint32_t interests);
  static bool takes(const entry& e, const core::publisher& from);
  void route(const entry& e, const publish_item& item, const core::publisher& from,
             size_t expected);
  void publish_to_rules(const publish_item& item, const core::publisher& from);
  void route_to_rule(rule_target& r, const publish_item& item, const core::publisher& from);
  void route_to_group(group& g, const publish_item& item, const core::publisher& from,
                      size_t expected, bool again);
  void give(group& g, group::member& m, const publish_item& item, size_t expected, bool again);
  void route_to_queue(group& g, const publish_item& item, const core::publisher& from,
                      size_t expected, bool again);
  bool has_keyed_queue(const group& g) const;
  bool set_queue(const group_name& name, const std::shared_ptr<receiver_status>& status);
  void report_members(group& g);
  void publish_to_member(dunlin::publish_to_member& p);
  void nobody_subscribes(const publish_item& item, const core::publisher& from);
  void dispatch_again(const dunlin::dispatch_again& d);
  bool dispatch_to_stored(group& g, const std::vector<mqtt::message_ptr>& messages);
  void return_to_inbox(dunlin::dispatch_again& d);

  // -- subscriptions --
  void subscribe(const subscribe_to& s);
  void confirm(const subscribe_to& s);
  void unsubscribe(unsubscribe_from& u);
  void release_kept_messages(group& g, const receiver_status* to);
  void look_at(const member_changed& m);
  void look_at_busy_members();
  void leave(group& g, const group::member& m);
  void remove_if_unused(group& g);
  void bind(const bind_rule& b);
  // Whether this shard tells the other nodes of the filter. If the filter stands in every shard,
  // only the first one does.
  bool announces(const core::filter_ptr& filter) const;
  void announce(const core::filter_ptr& filter, const entry& e, bool wanted);
  void announce_member(group& g, group::member& m);
  void learn_text(const std::string& text, peer_target& p, bool wanted);

  // -- retained messages (shard_retained.cpp) --
  void tell_feeds(const publish_item& item, const core::publisher& from);
  void feed();
  void on(const got_late& g);
  void on(const read_retained& r);
  // `only`: null: for all sessions.
  void repeat_retained(const std::vector<std::string>& topics,
                       const destination* only = nullptr);  // outdated_topics.hpp

  routing_context& node_;
  settings_ptr settings_;  // that the last batch was published with
  outbox outbox_;
  core::topic_index<entry> index_;
  shared_groups groups_;
  absent_members absent_{home(), node_, groups_};
  group_queues queues_{home(), node_, groups_, [this](const auto& name, const auto& status) {
                         return set_queue(name, status);
                       }};
  std::unique_ptr<peer_routes> peers_;  // null: no cluster is configured
  std::vector<bound_rule> rules_;
  condition_check conditions_{home()};
  last_match last_;
  int64_t batch_ms_ = 0;  // wall clock of the present batch, for rules; 0: not asked for yet
  const core::route_table* batch_routes_ = nullptr;  // as in publish_batch, of the present one
  retained_part retained_;
  delayed_messages delayed_;
  feeds feeds_;
  next_turn next_page_;
  // Members that the other nodes know as busy. They hear at once that a member can take less, but
  // only now and then that it can take more, because that may change with each message.
  std::vector<member_changed> busy_;
  net::member_timer<&shard::look_at_busy_members> busy_timer_{*this};
};

// The shard that runs on this reactor, for use on that reactor's thread.
inline shard& shard_on(const node_topology& n, size_t reactor) {
  return *static_cast<shard*>(caf::actor_cast<caf::abstract_actor*>(n.shards[reactor]));
}

}  // namespace dunlin
