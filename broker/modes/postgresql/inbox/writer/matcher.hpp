// Finds the stored subscribers of topics, one match call at a time. Pure.
//
// One call reads the first page for a batch of topics. Long lists need further calls, and the next
// batch need not wait for those.
//
//   const auto to = m.add("dev/7/cmd", routes);
//   m.take(call(m.first_pages()));
//   while (!to->is_complete()) m.take(call(m.later_pages()));
#pragma once

#include <absl/container/flat_hash_map.h>

#include <deque>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "broker/modes/postgresql/inbox/writer/receivers.hpp"

namespace dunlin::inbox {

class matcher {
 public:
  static constexpr size_t first_page = 256;

  std::shared_ptr<const receivers> add(std::string_view topic, const core::route_table& routes);
  size_t lookups() const { return asked_.size(); }  // of the batch

  match_request first_pages();  // ends the batch
  bool has_later_pages() const { return !open_.empty(); }
  match_request later_pages();
  void take(match_result result);

 private:
  static constexpr size_t later_page = 5000, later_filters_max = 8;
  using lookup_ptr = std::shared_ptr<lookup>;

  lookup_ptr lookup_of(std::string_view text, bool is_client);
  match_request request(size_t page);
  void share(lookup& l);

  // Of the batch.
  absl::flat_hash_map<std::string, std::shared_ptr<const receivers>, core::text_hash,
                      core::text_equal>
      topics_;
  absl::flat_hash_map<std::pair<key, bool>, lookup_ptr> index_;

  std::vector<lookup_ptr> asked_;
  size_t page_ = 0;  // of the last request
  std::deque<lookup_ptr> open_;
  absl::flat_hash_map<key, std::weak_ptr<subscriber_list>> long_lists_;  // the latest, by filter
};

}  // namespace dunlin::inbox
