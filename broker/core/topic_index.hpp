// Finds the subscribers whose filters match a topic: a hash map for filters without wildcards, a
// trie for the others.
//
// Pure; the centre of a shard. Subscriber is a small value with a key(), a pointer or a number,
// that is unique within one filter. The subscribers of a filter have no order, so adding, finding
// and removing one costs the same among a million as among ten.
//
//   topic_index<entry> index;  index.add(filter_ptr("a/+"), e);
//   index.match("a/b", [](const entry& e) { ... });  index.remove("a/+", e.key());
#pragma once

#include <absl/container/flat_hash_map.h>
#include <absl/container/inlined_vector.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/core/filter.hpp"
#include "broker/core/shrink.hpp"
#include "broker/mqtt/topic.hpp"

namespace dunlin::core {

template <class Subscriber>
class topic_index {
 public:
  using key_type = decltype(std::declval<const Subscriber&>().key());

  // Adds `fresh` unless the filter has a subscriber with its key (false); the caller may then
  // change that one. The reference is valid until the next change of the index.
  std::pair<Subscriber&, bool> add(const filter_ptr& filter, const Subscriber& fresh) {
    subscribers& all = at(filter);
    const auto large = large_of(filter.view(), all);
    const size_t place = find(all, large, fresh.key());
    if (place < all.size()) return {all[place], false};
    all.push_back(fresh);
    if (large != large_.end())
      large->second.emplace(fresh.key(), place);
    else if (all.size() == large_from)
      for (auto& places = large_[filter]; const Subscriber& s : all)
        places.emplace(s.key(), places.size());
    return {all.back(), true};
  }
  // Null if the filter has no such subscriber. Valid until the next change of the index.
  const Subscriber* get(std::string_view filter, key_type key) {
    const subscribers* all = find(filter);
    if (!all) return nullptr;
    const size_t place = find(*all, large_of(filter, *all), key);
    return place < all->size() ? &(*all)[place] : nullptr;
  }
  bool contains(std::string_view filter, key_type key) { return get(filter, key) != nullptr; }
  // False when there was no such subscriber.
  bool remove(std::string_view filter, key_type key) {
    subscribers* all = find(filter);
    if (!all) return false;
    const auto large = large_of(filter, *all);
    const size_t place = find(*all, large, key);
    if (place == all->size()) return false;
    if (large != large_.end()) {
      large->second[all->back().key()] = static_cast<uint32_t>(place);
      large->second.erase(key);
    }
    (*all)[place] = all->back();
    all->pop_back();
    if (large != large_.end() && all->size() < large_from / 2) {
      large_.erase(large);
      all->shrink_to_fit();
    }
    if (all->empty()) remove_filter(filter);
    return true;
  }

  template <class F>
  void match(std::string_view topic, F&& f) const {
    match_filters(topic, [&](const subscribers& all) {
      for (const auto& s : all) f(s);
    });
  }
  // The same with one call for all subscribers of a filter, which may be none.
  template <class F>
  void match_filters(std::string_view topic, F&& f) const {
    if (auto it = exact_.find(topic); it != exact_.end()) f(it->second);
    if (wildcards_ == 0) return;
    // A filter that begins with a wildcard does not match a topic that begins with '$'
    // [MQTT-4.7.2-1].
    const bool hidden = !topic.empty() && topic.front() == '$';
    walk(root, topic, hidden, f);
  }

  // Loads the entries of topics that are about to be matched. Among a million filters an entry is
  // in no CPU cache, and it takes three dependent loads: table, entry, text. Doing each step for
  // several topics together makes the loads overlap. Worth it only if is_large().
  bool is_large() const { return exact_.size() > cached_filters; }
  template <class TopicAt>
  void prefetch(size_t topics, TopicAt&& topic_at) const {
    std::array<size_t, prefetched_at_once> hashes;
    topics = std::min(topics, hashes.size());
    for (size_t i = 0; i < topics; ++i) {
      hashes[i] = text_hash{}(topic_at(i));
      exact_.prefetch(place_of{hashes[i]});
    }
    for (size_t i = 0; i < topics; ++i) exact_.contains(place_of{hashes[i]});
    for (size_t i = 0; i < topics; ++i) exact_.contains(text_of{hashes[i]});
  }
  static constexpr size_t prefetched_at_once = 16;

  size_t filters() const { return exact_.size() + wildcards_; }
  size_t nodes() const { return nodes_.size() - free_.size(); }  // of the trie, including the root
  // For how many entries its tables have memory.
  size_t capacity() const { return exact_.capacity() + edges_.capacity() + nodes_.size(); }

 private:
  using subscribers = absl::InlinedVector<Subscriber, 1>;

  static constexpr size_t cached_filters = 8192;
  static constexpr size_t large_from = 64;  // subscribers of one filter that get a hash map
  static constexpr uint32_t root = 0, none = ~uint32_t{0};

  // Keys that equal no entry: searching for one loads the entries that it would be compared with.
  struct place_of {
    size_t hash;
  };
  struct text_of {
    size_t hash;
  };
  struct hash : text_hash {
    using text_hash::operator();
    size_t operator()(place_of p) const { return p.hash; }
    size_t operator()(text_of t) const { return t.hash; }
  };
  struct equal : text_equal {
    using text_equal::operator();
    bool operator()(const filter_ptr& at, place_of) const {
      __builtin_prefetch(&at);
      return false;
    }
    bool operator()(const filter_ptr& at, text_of) const {
      at.prefetch();
      return false;
    }
    bool operator()(place_of p, const filter_ptr& at) const { return (*this)(at, p); }
    bool operator()(text_of t, const filter_ptr& at) const { return (*this)(at, t); }
  };

  struct node {
    subscribers here;
    uint32_t parent = none, plus = none, hash = none;
    uint32_t children = 0;     // the literal ones, in edges_
    filter_ptr level;          // text of this level; empty for '+', '#' and the empty level
    char kind = 0;             // '+', '#', 'l' (literal) or 0 (free)
    bool filter_ends = false;  // a filter ends here; longer ones may pass through
  };
  struct edge {
    uint32_t parent;
    filter_ptr level;
  };
  struct edge_view {
    uint32_t parent;
    std::string_view level;
  };
  struct edge_hash {
    using is_transparent = void;
    size_t operator()(const edge_view& e) const {
      return absl::HashOf(e.parent, absl::string_view(e.level.data(), e.level.size()));
    }
    size_t operator()(const edge& e) const { return (*this)(edge_view{e.parent, e.level.view()}); }
  };
  struct edge_equal {
    using is_transparent = void;
    static edge_view view(const edge& e) { return {e.parent, e.level.view()}; }
    static edge_view view(const edge_view& e) { return e; }
    template <class A, class B>
    bool operator()(const A& a, const B& b) const {
      const edge_view x = view(a), y = view(b);
      return x.parent == y.parent && x.level == y.level;
    }
  };

  static std::string_view first_level(std::string_view rest) {
    return rest.substr(0, rest.find('/'));
  }

  uint32_t literal_child(uint32_t n, std::string_view level) const {
    if (nodes_[n].children == 0) return none;
    auto it = edges_.find(edge_view{n, level});
    return it == edges_.end() ? none : it->second;
  }
  uint32_t child(uint32_t n, std::string_view level) const {
    if (level == "+") return nodes_[n].plus;
    if (level == "#") return nodes_[n].hash;
    return literal_child(n, level);
  }

  uint32_t make_node(uint32_t parent, std::string_view level) {
    uint32_t n;
    if (free_.empty()) {
      n = static_cast<uint32_t>(nodes_.size());
      nodes_.emplace_back();
    } else {
      n = free_.back();
      free_.pop_back();
    }
    node& made = nodes_[n];
    made.parent = parent;
    if (level == "+") {
      made.kind = '+';
      nodes_[parent].plus = n;
    } else if (level == "#") {
      made.kind = '#';
      nodes_[parent].hash = n;
    } else {
      made.kind = 'l';
      made.level = filter_ptr(level);
      ++nodes_[parent].children;
      edges_.emplace(edge{parent, made.level}, n);
    }
    return n;
  }

  uint32_t descend(std::string_view filter) {
    uint32_t n = root;
    for (;;) {
      const std::string_view level = first_level(filter);
      const uint32_t next = child(n, level);
      n = next == none ? make_node(n, level) : next;
      if (level.size() == filter.size()) return n;
      filter.remove_prefix(level.size() + 1);
    }
  }
  uint32_t locate(std::string_view filter) const {
    uint32_t n = root;
    for (;;) {
      const std::string_view level = first_level(filter);
      n = child(n, level);
      if (n == none || level.size() == filter.size()) return n;
      filter.remove_prefix(level.size() + 1);
    }
  }

  void prune(uint32_t n) {
    while (n != root) {
      node& at = nodes_[n];
      if (!at.here.empty() || at.children || at.plus != none || at.hash != none) return;
      const uint32_t parent = at.parent;
      if (at.kind == '+')
        nodes_[parent].plus = none;
      else if (at.kind == '#')
        nodes_[parent].hash = none;
      else {
        edges_.erase(edge_view{parent, at.level.view()});
        --nodes_[parent].children;
      }
      at.here.clear();
      at.level = {};
      at.kind = 0;
      free_.push_back(n);
      n = parent;
    }
  }

  // The subscribers of exactly this filter; adds the filter when it is new.
  subscribers& at(const filter_ptr& filter) {
    if (!mqtt::has_wildcard(filter.view())) return exact_[filter];
    node& n = nodes_[descend(filter.view())];
    if (!std::exchange(n.filter_ends, true)) ++wildcards_;
    return n.here;
  }
  // Null when nobody subscribes to this filter.
  subscribers* find(std::string_view filter) {
    if (!mqtt::has_wildcard(filter)) {
      auto it = exact_.find(filter);
      return it == exact_.end() ? nullptr : &it->second;
    }
    const uint32_t n = locate(filter);
    return n == none || !nodes_[n].filter_ends ? nullptr : &nodes_[n].here;
  }
  // Removes a filter that has no subscribers any more.
  void remove_filter(std::string_view filter) {
    if (!mqtt::has_wildcard(filter)) {
      exact_.erase(exact_.find(filter));
      return shrink(exact_);
    }
    const uint32_t n = locate(filter);
    nodes_[n].filter_ends = false;
    --wildcards_;
    prune(n);
    if (mostly_empty(nodes(), nodes_.size())) build_trie_anew();
  }
  // The nodes in use lie anywhere among the free ones, so the memory of those cannot be given back.
  void build_trie_anew() {
    topic_index fresh;
    for (uint32_t n = 0; n < nodes_.size(); ++n) {
      if (!nodes_[n].filter_ends) continue;
      node& to = fresh.nodes_[fresh.descend(filter_at(n))];
      to.here = std::move(nodes_[n].here);
      to.filter_ends = true;
    }
    nodes_ = std::move(fresh.nodes_);
    free_ = std::move(fresh.free_);
    edges_ = std::move(fresh.edges_);
  }
  std::string filter_at(uint32_t n) const {
    std::string text;
    for (; n != root; n = nodes_[n].parent) {
      const node& at = nodes_[n];
      text.insert(0, at.kind == 'l' ? at.level.view() : std::string_view(&at.kind, 1));
      if (at.parent != root) text.insert(0, "/");
    }
    return text;
  }

  using places = absl::flat_hash_map<key_type, uint32_t>;
  using large_filters = absl::flat_hash_map<filter_ptr, places, text_hash, text_equal>;

  typename large_filters::iterator large_of(std::string_view filter, const subscribers& all) {
    return all.size() < large_from / 2 ? large_.end() : large_.find(filter);
  }
  // The subscriber's place; all.size() when there is none.
  size_t find(const subscribers& all, typename large_filters::iterator large, key_type key) const {
    if (large != large_.end()) {
      const auto it = large->second.find(key);
      return it == large->second.end() ? all.size() : it->second;
    }
    const auto it =
        std::find_if(all.begin(), all.end(), [&](const Subscriber& s) { return s.key() == key; });
    return static_cast<size_t>(it - all.begin());
  }

  template <class F>
  void visit(uint32_t n, F& f) const {
    if (n != none) f(nodes_[n].here);
  }

  // The recursion is as deep as the topic has levels (limits.topic_levels_max).
  template <class F>
  void walk(uint32_t n, std::string_view rest, bool hidden, F& f) const {
    const node& at = nodes_[n];
    if (!hidden) visit(at.hash, f);
    const std::string_view level = first_level(rest);
    const bool last = level.size() == rest.size();
    auto enter = [&](uint32_t next) {
      if (next == none) return;
      if (!last) return walk(next, rest.substr(level.size() + 1), false, f);
      visit(next, f);
      visit(nodes_[next].hash, f);  // "a/#" matches "a"
    };
    enter(literal_child(n, level));
    if (!hidden) enter(at.plus);
  }

  absl::flat_hash_map<filter_ptr, subscribers, hash, equal> exact_;
  absl::flat_hash_map<edge, uint32_t, edge_hash, edge_equal> edges_;
  std::vector<node> nodes_ = std::vector<node>(1);
  std::vector<uint32_t> free_;
  large_filters large_;  // for filters with many subscribers: the place of each by its key
  size_t wildcards_ = 0;
};

}  // namespace dunlin::core
