// The batches and announcements of another node that parts of this one still have to take.
//
// Pure; each peer has one.
//
//   jobs j;
//   const uint32_t number = j.begin({.part = 3, .id = 17, .answers_due = 2});
//   if (auto done = j.answered(number, [](job& j) { ... })) tell_other_node(*done);
#pragma once

#include <absl/container/flat_hash_map.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "broker/core/incoming.hpp"
#include "proto/cluster.pb.h"

namespace dunlin {

struct job {
  uint32_t part = 0;  // of the other node
  uint64_t id = 0;    // there
  uint32_t answers_due = 0;
  std::vector<core::refusal> refusals = {};
  std::shared_ptr<const proto::Interests> interests = {};
  uint64_t count = 0, sum = 0;  // for its digest
  bool lacks_copies = false;    // of retained messages
  bool fence = false;           // the other node has sent a Fence: all parts have to answer
  uint64_t serial = 0;          // of its frame; 0: it has none
  bool repeated = false;        // that frame has come before: all parts have to answer
};

class jobs {
 public:
  // The number that the answers will have.
  uint32_t new_number() { return ++last_; }
  void begin(uint32_t number, job j) { open_.emplace(number, std::move(j)); }
  uint32_t begin(job j) {
    begin(new_number(), std::move(j));
    return last_;
  }
  // An answer has come, and `add` adds it to the job. Returns the job with its last answer.
  template <class Add>
  std::optional<job> answered(uint32_t number, Add&& add) {
    const auto it = open_.find(number);
    if (it == open_.end()) return {};
    add(it->second);
    if (--it->second.answers_due > 0) return {};
    std::optional<job> done = std::move(it->second);
    open_.erase(it);
    return done;
  }
  void clear() { open_.clear(); }

 private:
  absl::flat_hash_map<uint32_t, job> open_;
  uint32_t last_ = 0;
};

}  // namespace dunlin
