// The gates that a published message has to pass. Immutable once the admission actor has shared it.
//
//   table.match("up/7", "device-7", gates);
#pragma once

#include <absl/container/flat_hash_map.h>

#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/core/topic_index.hpp"
#include "broker/routing/admission/gate_status.hpp"

namespace dunlin {

class gate_table {
 public:
  struct member {
    uint64_t hash = 0;
    gate_ptr gate = {};  // null: it is not crowded
  };

  void add(const gate_ptr& gate, std::string_view filter, bool no_local);
  void add_client(const gate_ptr& gate) { clients_.emplace(gate->name, gate); }
  // A group whose strategy tells in advance which member gets a message.
  void add_hashed(std::string_view filter, core::share_strategy by, std::vector<member> members);
  void add_condition(uint64_t gate, const std::shared_ptr<const rules::condition>& c) {
    conditions_.emplace(gate, c);
  }

  // Appends each gate once.
  void match(std::string_view topic, std::string_view publisher, std::vector<gate_ptr>& to) const;
  // Removes the gates of rules that will filter this payload, so that it does not wait for them.
  void remove_filtering(std::string_view payload, std::vector<gate_ptr>& gates) const;
  bool has_conditions() const { return !conditions_.empty(); }

 private:
  struct receiver {
    gate_ptr gate = {};  // null: a group
    bool no_local = false;
    core::share_strategy strategy = core::share_strategy::hash_client;
    std::vector<member> members = {};
  };
  struct entry {
    size_t index = 0;  // in receivers_
    size_t key() const { return index; }
  };
  void add(std::string_view filter, receiver r);

  std::vector<receiver> receivers_;
  core::topic_index<entry> index_;
  absl::flat_hash_map<std::string_view, gate_ptr> clients_;
  absl::flat_hash_map<uint64_t, std::shared_ptr<const rules::condition>> conditions_;  // by gate
};

}  // namespace dunlin
