#include "broker/core/packet_order.hpp"

#include <functional>
#include <utility>

namespace dunlin::core {
namespace {

// The numbers of reads wrap around.
bool read_is_open(uint32_t read, uint32_t first_open_read) {
  return static_cast<int32_t>(read - first_open_read) >= 0;
}

}  // namespace

void packet_order::note_uncommitted(std::string_view topic, uint32_t read,
                                    uint32_t first_open_read) {
  constexpr uint32_t unpruned_max = 64;
  if (uncommitted_.size() >= prune_at_ + unpruned_max) {
    absl::erase_if(uncommitted_,
                   [&](const auto& i) { return !read_is_open(i.second, first_open_read); });
    prune_at_ = static_cast<uint32_t>(2 * uncommitted_.size());
  }
  uncommitted_[std::hash<std::string_view>()(topic)] = read;
}

bool packet_order::qos0_must_wait(std::string_view topic, uint32_t first_open_read) const {
  const auto found = uncommitted_.find(std::hash<std::string_view>()(topic));
  return !overflowed_ && found != uncommitted_.end() &&
         read_is_open(found->second, first_open_read);
}

uint32_t packet_order::hold_qos0(mqtt::message_ptr m) {
  qos0_ = std::move(m);
  return ++qos0_number_;
}

// If that message has passed meanwhile, later ones may be uncommitted.
void packet_order::committed(uint32_t number) {
  if (qos0_ && number == qos0_number_) forget_uncommitted();
}

mqtt::message_ptr packet_order::take_qos0() {
  return overflowed_ || uncommitted_.empty() ? std::exchange(qos0_, {}) : mqtt::message_ptr();
}

bool packet_order::passes(mqtt::packet_type type) {
  using enum mqtt::packet_type;
  return type == puback || type == pubrec || type == pubrel || type == pubcomp || type == pingreq;
}

bool packet_order::waits_for_changes(mqtt::packet_type type) const {
  switch (type) {
    case mqtt::packet_type::publish:
      return changes_ > 0;
    case mqtt::packet_type::subscribe:
      return changes_ >= changes_max;
    case mqtt::packet_type::unsubscribe:
      return subscribing_ || changes_ >= changes_max;
    default:
      return false;
  }
}

void packet_order::hold(std::string_view bytes) {
  held_.append(bytes);
  overflowed_ = overflowed_ || is_full();
}

bool packet_order::may_resume(size_t packet_bytes_max) const {
  if (qos0_) return overflowed_ || uncommitted_.empty();
  if (held().empty()) return false;
  const auto next = mqtt::next_frame(held(), packet_bytes_max);
  const auto* f = std::get_if<mqtt::frame>(&next);
  return !f || !waits_for_changes(f->type);
}

std::optional<mqtt::frame_result> packet_order::take_next(size_t packet_bytes_max) {
  if (qos0_ || !may_resume(packet_bytes_max)) return std::nullopt;
  const auto next = mqtt::next_frame(held(), packet_bytes_max);
  const auto* f = std::get_if<mqtt::frame>(&next);
  taken_ = f ? taken_ + f->size : held_.size();
  return next;
}

void packet_order::shrink() {
  if (taken_ == held_.size()) {
    std::string().swap(held_);
    taken_ = 0;
    overflowed_ = false;
  } else if (taken_ > held_.size() / 2) {
    held_.erase(0, std::exchange(taken_, 0));
  }
}

}  // namespace dunlin::core
