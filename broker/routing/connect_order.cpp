#include "broker/routing/connect_order.hpp"

#include <algorithm>

namespace dunlin {

uint64_t connect_order::begin(const std::string& client_id, const net::connection& c) {
  if (client_id.empty()) return unchecked;
  const std::lock_guard lock(mutex_);
  open_[{client_id, ++last_number_}] = &c;
  is_empty_ = false;
  return last_number_;
}

void connect_order::end(const std::string& client_id, uint64_t number) {
  if (number == unchecked) return;
  const std::lock_guard lock(mutex_);
  open_.erase({client_id, number});
  is_empty_ = open_.empty();
}

// A closed connection without packets has ended already.
bool connect_order::has_older_input(const std::string& client_id, uint64_t number) {
  if (is_empty_) return false;
  const std::lock_guard lock(mutex_);
  return std::any_of(open_.lower_bound({client_id, 0}), open_.lower_bound({client_id, number}),
                     [](const auto& older) { return older.second->has_hung_up(); });
}

bool connect_order::accept(const std::string& client_id, uint64_t number,
                           const std::function<void()>& hand_over) {
  if (number == unchecked && is_empty_) {
    hand_over();
    return true;
  }
  const std::lock_guard lock(mutex_);
  if (number != unchecked && !open_.contains({client_id, number})) return false;
  open_.erase(open_.lower_bound({client_id, 0}), open_.upper_bound({client_id, number}));
  hand_over();
  is_empty_ = open_.empty();
  return true;
}

}  // namespace dunlin
