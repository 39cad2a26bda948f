#include "broker/api/history.hpp"

#include <algorithm>

namespace dunlin::api {
namespace {

double rate_between(uint64_t before, uint64_t now, int64_t ms) {
  return static_cast<double>(now - std::min(now, before)) * 1000 /
         static_cast<double>(std::max<int64_t>(ms, 1));
}

}  // namespace

// The first call only begins to count.
void history::add(const node_totals& now, int64_t now_ms) {
  const std::lock_guard lock(mutex_);
  const double seconds = static_cast<double>(std::max<int64_t>(now_ms - last_ms_, 1)) / 1000;
  if (last_ms_ != 0) {
    const auto rate = [&](uint64_t node_totals::*what) {
      return rate_between(last_.*what, now.*what, now_ms - last_ms_);
    };
    Sample s;
    s.set_at_ms(static_cast<double>(now_ms));
    s.set_connections(static_cast<double>(now.connections));
    s.set_sessions(static_cast<double>(now.sessions));
    s.set_messages_in(rate(&node_totals::received));
    s.set_messages_out(rate(&node_totals::sent));
    s.set_dropped(rate(&node_totals::dropped));
    s.set_queued(static_cast<double>(now.queued));
    s.set_rules_lag(now.rules_lag);
    s.set_memory_bytes(static_cast<double>(now.memory_bytes));
    s.set_cpu_cores(std::max(now.cpu_s - last_.cpu_s, 0.0) / seconds);
    samples_.push_back(std::move(s));
    if (samples_.size() > samples_max) samples_.pop_front();
  }
  last_ = now;
  last_ms_ = now_ms;
}

void history::measure_rates(const node_totals& now, int64_t now_ms) {
  const std::lock_guard lock(mutex_);
  if (measured_ms_ != 0)
    rates_ = {rate_between(measured_.received, now.received, now_ms - measured_ms_),
              rate_between(measured_.sent, now.sent, now_ms - measured_ms_)};
  measured_ = now;
  measured_ms_ = now_ms;
}

history::rates history::last_rates() const {
  const std::lock_guard lock(mutex_);
  return rates_;
}

History history::show(size_t most) const {
  History out;
  out.set_every_s(static_cast<double>(every_ms) / 1000);
  const std::lock_guard lock(mutex_);
  for (size_t i = samples_.size() - std::min(most, samples_.size()); i < samples_.size(); ++i)
    *out.add_samples() = samples_[i];
  return out;
}

History sum_histories(const std::vector<History>& nodes, size_t most) {
  const History& longest = *std::ranges::max_element(nodes, {}, &History::samples_size);
  History out;
  out.set_every_s(longest.every_s());
  for (int age = std::min(longest.samples_size(), static_cast<int>(most)); age > 0; --age) {
    Sample& sum = *out.add_samples();
    for (const History& node : nodes) {
      if (age > node.samples_size()) continue;
      const Sample& s = node.samples(node.samples_size() - age);
      if (&node == &longest) sum.set_at_ms(s.at_ms());
      sum.set_connections(sum.connections() + s.connections());
      sum.set_sessions(sum.sessions() + s.sessions());
      sum.set_messages_in(sum.messages_in() + s.messages_in());
      sum.set_messages_out(sum.messages_out() + s.messages_out());
      sum.set_dropped(sum.dropped() + s.dropped());
      sum.set_queued(sum.queued() + s.queued());
      sum.set_rules_lag(sum.rules_lag() + s.rules_lag());
      sum.set_memory_bytes(sum.memory_bytes() + s.memory_bytes());
      sum.set_cpu_cores(sum.cpu_cores() + s.cpu_cores());
    }
  }
  return out;
}

}  // namespace dunlin::api
