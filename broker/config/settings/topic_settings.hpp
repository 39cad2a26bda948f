// The `topics` section in the form in which shards and sessions use it (a part of settings.hpp).
//
// Made by broker/config/to_settings.cpp. What is off is null or empty.
#pragma once

#include <absl/container/flat_hash_map.h>

#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "broker/core/shared_group.hpp"
#include "broker/core/topic_pattern.hpp"
#include "broker/core/topic_rewrite.hpp"
#include "broker/mqtt/packet.hpp"
#include "broker/operate/metrics/topic_meters.hpp"

namespace dunlin {

struct auto_subscription {
  core::topic_pattern filter;
  mqtt::subscription_options options;
};

// What an entry of topics.shared_groups says about the group's queue. 0: the key is not set.
struct shared_queue_settings {
  std::vector<std::string> filters = {};  // declared, without "$share/group/"
  uint32_t member_messages_max = 0;
  uint32_t queue_messages_max = 0;
  uint64_t queue_bytes_max = 0;
  bool blocks = false;  // a full queue of `filters` refuses or holds publishers, and drops nothing

  bool declares(std::string_view filter) const {
    return std::ranges::find(filters, filter) != filters.end();
  }
  bool operator==(const shared_queue_settings&) const = default;
};

struct topic_settings {
  core::share_strategy shared = core::share_strategy::round_robin;
  absl::flat_hash_map<std::string, core::share_strategy> shared_groups = {};  // by name
  std::shared_ptr<const core::topic_rewrite> rewrite = {};
  std::vector<auto_subscription> auto_subscribe = {};
  std::shared_ptr<metrics::topic_meters> meters = {};
  uint32_t shared_return_after_ms = 10'000;  // 0: never
  // By name, and only of the groups that set one of these keys.
  absl::flat_hash_map<std::string, shared_queue_settings> shared_queues = {};

  // How often a node looks at the offline members that hold messages.
  uint64_t shared_return_step_ms() const {
    return shared_return_after_ms == 0 ? 1000
                                       : std::clamp(shared_return_after_ms / 10, 100u, 1000u);
  }
  core::share_strategy strategy_of(std::string_view group) const {
    if (shared_groups.empty()) return shared;
    const auto it = shared_groups.find(absl::string_view(group.data(), group.size()));
    return it == shared_groups.end() ? shared : it->second;
  }
  // Null: the group sets none of the keys.
  const shared_queue_settings* queue_of(std::string_view group) const {
    if (shared_queues.empty()) return nullptr;
    const auto it = shared_queues.find(absl::string_view(group.data(), group.size()));
    return it == shared_queues.end() ? nullptr : &it->second;
  }
  bool declares(std::string_view group, std::string_view filter) const {
    const shared_queue_settings* q = queue_of(group);
    return q && q->declares(filter);
  }
};

}  // namespace dunlin
