#include "broker/routing/delayed_messages.hpp"

#include <algorithm>
#include <utility>

#include "broker/routing/store/kept_records.hpp"
#include "runtime/counters.hpp"

namespace dunlin {
namespace {

constexpr size_t due_per_turn = 256;
constexpr uint64_t pause_ms = 100;
constexpr uint64_t reload_poll_ms = 250;  // while messages wait for their permission

}  // namespace

delayed_messages::delayed_messages(net::reactor& home, routing_context& n, kept_target& disk,
                                   std::function<void()> on_due)
    : home_(home), node_(n), disk_(disk), due_now_(home, std::move(on_due)) {}

bool delayed_messages::has_room(size_t bytes) const {
  if (node_.guard.kept.is_short()) return false;
  uint64_t messages = 0, kept = 0;  // of the whole node
  for (auto* r : node_.reactors) {
    messages += r->count().delayed.value();
    kept += r->count().delayed_bytes.value();
  }
  const proto::Limits& limits = node_.limits();
  return messages < limits.delayed_messages_max() && kept + bytes <= limits.delayed_bytes_max();
}

bool delayed_messages::keep(const publish_item& item, const core::publisher& sender) {
  core::publisher from = sender;
  from.author = item.attachment;
  if (node_.inboxes) {
    disk_.add(kept_message{item.msg, item.delay_s, from}, item.slot);
    home_.count().received_delayed.add();
    return true;
  }
  core::delayed::entry e{item.msg, from};
  if (!from.is_answered && !has_room(e.footprint())) return false;
  const uint64_t due_ms = home_.now_ms() + item.delay_s * 1000ull;
  if (disk_.is_there()) {
    const uint64_t number = disk_.new_number();
    e.msg->set_number(number);
    disk_.add(store::put_delayed(number, due_ms, from, *e.msg, disk_.clock_ms()), item.slot);
  }
  add(due_ms, std::move(e));
  return true;
}

void delayed_messages::add(uint64_t due_ms, core::delayed::entry e) {
  messages_.add(due_ms, std::move(e));
  home_.count().received_delayed.add();
  home_.count().delayed.add();
  count_bytes();
  arm();
}

void delayed_messages::restore(std::vector<store::delayed_message> all) {
  for (store::delayed_message& d : all) {
    d.msg->set_number(d.number);
    add(static_cast<uint64_t>(std::max<int64_t>(d.due_ms - disk_.clock_ms(), 0)),
        {std::move(d.msg), std::move(d.from)});
  }
}

store::change delayed_messages::removed(uint64_t number) { return store::remove_delayed(number); }

std::vector<store::change> delayed_messages::take_published(uint64_t until_ms) {
  std::vector<store::change> c;
  for (; !published_.empty() && published_.front().at_ms <= until_ms; published_.pop_front())
    c.push_back(removed(published_.front().number));
  return c;
}

void delayed_messages::remove_published() {
  disk_.write(take_published(home_.now_ms() - std::min(home_.now_ms(), settle_ms)));
  if (!published_.empty()) home_.timers().set(settle_timer_, published_.front().at_ms + settle_ms);
}

// They keep their order, and precede those that are due for the first time.
void delayed_messages::retry_denied(uint64_t until_ms) {
  while (denied_.messages() > 0 && denied_.due_ms() <= until_ms) messages_.add(0, denied_.pop());
}

std::vector<core::delayed::entry> delayed_messages::take_due() {
  auto& count = home_.count();
  std::vector<core::delayed::entry> due;
  last_due_ = 0;
  // Their publishers have their acknowledgements, so they wait until every receiver can get them.
  if (node_.starting || (node_.disk && node_.disk->count().refuses)) {
    home_.timers().set(timer_, home_.now_ms() + pause_ms);
    return due;
  }
  const uint64_t version = node_.rights_version.load();
  retry_denied(std::exchange(rights_version_, version) != version ? UINT64_MAX : home_.now_ms());
  for (size_t n = 0; n < due_per_turn && messages_.due_ms() <= home_.now_ms(); ++n) {
    core::delayed::entry e = messages_.pop();
    const bool has_expired = e.msg->expired(home_.now_ms());
    const auto verdict =
        has_expired ? core::author_verdict::drop : node_.check_delayed(e, home_.now_ms());
    if (verdict == core::author_verdict::wait) {
      if (e.denied_until_ms == 0) e.denied_until_ms = home_.now_ms() + core::denied_wait_ms;
      const uint64_t until_ms = e.denied_until_ms;
      denied_.add(until_ms, std::move(e));
      continue;
    }
    count.delayed.sub();
    count.delayed_published.add();
    if (const uint64_t number = take_number(*e.msg)) {
      published_.push_back({home_.now_ms(), number});
      ++last_due_;
      if (!settle_timer_.armed()) home_.timers().set(settle_timer_, home_.now_ms() + settle_ms);
    }
    if (has_expired) {
      count.published.add();
      count.expired.add();
    } else if (verdict == core::author_verdict::drop) {
      count.published.add();
      count.refused.add();
    } else {
      due.push_back(std::move(e));
    }
  }
  count_bytes();
  if (messages_.due_ms() <= home_.now_ms())
    due_now_.ask();
  else
    arm();
  return due;
}

std::vector<store::change> delayed_messages::take_removals() {
  std::vector<store::change> c;
  for (; last_due_ > 0; --last_due_, published_.pop_back())
    c.push_back(removed(published_.back().number));
  return c;
}

void delayed_messages::arm() {
  if (denied_.messages() > 0)
    home_.timers().set(timer_, std::min(messages_.due_ms(), home_.now_ms() + reload_poll_ms));
  else if (messages_.messages() > 0)
    home_.timers().set(timer_, messages_.due_ms());
}

void delayed_messages::count_bytes() {
  const uint64_t bytes = messages_.bytes() + denied_.bytes();
  home_.count().delayed_bytes.add(bytes - std::exchange(counted_bytes_, bytes));
}

}  // namespace dunlin
