// The sessions of one registry, by client ID.
//
// Each slot of client IDs (base/stable_hash.hpp) has a small hash table of its own. So no table
// grows so large that its growth holds up the clients of a reactor, and a walk over a million
// sessions can pause between two slots.
//
//   session_table t;  t.make("lamp", [](auto& construct) { construct(session_entry{...}); });
//   t.find("lamp")->who;  t.erase(*t.find("lamp"));
#pragma once

#include <absl/container/flat_hash_set.h>

#include <cstdint>
#include <string_view>
#include <vector>

#include "base/stable_hash.hpp"
#include "broker/session/session.hpp"

namespace dunlin {

// The client ID is in the session's status. A second copy here would be a third of the table.
struct registry_entry {
  session_actor who;
  // Names the last CONNECT of the client, also across nodes: see epoch.hpp.
  mutable uint32_t epoch = 0;
  // The node that keeps the client's will (its number as a peer), or one of these.
  static constexpr uint32_t no_will = ~0u, nobody = ~0u - 1;
  static constexpr uint32_t no_client = ~0u - 2;  // it has not connected to this node yet
  mutable uint32_t will_keeper = no_will;
  mutable size_t user_hash = 0;  // of the last CONNECT; 0: unknown

  bool has_will() const { return will_keeper != no_will && will_keeper != no_client; }
  bool has_connected() const { return will_keeper != no_client; }
  // Whether the client has connected since it sent this will: here, or at a node that has handed
  // the session over.
  bool supersedes(const core::will& w) const {
    return (has_connected() && epoch >= w.epoch) || (w.epoch != 0 && epoch > w.epoch);
  }
  receiver_status* status() const { return status_of(who); }
  std::string_view client_id() const { return status()->client_id.view(); }
};

class session_table {
 public:
  // Null when there is none.
  const registry_entry* find(std::string_view client_id) const {
    return look_up(named{stable_hash(client_id), client_id});
  }
  // Other nodes name a client by its key alone.
  const registry_entry* find(uint64_t key) const { return look_up(key); }

  // The entry of this client. Where there is none, `construct_with` makes one, as
  // absl::flat_hash_set::lazy_emplace() says.
  template <class F>
  const registry_entry& make(std::string_view client_id, F construct_with) {
    const named n{stable_hash(client_id), client_id};
    return *slots_[slot_of(n.key)].lazy_emplace(n, construct_with);
  }
  // For so many sessions of this part. A table that grows has to read the ID of each session.
  void reserve(size_t sessions, size_t part, size_t parts) {
    for (uint32_t slot = 0; slot < slot_count; ++slot)
      if (part_of(slot, parts) == part) slots_[slot].reserve(sessions * parts / slot_count);
  }
  void erase(const registry_entry& e) { slots_[slot_of(stable_hash(e.client_id()))].erase(e); }

  template <class F>
  void for_each(F f) const {
    for (uint32_t slot = 0; slot < slot_count; ++slot) for_each_in(slot, f);
  }
  template <class F>
  void for_each_in(uint32_t slot, F f) const {
    for (const registry_entry& e : slots_[slot]) f(e);
  }

 private:
  struct named {
    uint64_t key;
    std::string_view client_id;
  };
  struct hash {
    using is_transparent = void;
    size_t operator()(uint64_t key) const { return key; }
    size_t operator()(const named& n) const { return n.key; }
    size_t operator()(const registry_entry& e) const { return stable_hash(e.client_id()); }
  };
  struct equal {
    using is_transparent = void;
    bool operator()(const registry_entry& e, uint64_t key) const { return hash()(e) == key; }
    bool operator()(const registry_entry& e, const named& n) const {
      return e.client_id() == n.client_id;
    }
    bool operator()(const registry_entry& a, const registry_entry& b) const {
      return a.client_id() == b.client_id();
    }
  };

  template <class Key>
  const registry_entry* look_up(const Key& key) const {
    const auto& slot = slots_[slot_of(hash()(key))];
    const auto it = slot.find(key);
    return it == slot.end() ? nullptr : &*it;
  }

  std::vector<absl::flat_hash_set<registry_entry, hash, equal>> slots_{slot_count};
};

}  // namespace dunlin
