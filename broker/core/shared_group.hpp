// The members of one shared subscription, and the choice of the member that gets the next message
// (MQTT 5.0 section 4.8.2).
//
// Pure: the caller passes the random number or hash that a strategy needs. Every strategy prefers
// members that can take a message now. A slow or offline member gets one only when all members are
// slow or offline; if it has a persistent session, the message waits in its queue.
//
//   shared_group<member> g;  g.add(m);
//   member* to = g.pick(share_strategy::hash_topic, std::hash<std::string_view>{}(topic));
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>
#include <utility>
#include <vector>

namespace dunlin::core {

enum class share_strategy : uint8_t {
  round_robin,
  random,             // the key is a random number
  least_outstanding,  // the member with the fewest messages unacknowledged, queued or on their way
  sticky,             // the same member until it is congested or leaves
  hash_client,  // the key is a hash of the publisher: one member gets all its messages, in order
  hash_topic,   // the key is a hash of the topic: one member gets all its messages, in order
};

inline bool keeps_order(share_strategy s) {
  using enum share_strategy;
  return s == sticky || s == hash_client || s == hash_topic;
}

// How well a member can take a message now, from worst to best.
enum class readiness : uint8_t {
  offline,
  slow,       // its output has been full for a long time
  congested,  // its output or queue is full
  waiting,    // its window is full: messages wait for acknowledgements
  ready,
};

// With a hash strategy, the member with the highest score gets the message.
inline uint64_t rendezvous_score(uint64_t key, uint64_t member_hash) {
  const auto mix = [](uint64_t x) {
    x = (x ^ (x >> 30)) * 0xbf58476d1ce4e5b9ull;
    x = (x ^ (x >> 27)) * 0x94d049bb133111ebull;
    return x ^ (x >> 31);
  };
  return mix(key ^ mix(member_hash));
}

// Member must have readiness(), outstanding() and hash().
template <class Member>
class shared_group {
 public:
  std::vector<Member>& members() { return members_; }
  // Adds a member that is online.
  Member& add(Member m) {
    members_.push_back(std::move(m));
    ++offline_;
    return members_[set_online(members_.size() - 1, true)];
  }
  // Members that are known to be offline stand behind the others, so that a message need not pass
  // thousands of them to find one that can take it. Returns the member's new place.
  size_t set_online(size_t at, bool online) {
    const size_t border = candidates();
    if (online == (at < border)) return at;
    const size_t to = online ? border : border - 1;
    const auto place = [&](size_t i) { return members_.begin() + static_cast<long>(i); };
    if (online)
      std::rotate(place(to), place(at), place(at + 1));
    else
      std::rotate(place(at), place(at + 1), place(to + 1));
    if (stuck_to_ == at)
      stuck_to_ = to;
    else if (online && stuck_to_ >= to && stuck_to_ < at)
      ++stuck_to_;
    else if (!online && stuck_to_ > at && stuck_to_ <= to)
      --stuck_to_;
    offline_ = online ? offline_ - 1 : offline_ + 1;
    return to;
  }
  void remove(size_t at) {
    if (at >= candidates()) --offline_;
    members_.erase(members_.begin() + static_cast<long>(at));
    if (next_ > at) --next_;
    if (stuck_to_ > at)
      --stuck_to_;
    else if (stuck_to_ == at)
      stuck_to_ = none;
  }

  // Null when there is no member.
  Member* pick(share_strategy how, uint64_t key) {
    if (members_.empty()) return nullptr;
    if (candidates() == 0 && how == share_strategy::round_robin)
      return take(next_ % members_.size());
    switch (how) {
      case share_strategy::random:
        return random(key);
      case share_strategy::least_outstanding:
        return least();
      case share_strategy::sticky:
        return sticky();
      case share_strategy::hash_client:
      case share_strategy::hash_topic:
        return by_hash(key);
      case share_strategy::round_robin:
        break;
    }
    return in_turn();
  }

 private:
  static constexpr size_t none = ~size_t{0};

  size_t candidates() const { return members_.size() - offline_; }
  // The members to choose from: all of them when all are offline.
  std::span<Member> choice() {
    return {members_.data(), candidates() ? candidates() : members_.size()};
  }
  Member* take(size_t at) {
    next_ = at + 1;
    return &members_[at];
  }

  Member* in_turn() {
    const size_t n = choice().size();
    size_t best_at = none;
    readiness best{};
    for (size_t i = 0; i < n; ++i) {
      const size_t at = (next_ + i) % n;
      const readiness s = members_[at].readiness();
      if (s == readiness::ready) return take(at);
      if (best_at == none || s > best) best = s, best_at = at;
    }
    return take(best_at);
  }

  Member* random(uint64_t key) {
    readiness best{};
    size_t count = 0;
    const std::span<Member> all = choice();
    for (const Member& m : all) {
      const readiness s = m.readiness();
      if (count == 0 || s > best) best = s, count = 0;
      if (s == best) ++count;
    }
    // Another thread may change a readiness between the two loops; then the last match is taken.
    size_t skip = key % count, last = 0;
    for (size_t at = 0; at < all.size(); ++at) {
      if (all[at].readiness() != best) continue;
      last = at;
      if (skip-- == 0) break;
    }
    return &all[last];
  }

  Member* least() {
    const size_t n = choice().size();
    size_t best_at = none;
    readiness best{};
    uint64_t fewest = 0;
    for (size_t i = 0; i < n; ++i) {
      const size_t at = (next_ + i) % n;
      const readiness s = members_[at].readiness();
      const uint64_t count = members_[at].outstanding();
      if (best_at == none || s > best || (s == best && count < fewest))
        best = s, best_at = at, fewest = count;
    }
    return take(best_at);
  }

  // A member whose window is full keeps its place: messages wait there in order.
  Member* sticky() {
    if (stuck_to_ < members_.size() && members_[stuck_to_].readiness() >= readiness::waiting)
      return &members_[stuck_to_];
    Member* m = in_turn();
    stuck_to_ = static_cast<size_t>(m - members_.data());
    return m;
  }

  // Rendezvous hashing: when a member comes or goes, only its own share of the keys moves. To keep
  // the order, a key stays with a congested member; the publishers are slowed down meanwhile.
  Member* by_hash(uint64_t key) {
    Member* best = nullptr;
    readiness best_readiness{};
    uint64_t best_score = 0;
    for (Member& m : choice()) {
      readiness s = m.readiness();
      if (s >= readiness::congested) s = readiness::ready;
      const uint64_t score = rendezvous_score(key, m.hash());
      if (!best || s > best_readiness || (s == best_readiness && score > best_score))
        best = &m, best_readiness = s, best_score = score;
    }
    return best;
  }

  std::vector<Member> members_;
  size_t offline_ = 0;  // how many at the end are known to be offline
  size_t next_ = 0;
  size_t stuck_to_ = none;
};

}  // namespace dunlin::core
