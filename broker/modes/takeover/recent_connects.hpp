// At which node each client has connected last, if that was not long ago. When the node of a client
// dies, the client may come back to another one and say goodbye there before its old will is due:
// nobody needs that will any more.
//
// Pure; each registry has one. Other nodes name a client by its key (client_key()).
//
//   recent_connects r;  r.add(client_key("lamp-1"), node, now_ms);
//   r.node_left(node);
//   r.find(client_key("lamp-1"));   // nothing: it has not come back
#pragma once

#include <absl/container/btree_map.h>

#include <cstdint>
#include <optional>
#include <utility>

namespace dunlin {

class recent_connects {
 public:
  // A connect is remembered for at least so long, and for at most twice as long.
  static constexpr uint64_t kept_ms = 120'000;

  void add(uint64_t client, uint32_t node, uint64_t now_ms) {
    if (now_ms >= next_ms_) {
      old_ = std::exchange(new_, {});
      next_ms_ = now_ms + kept_ms;
    }
    old_.erase(client);
    new_[client] = node;
  }
  // The node has ended the client's session itself. That stays true when the node leaves.
  void visit_is_over(uint64_t client, uint32_t node, uint64_t now_ms) {
    add(client, node | is_over, now_ms);
  }
  void forget(uint64_t client) {
    old_.erase(client);
    new_.erase(client);
  }
  void node_left(uint32_t node) {
    for (clients* all : {&old_, &new_})
      for (auto c = all->begin(); c != all->end();) c->second == node ? c = all->erase(c) : ++c;
  }
  std::optional<uint32_t> find(uint64_t client) const {
    const auto node = number_of(client);
    return node ? std::optional(*node & ~is_over) : node;
  }
  // What add() was given, which may be any other number than a node's.
  std::optional<uint32_t> number_of(uint64_t client) const {
    for (const clients* all : {&new_, &old_})
      if (const auto c = all->find(client); c != all->end()) return c->second;
    return {};
  }

 private:
  static constexpr uint32_t is_over = 1u << 31;

  using clients = absl::btree_map<uint64_t, uint32_t>;
  clients new_, old_;
  uint64_t next_ms_ = 0;
};

}  // namespace dunlin
