// Sorts the publishes of one read by where they go: one batch for each shard or registry.
//
// One for each reactor's thread. A read is handled in one piece, so all sessions of a reactor use
// the same vectors.
//
//   router& r = router::of_this_thread();
//   r.add(node, std::move(message), slot, r.repeats(topic));
//   r.send_all(session, node, read, from);
#pragma once

#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "broker/mqtt/control_characters.hpp"
#include "broker/routing/actors.hpp"
#include "broker/routing/inbox_gate.hpp"
#include "broker/routing/node_context.hpp"

namespace dunlin {

class router {
 public:
  // Gives the item a copy of its message without the properties that have a control character, if
  // there are any, and returns the first of those characters. Rules still get all properties.
  static std::optional<char32_t> split_control_properties(publish_item& item);
  // Does that, and reports it with the next send_all(). It is part of add().
  void omit_control_properties(publish_item& item) {
    if (item.msg->properties().empty() || item.delay_s != 0) return;
    if (const auto c = split_control_properties(item)) omitted_.push_back(*c);
  }
  void add(const node_topology& n, publish_item&& item) {
    omit_control_properties(item);
    if (!n.ordered_filters.empty()) copy_if_ordered(n, item);
    batch(n, item.routed_to(), item.delay_s != 0).push_back(std::move(item));
  }
  // Only outbound rules get it.
  void add_for_rules(publish_item&& item) { ordered_.push_back(std::move(item)); }
  // Whether the last message of this read had the same topic, as most have. Then its name is looked
  // at once.
  bool repeats(std::string_view topic) const { return topic == last_topic_; }
  // A message that is not delayed and is routed by the topic that subscribers see. Its properties
  // are known to have no control character.
  [[gnu::always_inline]] void add(const node_topology& n, mqtt::message_ptr&& msg, uint32_t slot,
                                  bool repeats) {
    const std::string_view topic = msg->topic();
    if (!repeats) {  // a comparison with the newest copy would wait until that has been stored
      last_ = &batch(n, topic, false);
      last_topic_ = topic;
    }
    auto& item = last_->emplace_back();  // clang 14 cannot make it from its parts
    item.msg = std::move(msg);
    item.slot = slot;
    if (!n.ordered_filters.empty()) [[unlikely]]
      copy_if_ordered(n, item);
  }
  // A cheap test. If it is false, the topic has no stored subscriber. Needs n.inboxes.
  bool may_reach_inboxes(const node_topology& n, std::string_view topic) {
    if (routes_.get() != n.inboxes->latest_routes) routes_ = n.inboxes->routes.load();
    return routes_->may_match(topic) || !node_topology::p2p_target(topic).empty();
  }
  // The exact test, which is also false while the database is down.
  static bool reaches_inboxes(const node_topology& n, std::string_view topic);
  void note_that_sender_may_have_left() { may_have_left_ = true; }  // as in core::publisher
  uint32_t batches() const { return static_cast<uint32_t>(touched_.size()); }

  // Sends every batch, and returns their number. `sender` is the actor that gets the answers.
  // `read_ns`: as in publish_batch.
  template <class Sender>
  uint32_t send_all(Sender& sender, const node_topology& n, uint32_t read,
                    const core::publisher& from, uint64_t read_ns = 0) {
    uint32_t sent = batches();
    std::shared_ptr<const core::route_table> routes;
    // What comes from another node is in the inboxes already.
    const bool to_inboxes = n.inboxes && from.what != core::publisher::kind::peer &&
                            from.what != core::publisher::kind::copy && select_for_inboxes(n);
    if (to_inboxes && routes_->has_groups()) [[unlikely]]
      routes = routes_;
    for (size_t to : touched_) {
      publish_batch b{read, {}, from, read_ns, routes};
      b.from.may_have_left = may_have_left_;
      // The vector leaves with the message; the next one begins with the size that this publisher
      // needs.
      const size_t size = batches_[to].size();
      b.items.swap(batches_[to]);
      batches_[to].reserve(size);
      if (to < n.shards.size())
        sender.send(n.shards[to], std::move(b));
      else
        sender.send(n.registries[to - n.shards.size()], std::move(b));
    }
    if (!ordered_.empty()) [[unlikely]] {
      publish_batch b{
          .read = read, .items = std::exchange(ordered_, {}), .from = from, .only_rules = true};
      if (from.what == core::publisher::kind::client || from.what == core::publisher::kind::rule) {
        sender.send(n.shards[part_of(from.client_id.view(), n.shards.size())], std::move(b));
        ++sent;
      }
    }
    // Last, so that the shards have every message that a new stored subscription has missed.
    if (to_inboxes) [[unlikely]] {
      sender.send(n.inboxes->writer,
                  publish_batch{read, std::exchange(for_inboxes_, {}), from, 0, routes});
      ++sent;
    }
    if (!omitted_.empty()) [[unlikely]]
      report_omitted(from);
    touched_.clear();
    last_topic_ = {};
    may_have_left_ = false;
    return sent;
  }
  // The same when nobody waits for the answers.
  void send_unanswered(const node_topology& n, const core::publisher& from) {
    nobody sender;
    send_all(sender, n, 0, from);
  }

  static router& of_this_thread() {
    static thread_local router r;
    return r;
  }

 private:
  struct nobody {
    template <class To>
    void send(const To& to, publish_batch b) {
      caf::anon_send(to, std::move(b));
    }
  };

  // Copies the items that may have stored subscribers, or whose acknowledgement needs the lease,
  // to for_inboxes_. False: there are none.
  bool select_for_inboxes(const node_topology& n);
  void copy_if_ordered(const node_topology& n, publish_item& item);
  void report_omitted(const core::publisher& from);

  std::vector<publish_item>& batch(const node_topology& n, std::string_view topic, bool delayed) {
    const size_t shards = n.shards.size();
    // A delayed message waits in the shard of its topic, also when it is for one client.
    const auto client = delayed ? std::string_view() : node_topology::p2p_target(topic);
    const size_t to = client.empty() || mqtt::find_control_character(topic)  // the shard refuses it
                          ? n.shard_of(topic)
                          : shards + n.registry_of(client);
    if (to >= batches_.size()) [[unlikely]] {  // once, unless simulated nodes share the thread
      batches_.resize(shards + n.registries.size());
      last_topic_ = {};  // its batch has moved
    }
    auto& items = batches_[to];
    if (items.empty()) touched_.push_back(to);
    return items;
  }

  std::vector<std::vector<publish_item>> batches_;  // by shard, then by registry
  std::vector<size_t> touched_;                     // those with messages
  std::string_view last_topic_;                     // of the last message; empty: none
  std::vector<publish_item>* last_ = nullptr;       // its batch
  bool may_have_left_ = false;
  std::vector<publish_item> for_inboxes_, ordered_;
  std::vector<char32_t> omitted_;
  std::shared_ptr<const core::route_table> routes_;  // a copy of inbox_gate::routes
};

}  // namespace dunlin
