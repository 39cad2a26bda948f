#include "broker/routing/cluster/peer_target.hpp"

#include <algorithm>
#include <utility>

#include "broker/core/forwarded.hpp"
#include "runtime/counters.hpp"

namespace dunlin {

void peer_target::add(const publish_item& item, bool sole_receiver) {
  append(item, sole_receiver, {});
}

void peer_target::add_for_member(const publish_item& item, const core::filter_ptr& filter,
                                 const core::shared_text& group, std::string_view member) {
  append(item, false, member);
  if (item.msg->qos() > 0) shared_.push_back({filter, group, {item.msg}, false});
}

void peer_target::append(const publish_item& item, bool sole_receiver, std::string_view member) {
  if (silent_ && item.msg->qos() == 0 && (away_ || !item.msg->retain()))
    return home_.count().forwards_dropped.add();
  home_.count().forwarded.add();
  outbox_.touch(*this);
  if (item.msg->retain()) ++next_.retained;
  core::append_forwarded(*item.msg, {item.slot, sole_receiver, item.route.view(), member},
                         home_.now_ms(), next_.records);
  promised_ |= item.msg->qos() > 0;
  ++count_;
}

void peer_target::end_batch(batch_end& b) {
  const bool promised = std::exchange(promised_, false);
  next_.promised |= promised;
  const uint64_t obligation = silent_ && !(promised && peer_.stores) ? 0 : b.add_obligation();
  const uint64_t number = ++last_batch_;
  if (obligation || !shared_.empty())
    awaited_.emplace(number, batch{obligation, std::exchange(shared_, {}), promised});
  next_.batches.push_back(number);
  next_.sources.push_back(b.source());
  if (std::exchange(is_unlisted_member, false) || !b.is_admitted())
    next_.unadmitted.push_back(number);
  if (b.report()) (b.report()->is_of_rule() ? next_.reported : next_.of_api).push_back(number);
  next_.counts.push_back(std::exchange(count_, 0));
  if (next_.records.size() >= records_bytes_max) send();
}

void peer_target::send() {
  if (next_.counts.empty()) return;
  const uint32_t part = next_.part;
  const size_t size = next_.records.size(), batches = next_.batches.size();
  caf::anon_send(peer_.who, std::exchange(next_, {part, {}, {}, {}}));
  next_.records.reserve(size);
  next_.batches.reserve(batches);
  next_.counts.reserve(batches);
  next_.sources.reserve(batches);
}

void peer_target::answered(const forwarded& f) {
  const auto end = [this](uint64_t number, const std::vector<core::refusal>& refused) {
    if (number <= last_batch_) last_answered_ = std::max(last_answered_, number);  // else: copies
    const auto it = awaited_.find(number);
    if (it == awaited_.end()) return;
    const uint64_t obligation = it->second.obligation;
    awaited_.erase(it);
    if (obligation) outbox_.obligation_met(obligation, refused);
  };
  for (const auto& r : f.refusals) end(r.batch, r.messages);
  for (uint64_t number : f.batches) end(number, {});
}

void peer_target::set_silent(bool silent) {
  if (std::exchange(silent_, silent)) heard_at_ms_ = home_.now_ms() + hearing_ms;
  if (!silent) return;
  for (auto& [number, b] : std::exchange(awaited_, {})) {
    for (dispatch_again& d : b.shared) again_(std::move(d));
    if (b.promised && peer_.stores)
      awaited_.emplace(number, batch{b.obligation, {}, true});
    else if (b.obligation)
      outbox_.obligation_met(b.obligation);
  }
}

void peer_target::give_up() {
  peer_.stores = false;
  set_silent(true);
}

}  // namespace dunlin
