// The other nodes of the cluster, as one shard or registry sees them: what the clients there want,
// and what those nodes are told about the clients here.
//
// Each node tells every other one directly what its own clients want (own_interests.hpp), and
// nobody else's. Every 10 s the other nodes get a digest of what they were told. If one of them
// knows something else, it is told everything again.
//
// What a node wanted when it went away with stored sessions holds until it has told all anew.
// Meanwhile it gets messages (find_receivers), but takes no part in anything else. What it ceases
// to want with learn::lingers holds in the same way.
//
//   peer_interests p(home(), outbox, {part, index, count}, {...});
//   p.own().add(topic_key("a/b"));  p.when_told([] { ... });  p.tell();
//   p.find(topic_key("a/b"), [&](peer_target& t) { t.add(item, true); });
#pragma once

#include <absl/container/flat_hash_set.h>

#include <array>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/stable_hash.hpp"
#include "broker/mqtt/topic.hpp"
#include "broker/routing/cluster/hashed_filters.hpp"
#include "broker/routing/cluster/joining_nodes.hpp"
#include "broker/routing/cluster/own_interests.hpp"
#include "broker/routing/cluster/peer_target.hpp"
#include "broker/routing/cluster/stamps.hpp"
#include "runtime/next_turn.hpp"

namespace dunlin {

inline uint64_t topic_key(std::string_view topic) {
  constexpr uint64_t slot = ~0ull << (64 - slot_bits);
  return (stable_hash(mqtt::first_two_levels(topic)) & slot) | (stable_hash(topic) & ~slot);
}
inline uint64_t client_key(std::string_view client_id) { return stable_hash(client_id); }

// To the peer that sent `learn`.
inline void answer_peer(const caf::strong_actor_ptr& who, const learned& l) {
  caf::anon_send(caf::actor_cast<peer_actor>(who), l);
}

class peer_interests {
 public:
  // The functions of the owner that this class calls.
  struct owner {
    // The clients of a peer begin or cease to want what this text says.
    std::function<void(const std::string& text, peer_target& p, bool wanted)> on_text;
    // A node is silent or gone, and has not confirmed these messages for members of a shared
    // subscription there: other members get them.
    std::function<void(dunlin::dispatch_again)> again;
    joining_nodes::publish publish;
    // Adds to a digest what the other nodes shall compare as well. Empty: nothing.
    std::function<void(proto::Interests&)> on_compare = {};
    // The owner calls match_filters(), and needs on_text only for what cannot be hashed. Hashes do
    // not outlast a node's absence, so this is for the postgresql mode, where no node is away.
    bool hashes_filters = false;
  };

  // The owner is this `part` of the node: the shard or registry with this `index` among `count`.
  struct place {
    uint32_t part, index, count;
  };
  peer_interests(net::reactor& home, outbox& o, const place& p, owner w);

  bool none() const { return all_.empty(); }

  // -- what their clients want --
  template <class F>
  void find(uint64_t key, F&& f) const {
    for (const auto& p : all_)
      if (p && p->keys.contains(key)) f(*p->to);
  }
  // The same, with the nodes that wanted it when they went away.
  template <class F>
  void find_receivers(uint64_t key, F&& f) const {
    find(key, f);
    for (const auto& [number, p] : former_)
      if (p.keys.contains(key)) f(*p.to);
  }
  // Calls f(peer, interest bits) for each node with a hashed filter that matches.
  template <class F>
  void match_filters(std::string_view topic, uint32_t slot, F&& f) const {
    for (const auto& p : all_)
      if (const uint32_t interests = p ? p->filters.match(topic, slot) : 0) f(*p->to, interests);
  }
  bool has_receivers() const { return !none() || !former_.empty(); }
  template <class F>
  void for_each(F&& f) const {
    for (const auto& p : all_)
      if (p) f(*p->to);
  }

  // Those that this node does not hear, with those that are away.
  template <class F>
  void for_each_silent(F&& f) const {
    for (const auto& p : all_)
      if (p && p->silent) f(*p->to);
    for (const auto& [number, p] : former_)
      if (p.to->is_away()) f(*p.to);
  }

  peer_actor who(uint32_t number) const {
    const known_peer* p = find_peer(number);
    return p ? p->to->who() : peer_actor();
  }
  // The same, also if it is away.
  peer_actor receiver(uint32_t number) const {
    const auto p = former_.find(number);
    return p != former_.end() ? p->second.to->who() : who(number);
  }
  // A peer that is not silent and will not shut down, mostly the same one for a key; ~0: there is
  // none.
  uint32_t one_for(uint64_t key) const;
  bool is_leaving(uint32_t number) const {
    const known_peer* p = find_peer(number);
    return p && p->leaving;
  }

  // Those that have not told yet what their clients want.
  const joining_nodes& joining() const { return joining_; }
  // Whether this batch of our clients waits for them.
  bool hold(publish_batch& b, const caf::strong_actor_ptr& from) { return joining_.hold(b, from); }

  // -- what our clients want --
  own_interests& own() { return own_; }
  // Calls f when every node that is not silent knows what was added before, or after wait_max_ms.
  // `patiently`: after patient_wait_max_ms, by when a node that does not answer counts as silent.
  void when_told(std::function<void()> f, bool patiently = false);
  static constexpr uint64_t wait_max_ms = 500, patient_wait_max_ms = 4000;
  // The end of the actor's turn: tells the others what has changed.
  void tell();

  dunlin::stamps& stamps() { return stamps_; }

  // The slots that belong to the owner.
  proto::Interests::Slots own_slots() const;

  // -- messages to the owner --
  void on(const peer_joined& p);
  void on(const peer_silent& s);
  void on(const peer_leaving& l);
  void on(const peer_left& l);
  learned on(const learn& l);
  void on(const announced& a);
  void on(const forwarded& f);

 private:
  static constexpr uint64_t compare_every_ms = 10'000;

  struct known_peer {
    std::shared_ptr<peer_target> to;
    absl::flat_hash_set<uint64_t> keys = {};
    hashed_filters filters = {};
    absl::flat_hash_set<std::string> texts = {};  // those that are not in `filters`
    interests_digest known = {};                  // of those in the slots of the owner
    bool silent = false, leaving = false;
    bool has_told = false;  // everything that its clients want
    uint64_t told = 0;      // the last serial that it has confirmed
    // The next page for a node that is new here. Null: it has been told everything.
    std::unique_ptr<own_interests::position> next = std::make_unique<own_interests::position>();
  };
  // What a node wanted when it went away, and has not told again yet.
  struct former_interests {
    std::shared_ptr<peer_target> to;
    absl::flat_hash_set<uint64_t> keys;
    absl::flat_hash_set<std::string> texts;
  };
  struct waiting {
    uint64_t serial, until_ms;
    std::function<void()> call;
  };

  known_peer* find_peer(uint32_t number) const;
  bool is_mine(uint32_t slot) const { return part_of(slot, place_.count) == place_.index; }
  void send(const known_peer& p, const std::shared_ptr<const proto::Interests>& what,
            bool all = true);
  void send_pages();
  void send_page(known_peer& p);
  void compare();
  former_interests& former_of(const known_peer& p);
  void remember(known_peer& p);
  void remember(const known_peer& p, const std::string& text);
  void add_text(known_peer& p, const std::string& text);
  void remove(known_peer& p, const proto::Interests& i, bool lingers);
  void forget_former(uint32_t number);
  void forget(known_peer& p, const proto::Interests::Slots& slots);
  interests_digest known_of(const known_peer& p, const proto::Interests::Slots& slots) const;
  void release_waiting();
  uint64_t told_to_all() const;

  net::reactor& home_;
  outbox& outbox_;
  const place place_;
  const owner owner_;
  std::vector<std::unique_ptr<known_peer>> all_;  // by number; null: it has gone, never the last
  std::map<uint32_t, former_interests> former_;   // by number
  joining_nodes joining_;
  uint64_t last_batch_ = 0;  // of all peer_targets

  own_interests own_;
  dunlin::stamps stamps_;
  uint64_t serial_ = 0;                         // of the last announcement
  std::array<std::deque<waiting>, 2> waiting_;  // the second ones wait patiently
  net::member_timer<&peer_interests::release_waiting> wait_timer_{*this};
  net::member_timer<&peer_interests::compare> compare_timer_{*this};
  next_turn next_page_;
};

}  // namespace dunlin
