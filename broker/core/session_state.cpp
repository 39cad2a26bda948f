#include "broker/core/session_state.hpp"

#include <algorithm>

#include "base/kept_bytes.hpp"
#include "broker/core/shrink.hpp"
#include "broker/mqtt/properties.hpp"
#include "broker/mqtt/topic.hpp"

namespace dunlin::core {

filter_parts::filter_parts(const filter_ptr& text) : filter(text) {
  const auto shared = mqtt::parse_shared(text.view());
  if (!shared) return;
  filter = filter_ptr(shared->filter);
  group = shared_text(shared->group);
}

bool session_state::subscribe(const filter_ptr& filter, const subscription& s) {
  const bool is_new = subscriptions_.insert_or_assign(filter, s).second;
  if (is_new) kept_bytes::add(filter.view().size());
  if (is_new && mqtt::parse_shared(filter.view())) ++shared_;
  return is_new;
}

bool session_state::unsubscribe(std::string_view filter) {
  const auto it = subscriptions_.find(filter);
  if (it == subscriptions_.end()) return false;
  if (mqtt::parse_shared(filter)) --shared_;
  kept_bytes::remove(filter.size());
  subscriptions_.erase(it);
  shrink(subscriptions_);
  return true;
}

std::vector<filter_parts> session_state::shared_subscriptions() const {
  std::vector<filter_parts> shared;
  if (shared_ == 0) return shared;
  for (const auto& [filter, s] : subscriptions_)
    if (filter_parts parts(filter); !parts.group.empty()) shared.push_back(std::move(parts));
  return shared;
}

void session_state::connected(uint32_t expiry_s, std::string_view user_name,
                              std::unique_ptr<will> w) {
  user_name_ = shared_text(user_name);
  expiry_s_ = expiry_s;
  will_ = std::move(w);
}

uint64_t session_state::expires_at_ms() const {
  return disconnected_ms_ + (expiry_s_ == never_s ? ~0ull / 2 : expiry_s_ * 1000ull);
}

uint64_t session_state::will_due_ms() const {
  return std::min<uint64_t>(disconnected_ms_ + will_->delay_s * 1000ull, expires_at_ms());
}

mqtt::message_ptr will::message(uint64_t now_ms) const {
  if (!expiry_s) return msg;
  auto props = mqtt::parse_forwarded(msg->properties());
  props.message_expiry_interval = expiry_s;
  auto made =
      mqtt::message::make({msg->topic(), msg->payload(), msg->qos(), msg->retain(), props, now_ms});
  made->set_stamp(msg->stamp());
  return made;
}

void session_state::clear(tally& t) {
  to_client.clear(t);
  from_client.clear();
  forget_subscriptions();
}

void session_state::forget_subscriptions() {
  for (const auto& [filter, s] : subscriptions_) kept_bytes::remove(filter.view().size());
  by_filter().swap(subscriptions_);
  shared_ = 0;
}

}  // namespace dunlin::core
