#include "broker/core/retained.hpp"

namespace dunlin::core {

retained::set_type::iterator retained::skip(std::string_view filter, set_type::iterator mismatch,
                                            std::string& bound) {
  const std::string_view topic = (*mismatch)->topic();
  if (topic.starts_with('$') && (filter[0] == '+' || filter[0] == '#'))  // [MQTT-4.7.2-1]
    return by_topic_.lower_bound(std::string_view("%"));

  std::string_view rest = topic;
  size_t plus_end = std::string_view::npos;  // of the topic's level at the last "+"
  for (; !filter.empty(); filter.remove_prefix(1)) {
    if (filter[0] == '+') {
      const size_t slash = rest.find('/');
      if (slash == std::string_view::npos) return ++mismatch;
      rest.remove_prefix(slash);
      plus_end = topic.size() - rest.size();
    } else if (rest.starts_with(filter[0])) {
      rest.remove_prefix(1);
    } else {
      break;
    }
  }

  if (rest < filter) {  // the filter's next literal part is still ahead
    bound.assign(topic, 0, topic.size() - rest.size());
    bound.append(filter == "/#" ? "/" : first_topic(filter));
  } else if (plus_end != std::string_view::npos) {  // nothing more matches below that level
    bound.assign(topic, 0, plus_end).push_back('/' + 1);
  } else {
    return by_topic_.end();
  }

  constexpr int steps_max = 8;  // which cost less than a search from the root
  for (int step = 0; step < steps_max; ++step)
    if (++mismatch == by_topic_.end() || (*mismatch)->topic() >= bound) return mismatch;
  return by_topic_.lower_bound(std::string_view(bound));
}

bool retained::set(const mqtt::message_ptr& m) {
  auto it = by_topic_.find(m->topic());
  if (m->payload().empty()) {
    if (it != by_topic_.end()) drop(it);
    if (copies_) copies_->removed[std::string(m->topic())] = m->stamp();
    return true;
  }
  const uint64_t size = m->footprint();
  if (it != by_topic_.end()) {
    const uint64_t before = (*it)->footprint();
    // A smaller one always fits, even when a reload has lowered the limit.
    if (size > before && bytes_ - before + size > limits_.bytes_max) return false;
    bytes_ = bytes_ - before + size;
    if (copies_) toggle(**it), toggle(*m);
    remove_expiry(**it);
    add_expiry(*m);
    const_cast<mqtt::message_ptr&>(*it) = m;  // same topic, so it keeps its place in the order
    return true;
  }
  if (messages() >= limits_.messages_max && !is_own(*m)) return false;
  if (bytes_ + size > limits_.bytes_max) return false;
  bytes_ += size;
  by_topic_.insert(m);
  add_expiry(*m);
  own_ += is_own(*m);
  if (copies_) {
    toggle(*m);
    copies_->removed.erase(std::string(m->topic()));
  }
  return true;
}

mqtt::message_ptr retained::drop_next_to_expire() {
  const auto it = by_topic_.find(by_expiry_.begin()->second->topic());
  mqtt::message_ptr m = *it;
  drop_expired(it);
  return m;
}

void retained::toggle(const mqtt::message& m) {
  if (is_own(m)) return;  // each node has its own
  const uint32_t slot = slot_of(stable_hash(mqtt::first_two_levels(m.topic())));
  copies_->sums[slot] ^= stable_hash(m.topic()) ^ m.stamp() * 0x9e3779b97f4a7c15ull;
}

bool retained::is_last(const mqtt::message& m) const {
  const auto it = by_topic_.find(m.topic());
  if (it != by_topic_.end()) return (*it)->payload() == m.payload();
  return m.payload().empty() && stamp_of(m.topic()) != 0;
}

mqtt::message_ptr retained::find(std::string_view topic) const {
  const auto it = by_topic_.find(topic);
  return it == by_topic_.end() ? mqtt::message_ptr() : *it;
}

uint64_t retained::stamp_of(std::string_view topic) const {
  if (const auto it = by_topic_.find(topic); it != by_topic_.end()) return (*it)->stamp();
  const auto it = copies_->removed.find(std::string(topic));
  return it == copies_->removed.end() ? 0 : it->second;
}

std::vector<std::string> retained::forget_removals(uint64_t before_stamp, size_t most) {
  auto& removed = copies_->removed;
  if (removed.size() > most) {
    std::vector<uint64_t> stamps;
    for (const auto& [topic, stamp] : removed) stamps.push_back(stamp);
    const auto first_kept = stamps.end() - static_cast<std::ptrdiff_t>(most);
    std::nth_element(stamps.begin(), first_kept, stamps.end());
    before_stamp = std::max(before_stamp, *first_kept);
  }
  std::vector<std::string> forgotten;
  absl::erase_if(removed, [&](const auto& r) {
    if (r.second >= before_stamp) return false;
    forgotten.push_back(r.first);
    return true;
  });
  return forgotten;
}

}  // namespace dunlin::core
