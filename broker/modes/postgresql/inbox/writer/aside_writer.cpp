#include "broker/modes/postgresql/inbox/writer/aside_writer.hpp"

#include <algorithm>
#include <utility>
#include <vector>

namespace dunlin::inbox {

void aside_writer::write(withheld_chunk what, std::function<void()> committed) {
  waiting_.push_back({std::move(what), std::move(committed)});
}

void aside_writer::put_back(const return_request& r,
                            std::function<void(const return_result&)> done) {
  returns_.emplace_back(r, std::move(done));
}

void aside_writer::flush_returns() {
  constexpr size_t returns_max = 500;
  if (is_returning_ || returns_.empty()) return;
  std::vector<return_request> all(std::min(returns_.size(), returns_max));
  for (size_t i = 0; i < all.size(); ++i) all[i] = returns_[i].first;
  is_returning_ = true;
  const auto returned = [this](const std::vector<return_result>& results) {
    for (const return_result& r : results) {
      returns_.front().second(r);
      returns_.pop_front();
    }
    is_returning_ = false;
  };
  co_.store().return_aside(all, co_.reply<std::vector<return_result>>(returned));
}

void aside_writer::flush() {
  constexpr size_t chunks_max = 1000, bytes_max = 1 << 20;
  flush_returns();
  if (is_writing_ || waiting_.empty()) return;
  std::vector<withheld_chunk> all;
  std::vector<std::function<void()>> replies;
  size_t bytes = 0;
  for (; !waiting_.empty() && all.size() < chunks_max && bytes < bytes_max; waiting_.pop_front()) {
    bytes += waiting_.front().what.messages.size();
    all.push_back(std::move(waiting_.front().what));
    replies.push_back(std::move(waiting_.front().committed));
  }
  is_writing_ = true;
  co_.store().set_aside(all, co_.reply<bool>([this, replies = std::move(replies)](bool) {
    is_writing_ = false;
    for (const auto& committed : replies) committed();
  }));
}

}  // namespace dunlin::inbox
