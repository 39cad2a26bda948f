// Finds the stored subscribers of a set of topics, with as many match calls as their pages need.
// Pure.
//
//   matcher m;
//   const subscribers_ptr to = m.add("dev/7/cmd", routes);
//   while (auto request = m.next_request()) m.take(call(*request));
//   m.finish();  // now `to` is filled
#pragma once

#include <absl/container/flat_hash_map.h>

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/modes/postgresql/inbox/store.hpp"

namespace dunlin::inbox {

// Sorted by id. A session appears once for each of its matching subscriptions.
using subscribers_ptr = std::shared_ptr<const std::vector<subscriber>>;

class matcher {
 public:
  subscribers_ptr add(std::string_view topic, const core::route_table& routes);
  size_t lookups() const { return lookups_.size(); }

  std::optional<match_request> next_request();
  void take(match_result result);
  void finish();

 private:
  static constexpr size_t first_page = 256, later_page = 20'000, later_filters_max = 8;
  struct lookup {
    key id{};
    bool is_client = false;
    std::vector<subscriber> found = {};
  };
  struct topic_match {
    std::vector<size_t> lookups = {};
    std::shared_ptr<std::vector<subscriber>> result = {};
  };
  size_t lookup_of(std::string_view text, bool is_client);

  absl::flat_hash_map<std::string, topic_match, core::text_hash, core::text_equal> topics_;
  absl::flat_hash_map<std::pair<key, bool>, size_t> index_;
  std::vector<lookup> lookups_;
  std::vector<size_t> open_, asked_;  // of lookups_
  size_t page_ = 0;                   // of the last request
};

}  // namespace dunlin::inbox
