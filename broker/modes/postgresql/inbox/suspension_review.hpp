// Tells the database which suspended subscriptions the roles permit again, when the node starts and
// after each reload. The limits of a suspension spare those (sql/functions/suspensions.sql).
//
// While the nodes have different roles, the last one to start or reload decides.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "broker/modes/postgresql/inbox/coordinator.hpp"

namespace dunlin::inbox {

class suspension_review {
 public:
  explicit suspension_review(coordinator& c) : co_(c) {}

  void tick();

 private:
  static constexpr int32_t page_rows = 4000;
  static constexpr uint64_t retry_ms = 10'000;

  void read_page(const suspension_row& after);
  void check(std::vector<suspension_row> page);
  void retry_later();

  coordinator& co_;
  std::optional<uint64_t> rights_version_;  // of the last review, unless that has failed
  uint64_t next_ms_ = 0;
  bool is_running_ = false;
};

}  // namespace dunlin::inbox
