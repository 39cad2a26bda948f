// Finds commands across clients, for GET /api/v1/commands.
//
// No index serves it, because every delivery would have to update that index. It reads the store in
// small slices, between which the service runs its batches.
#pragma once

#include "broker/commands/service.hpp"

namespace dunlin::command {

struct search_query {
  slice_query range = {};
  std::optional<Record::State> state = {};
  std::string user = {};  // empty: any
  size_t most = 0;
};

struct search_page {
  std::vector<Record> records = {};
  std::string next = {};  // `after` for the next page; empty: this is the last
};

// Searches for about a second at most, so a page can be short or empty without being the last.
void search(service& s, search_query q,
            std::function<void(const absl::StatusOr<search_page>&)> done);

}  // namespace dunlin::command
