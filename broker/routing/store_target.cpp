#include "broker/routing/store_target.hpp"

#include <algorithm>

#include "broker/routing/outbox.hpp"

namespace dunlin {

void store_target::take_noted(batch_end& b, std::span<const publish_item> items) {
  if (!node_.disk) return forget_batch();  // the inbox writer stores them
  const size_t before = next_.add.size();
  if (before == 0) next_.add.reserve(std::max(noted_.size(), usual_));
  for (const place& p : noted_) {
    core::delivery& d = p.to->pending[p.index];
    if (d.qos == 0) continue;
    d.stored = true;
    next_.add.push_back({p.to->queue, d, true});
  }
  noted_.clear();
  if (next_.add.size() == before) return;
  next_.may_wait = b.may_wait() && (before == 0 || next_.may_wait);
  const uint64_t id = b.add_obligation();
  if (id == 0) return;
  source& s = sources_.emplace_back(source{id, {}});
  s.slots.reserve(items.size());
  // Both lists have the order in which the messages were published.
  auto next = next_.add.begin() + static_cast<std::ptrdiff_t>(before);
  for (const publish_item& i : items) {
    if (next == next_.add.end()) break;
    if (next->what.msg == i.msg && i.is_awaited()) {
      s.slots.push_back(i.slot);
      if (i.qos2_id != 0) [[unlikely]]
        take_identifier(i, b);
    }
    for (; next != next_.add.end() && next->what.msg == i.msg; ++next) next->owed = !i.is_awaited();
  }
}

// The identifier is written with the message, so after a crash it tells whether sessions have it.
void store_target::take_identifier(const publish_item& i, batch_end& b) {
  if (!node_.disk->keeps_exchanges()) return;
  next_.steps.push_back({.queue = b.publisher_queue(),
                         .index = i.qos2_id,
                         .digest = store::digest_of(i.msg->topic(), i.msg->payload())});
  next_.sync = store::sync_need::always;
  needs_retained_ |= i.msg->retain();
  b.note_stored_id(i.qos2_id);
}

void store_target::send_request() {
  // A retransmission will not be retained, so the disk must not have the identifier alone.
  if (std::exchange(needs_retained_, false) && unsent_retained_)
    next_.changes.insert(next_.changes.begin(), unsent_retained_->begin(), unsent_retained_->end());
  const uint64_t number = ++last_request_;
  usual_ = next_.add.size();
  open_.emplace(number, std::exchange(sources_, {}));
  node_.disk->write(std::exchange(next_, {}),
                    [&home = home_, self = std::weak_ptr(self_), number](bool stored) {
                      home.post([self, number, stored] {
                        if (const auto target = self.lock()) (*target)->answered(number, stored);
                      });
                    });
}

void store_target::answered(uint64_t request, bool stored) {
  const auto it = open_.find(request);
  const auto sources = std::move(it->second);
  open_.erase(it);
  for (const source& s : sources) {
    std::vector<core::refusal> refused;
    if (!stored)
      for (const uint32_t slot : s.slots) refused.push_back({slot, mqtt::reason::quota_exceeded});
    outbox_.obligation_met(s.obligation, refused);
  }
}

}  // namespace dunlin
