// The roles as they were before the last day's changes, and the messages that only the present
// ones deny. A mistake in a role can lose messages that MQTT 3.x has to acknowledge.
//
//   note_new_denial({"default", "meter", "meters/meter"});
//   for (const new_denial& d : new_denials()) ...   // for `dunlin status` and the metrics
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "broker/access/product_keys.hpp"
#include "broker/access/roles.hpp"

namespace dunlin::access {

struct role_version {
  std::shared_ptr<const role_table> roles;      // null: everybody may do everything
  std::shared_ptr<const product_keys> product;  // has the roles of device credentials
  int64_t replaced_ms = 0;

  bool is_recent(int64_t now_ms) const { return now_ms < replaced_ms + 86'400'000; }
};

// Adds a version that has just been replaced, and forgets old ones.
void add_replaced(std::vector<role_version>& all, role_version v);

struct new_denial {
  std::string role, client_id, topic;
};

// One example for each of at most 20 roles, until its client has had no such denial for ten
// minutes. Any thread.
void note_new_denial(new_denial d);
std::vector<new_denial> new_denials();

}  // namespace dunlin::access
