// Tells the writer when waiting would not enlarge its next batch: each publisher of the last batch
// has its responses, and has since sent as many requests again. Pure.
//
// Publishers that await their responses get there after one round trip. Those that send at a rate
// of their own get there no sooner than the last batch took to collect.
//
//   r.add(from, 1);  r.start_batch();  r.respond(from);  r.add(from, 1);  r.are_back();  // true
#pragma once

#include <absl/container/flat_hash_map.h>

#include <cstddef>
#include <cstdint>
#include <utility>

namespace dunlin::inbox {

// The sending actor, and core::publisher::source, since one actor sends for all backends.
using source_key = std::pair<const void*, uint32_t>;

class returning_publishers {
 public:
  // For the next batch.
  void add(const source_key& from, size_t requests) {
    next_[from].requests += requests;
    const auto at = awaited_.find(from);
    if (at == awaited_.end() || !at->second.has_response) return;
    if (at->second.requests > requests)
      at->second.requests -= requests;
    else
      awaited_.erase(at);
  }
  void start_batch() {
    if (next_.empty()) return;
    awaited_.swap(next_);
    next_.clear();
    has_started_ = true;
  }
  void respond(const source_key& to) {
    if (const auto at = awaited_.find(to); at != awaited_.end()) at->second.has_response = true;
  }
  bool are_back() const { return has_started_ && awaited_.empty(); }

 private:
  struct part {  // of a batch
    size_t requests = 0;
    bool has_response = false;
  };
  absl::flat_hash_map<source_key, part> next_, awaited_;
  bool has_started_ = false;
};

}  // namespace dunlin::inbox
