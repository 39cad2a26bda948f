#include "rules/rocketmq/held_messages.hpp"

#include <utility>

namespace dunlin::rules {

void held_messages::add(const receive_request& from, const queue_message& m, time_point now) {
  if (from.renews.expired()) return;
  by_receipt_.try_emplace(m.receipt, delivery{m.message_id, from.renews, from.invisible,
                                              now + from.invisible / 2, now + from.invisible});
}

std::vector<held_messages::renewal> held_messages::take_due(time_point now) {
  std::erase_if(by_receipt_, [now](const auto& one) {
    return !one.second.is_renewing && now >= one.second.expires;
  });

  std::vector<renewal> due;
  for (auto& [receipt, d] : by_receipt_) {
    if (d.is_renewing || now < d.due) continue;
    if (const auto wanted = d.renews.lock(); !wanted || !(*wanted)()) continue;
    d.is_renewing = true;
    due.push_back({receipt, d.message_id, d.invisible});
  }
  return due;
}

void held_messages::renewed(const renewal& r, const queue_result& result, time_point now) {
  delivery& d = by_receipt_.at(r.receipt);
  d.is_renewing = false;
  if (result.what == outcome::ok) {
    if (!result.receipt.empty()) d.latest_receipt = result.receipt;
    d.due = now + d.invisible / 2;
    d.expires = now + d.invisible;
  } else if (result.what == outcome::refused) {
    d.renews.reset();
  } else {
    d.due = now + d.invisible / 12;  // several attempts fit into the remaining half
  }
  for (const auto& f : std::exchange(d.waiting, {})) f();
}

bool held_messages::stop_renewing(const std::string& receipt) {
  const auto at = by_receipt_.find(receipt);
  if (at == by_receipt_.end()) return true;
  at->second.renews.reset();
  return !at->second.is_renewing;
}

void held_messages::after_renewal(const std::string& receipt, std::function<void()> f) {
  by_receipt_.at(receipt).waiting.push_back(std::move(f));
}

std::string held_messages::current(const std::string& receipt) const {
  const auto at = by_receipt_.find(receipt);
  if (at == by_receipt_.end() || at->second.latest_receipt.empty()) return receipt;
  return at->second.latest_receipt;
}

void held_messages::forget(const std::string& receipt) {
  const auto at = by_receipt_.find(receipt);
  if (at != by_receipt_.end() && !at->second.is_renewing) by_receipt_.erase(at);
}

}  // namespace dunlin::rules
