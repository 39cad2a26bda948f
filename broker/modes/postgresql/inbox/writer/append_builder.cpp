#include "broker/modes/postgresql/inbox/writer/append_builder.hpp"

#include <algorithm>

#include "broker/modes/postgresql/inbox/store/pack.hpp"

namespace dunlin::inbox {

core::delivery merge_subscriptions(const mqtt::message_ptr& msg, std::span<const subscriber> all,
                                   bool is_publisher) {
  core::delivery d{msg};
  for (const subscriber& s : all) {
    const mqtt::subscription_options& o = s.wants.options;
    if (o.no_local && is_publisher) continue;  // [MQTT-3.8.3-3]
    d.qos = std::max(d.qos, std::min(o.qos, msg->qos()));
    d.retain = d.retain || (o.retain_as_published && msg->retain());
    add_subscription_id(d, s.wants.id);
  }
  return d;
}

queue_change& append_builder::change_of(const key& id, int64_t queue) {
  const auto [at, is_new] = index_.try_emplace(queue, request_.queues.size());
  if (is_new) request_.queues.push_back({.id = id, .queue = queue});
  return request_.queues[at->second];
}

uint32_t append_builder::body_of(const mqtt::message& m) {
  const auto [at, is_new] = bodies_.try_emplace(&m, request_.bodies.size() + 1);
  if (is_new) {
    pack_message(m, offset_ms_, request_.bodies.emplace_back());
    bytes_ += request_.bodies.back().size();
  }
  return at->second;
}

void append_builder::note_size(const share& size) {
  if (size.messages > largest_.messages) largest_.messages = size.messages;
  if (size.bytes > largest_.bytes) largest_.bytes = size.bytes;
}

// Only the last message of a chunk can be a shared body.
void append_builder::pack(queue_change& c, const core::delivery& d, bool shares_body) {
  const size_t before = c.pack.size();
  if (c.body != 0) c.pack += request_.bodies[c.body - 1];
  c.body = shares_body ? body_of(*d.msg) : 0;
  shares_body ? pack_delivery_head(d, c.pack) : pack_delivery(d, offset_ms_, c.pack);
  bytes_ += c.pack.size() - before;
  ++c.count;
  note_size({c.count, c.pack.size()});
  if (d.exempt) ++c.exempt;
  c.expires_ms = std::max(c.expires_ms, expiry_of(*d.msg, offset_ms_));
}

void append_builder::add(const key& id, int64_t queue, const core::delivery& d, size_t receivers,
                         bool has_receipt) {
  // Below these sizes a copy costs less than the reference and its index entry.
  constexpr size_t body_bytes_min = 512, saved_bytes_min = 256 << 10;
  const size_t size = d.msg->bytes().size();
  queue_change& c = change_of(id, queue);
  c.has_receipt = c.has_receipt || has_receipt;
  pack(c, d, size >= body_bytes_min && size * (receivers - 1) >= saved_bytes_min);
}

bool append_builder::is_complete(int64_t queue, const share& most) const {
  if (request_.bodies.empty() && largest_.messages < most.messages && largest_.bytes <= most.bytes)
    return false;
  if (const auto at = index_.find(queue); at != index_.end()) {
    const queue_change& c = request_.queues[at->second];
    return c.body != 0 || c.count >= most.messages || c.pack.size() > most.bytes;
  }
  const auto group = group_sizes_.find(queue);
  return group != group_sizes_.end() &&
         (group->second.messages >= most.messages || group->second.bytes > most.bytes);
}

void append_builder::add_to_group(const key& id, int64_t queue, const core::delivery& d,
                                  std::optional<int64_t> affinity) {
  request_.groups.push_back({.id = id, .queue = queue, .affinity = affinity});
  pack(request_.groups.back(), d, false);
  share& size = group_sizes_[queue];
  ++size.messages;
  size.bytes += request_.groups.back().pack.size();
  note_size(size);
}

uint32_t append_builder::count_of(int64_t queue) const {
  if (const auto at = index_.find(queue); at != index_.end())
    return request_.queues[at->second].count;
  const auto group = group_sizes_.find(queue);
  return group == group_sizes_.end() ? 0 : static_cast<uint32_t>(group->second.messages);
}

void append_builder::set_progress(const key& id, int64_t queue, const progress& done) {
  change_of(id, queue).done = done;
}

void append_builder::set_receipt(int64_t queue, uint16_t packet_id,
                                 const std::optional<key>& through, const key& before) {
  receipts_[{queue, packet_id}] = {queue, packet_id, through, before};
}

append_request append_builder::finish() && {
  std::ranges::sort(request_.queues, {}, &queue_change::id);
  for (const auto& [which, change] : receipts_) request_.receipts.push_back(change);
  return std::move(request_);
}

}  // namespace dunlin::inbox
