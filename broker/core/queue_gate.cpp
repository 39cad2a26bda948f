#include "broker/core/queue_gate.hpp"

#include <algorithm>
#include <cmath>
#include <utility>

namespace dunlin::core {
namespace {

// The time in which a short queue is filled up to its low mark, and a grant reaches the queue.
constexpr double settling_ms = 256;

}  // namespace

// -- credit -------------------------------------------------------------------

// For how long the gate overdraws at the minimum rate now.
uint64_t queue_gate::overdraft_ms(const sample& s) {
  constexpr uint64_t step_max_ms = 1000;
  const bool has_drained = s.drained.messages > 0 && !s.stands;
  if (has_drained || s.is_away || s.is_closed || !s.allows_overdraft ||
      (sources_.empty() && awaiting_room_.empty()))
    drained_ms_ = s.now_ms;
  if (s.now_ms < drained_ms_ + overdraft_after_ms) return 0;
  // In a cycle, the queue has drained only what the last overdraft has admitted. A slow cycle
  // differs from a receiver that pauses now and then in that it has not repaid that overdraft.
  const uint64_t cycle_max_ms = messages_.overdraft > 0 ? 4000 : 2000;
  const uint64_t since_ms = s.now_ms < overdrawn_ms_ + cycle_max_ms ? overdrawn_ms_ : drained_ms_;
  drained_ms_ = overdrawn_ms_ = s.now_ms;
  return std::min(s.now_ms - since_ms, step_max_ms);
}

void queue_gate::earn(account& a, unit u, const sample& s, uint64_t overdraft_ms) const {
  constexpr double overdraft_ms_max = 4000, debt_share = 0.75;
  constexpr uint64_t burst_within_ms = 500;
  const auto of = [u](const amount& i) { return static_cast<double>(i.*u); };
  const auto passed_ms = static_cast<double>(s.now_ms - last_.now_ms);
  const double length = of(s.length), capacity = of(s.capacity);
  double income = usual_share * of(s.drained), overdrawn = 0;
  if (s.is_away) {
    const double rate = std::max(a.earned / std::max(measured_ms_, 1.0), of(minimum_rate));
    income = std::max(income, rate * passed_ms);
  } else {
    a.earned += income;
    // A burst repays the pause before it. A queue that drains steadily again repays gently.
    const double repaid_share = s.now_ms < overdrawn_ms_ + burst_within_ms ? 0.9 : 0.25;
    const double repaid = std::min(a.overdraft, repaid_share * income);
    overdrawn = of(minimum_rate) * static_cast<double>(overdraft_ms);
    if (a.overdraft == 0) a.ceiling = std::min(length + capacity / 4, capacity);
    if (!s.may_overflow) overdrawn = std::clamp((a.ceiling - length) / 2, 0.0, overdrawn);
    a.overdraft = std::min(a.overdraft + overdrawn - repaid, of(minimum_rate) * overdraft_ms_max);
    income += overdrawn - repaid;
  }

  const double settled = std::min(a.debt, debt_share * income);
  a.debt -= settled;
  income -= settled;

  if (const double room = of(low_mark(s.capacity)) + 1 - length; room > 0) {
    income = std::max(income, 2 * of(s.drained) + room * std::min(passed_ms / settling_ms, 1.0));
    a.overdraft = a.debt = 0;
    if (length == 0) a.credit = std::max(a.credit, 0.0);
  }
  const bool is_full = s.is_closed || length >= capacity;
  if (is_full) income = overdrawn;
  const double saved_max = is_full ? 0 : std::max(capacity / 8, 1.0);
  a.credit = std::min(a.credit, saved_max / s.nodes) + income / s.nodes;
  if (s.nodes > 1) share_among_nodes(a, u, s, income);
  if (s.nodes == 1 || is_full) a.unused = a.in_transit = 0;
}

// What all nodes have added shows in the length, so they need not tell each other.
void queue_gate::share_among_nodes(account& a, unit u, const sample& s, double income) const {
  const auto of = [u](const amount& i) { return static_cast<double>(i.*u); };
  const auto passed_ms = static_cast<double>(s.now_ms - last_.now_ms);
  double added = of(s.length) - of(last_.length) + of(s.drained);
  const double unpaid = std::clamp(added, 0.0, a.unpaid);
  added -= unpaid;
  a.unpaid = (a.unpaid - unpaid) * std::exp(-passed_ms / settling_ms);
  const double debt_max = settling_ms * a.earned / std::max(measured_ms_, 1.0);
  a.in_transit = std::max(a.in_transit - added, 0.0) * std::exp(-passed_ms / settling_ms);
  a.unused = std::clamp(a.unused - added, -debt_max, of(s.capacity) / 8) + income;
  if (!sources_.empty() && !s.is_full())
    a.credit += std::max(a.unused - a.in_transit - std::max(a.credit, 0.0), 0.0) / s.nodes;
}

void queue_gate::update(const sample& s) {
  constexpr uint64_t slowing_ms = 1000;
  constexpr double rate_window_ms = 3000;
  const uint64_t overdrawn_ms = overdraft_ms(s);
  earn(messages_, &amount::messages, s, overdrawn_ms);
  earn(bytes_, &amount::bytes, s, overdrawn_ms);
  if (!s.is_away) measured_ms_ += static_cast<double>(s.now_ms - last_.now_ms);
  if (measured_ms_ > rate_window_ms) {
    const double kept = rate_window_ms / std::exchange(measured_ms_, rate_window_ms);
    messages_.earned *= kept;
    bytes_.earned *= kept;
  }
  last_ = s;
  if (waiting() > 0) slows_until_ms_ = s.now_ms + slowing_ms;
  if ((!s.is_closed && !s.length.exceeds(s.capacity)) || (overdrawn_ms > 0 && s.may_overflow))
    for (const grant& g : std::exchange(awaiting_room_, {})) g(0, true);
  serve();
  release_rules();
}

// -- sources ------------------------------------------------------------------

// Larger grants make larger batches, so a turn is as large as a quick rotation allows.
double queue_gate::turn_size(const account& a, unit u, double most) const {
  constexpr double round_ms = 64;
  const double per_round = round_ms * a.earned / std::max(measured_ms_, 1.0);
  const auto count = static_cast<double>(turns_.size());
  const double usual =
      std::min({per_round / count, most, static_cast<double>(last_.capacity.*u) / 16});
  return std::max({usual, a.credit / count, 1.0});
}

void queue_gate::serve() {
  while (!turns_.empty() && messages_.credit > 0 && bytes_.credit > 0) {
    place_ = turns_.begin()->first;
    const auto s = sources_.find(turns_.begin()->second);
    serve(s->second);
    auto turn = turns_.extract(turns_.begin());
    if (s->second.requests.empty()) {
      sources_.erase(s);
      continue;
    }
    turn.key() += 1;
    s->second.turn = turns_.insert(std::move(turn));
  }
}

void queue_gate::serve(source& s) {
  constexpr double turn_messages_max = 256, turn_bytes_max = 256 << 10;
  double messages = std::floor(turn_size(messages_, &amount::messages, turn_messages_max));
  double bytes = turn_size(bytes_, &amount::bytes, turn_bytes_max);
  while (!s.requests.empty() && messages > 0 && bytes > 0) {
    request& r = s.requests.front();
    const uint64_t size = std::max<uint64_t>(r.cost.bytes / r.cost.messages, 1);
    // All others would wait while a very large message is repaid, so it pays in advance, in parts.
    if (static_cast<double>(size) > turn_bytes_max) {
      bytes_.spend(turn_bytes_max);
      r.cost.bytes -= static_cast<uint64_t>(turn_bytes_max);
      return;
    }
    const auto count =
        static_cast<uint64_t>(std::min({messages, std::ceil(bytes / static_cast<double>(size)),
                                        static_cast<double>(r.cost.messages)}));
    const auto cost_messages = static_cast<double>(count);
    const auto cost_bytes = static_cast<double>(count * size);
    messages_.spend(cost_messages);
    bytes_.spend(cost_bytes);
    messages -= cost_messages;
    bytes -= cost_bytes;
    granted_ += count;
    r.cost = r.cost - amount{count, count * size};
    r.then(count, r.cost.messages == 0);
    if (r.cost.messages == 0) s.requests.pop_front();
  }
}

void queue_gate::ask(uint64_t source, const amount& cost, grant then) {
  if (cost.messages == 0) return awaiting_room_.push_back(std::move(then));
  constexpr double golden_ratio = 0.6180339887;  // its multiples spread evenly
  auto& s = sources_[source];
  if (s.requests.empty()) {
    entry_ = std::fmod(entry_ + golden_ratio, 1.0);
    s.turn = turns_.emplace(place_ + entry_, source);
  }
  s.requests.push_back({cost, std::move(then), last_.now_ms});
  serve();
}

void queue_gate::withdraw(uint64_t source, const departure& d) {
  if (const auto s = sources_.extract(source)) turns_.erase(s.mapped().turn);
  messages_.spend(-static_cast<double>(d.unused_messages));
  const auto book = [&](account& a, unit u) {
    const auto unpaid = static_cast<double>(d.unpaid.*u * last_.nodes);
    if (last_.nodes > 1) a.unpaid += unpaid;
    if (d.owes) a.debt = std::min(a.debt + unpaid, static_cast<double>(last_.capacity.*u) / 4);
  };
  book(messages_, &amount::messages);
  book(bytes_, &amount::bytes);
}

void queue_gate::open() {
  for (const auto& [place, source] : std::exchange(turns_, {}))
    for (const request& r : sources_.at(source).requests) r.then(r.cost.messages, true);
  sources_.clear();
  for (const grant& g : std::exchange(awaiting_room_, {})) g(0, true);
  for (const auto& weak : std::exchange(paid_rules_, {}))
    if (const auto rule = weak.lock()) rule->is_at_gate = false;
}

uint64_t queue_gate::oldest_wait_ms() const {
  uint64_t since_ms = last_.now_ms;
  for (const auto& [id, s] : sources_) since_ms = std::min(since_ms, s.requests.front().since_ms);
  return last_.now_ms - since_ms;
}

// -- inbound rules ------------------------------------------------------------

void queue_gate::hold(const std::shared_ptr<held_rule>& rule) {
  if (rule->cost.messages == 0)
    paid_rules_.push_back(rule);
  else
    ask(reinterpret_cast<uintptr_t>(rule.get()), rule->cost,
        [this, weak = std::weak_ptr(rule)](uint64_t, bool is_last) {
          if (is_last) paid_rules_.push_back(weak);
        });
  release_rules();
}

// A rule writes before it pays, and other rules and nodes write at the same time.
void queue_gate::release_rules() {
  const uint64_t batches = uint64_t{16} * last_.nodes;
  const amount half = last_.capacity / 2, room = last_.capacity - last_.length;
  std::erase_if(paid_rules_, [&](const std::weak_ptr<held_rule>& weak) {
    const auto rule = weak.lock();
    if (!rule) return true;
    const amount needed{std::min(batches * rule->cost.messages, half.messages),
                        std::min(batches * rule->cost.bytes, half.bytes)};
    if (needed.exceeds(room)) return false;
    rule->release();
    return true;
  });
}

}  // namespace dunlin::core
