#include "rules/outbound/set_aside.hpp"

#include <algorithm>
#include <utility>

namespace dunlin::rules {

set_aside::time_point set_aside::due(uint64_t sent) const {
  if (waiting_.empty()) return time_point::max();
  const message& m = waiting_.front();
  return sent > m.tried.sent_at_last ? m.due : std::max(m.due, next_probe_);
}

set_aside::message set_aside::take_next(time_point next_probe) {
  message m = std::move(waiting_.front());
  waiting_.pop_front();
  next_probe_ = next_probe;
  return m;
}

const set_aside::message* set_aside::oldest() const {
  const auto at = std::ranges::min_element(waiting_, &message_ref::is_before, &message::ref);
  return at == waiting_.end() ? nullptr : &*at;
}

set_aside::message set_aside::take_oldest() {
  const auto at = std::ranges::min_element(waiting_, &message_ref::is_before, &message::ref);
  message m = std::move(*at);
  waiting_.erase(at);
  return m;
}

bool set_aside::keep(std::string_view client_id, const message_ref& ref, size_t bytes) {
  const auto at = held_.find(client_id);
  if (at == held_.end()) return false;
  at->second.messages.push_back(ref);
  at->second.bytes += bytes;
  return true;
}

set_aside::held_messages set_aside::release(std::string_view client_id) {
  const auto at = held_.find(client_id);
  return at == held_.end() ? held_messages{} : std::move(held_.extract(at).mapped());
}

std::vector<message_ref> set_aside::messages() const {
  std::vector<message_ref> all;
  all.reserve(waiting_.size());
  for (const message& m : waiting_) all.push_back(m.ref);
  for (const auto& [client_id, h] : held_)
    all.insert(all.end(), h.messages.begin(), h.messages.end());
  return all;
}

}  // namespace dunlin::rules
