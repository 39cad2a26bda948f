#include "broker/modes/postgresql/inbox/session/retained_replay.hpp"

#include <algorithm>
#include <utility>

#include "base/stable_hash.hpp"
#include "broker/modes/postgresql/inbox/store/pack.hpp"

namespace dunlin::inbox {

void retained_replay::add(const std::string& filter, const core::subscription& s,
                          uint64_t inbox_end) {
  add({.filter = filter, .qos = s.options.qos, .id = s.id, .since = {inbox_end, ++serial_}});
}

void retained_replay::add(job j) {
  remove(j.filter);
  const auto at = jobs_.insert(jobs_.end(), std::move(j));
  by_filter_.emplace(at->filter, at);
}

void retained_replay::remove(const std::string& filter) {
  if (const auto found = by_filter_.extract(filter)) jobs_.erase(found.mapped());
}

void retained_replay::keep_only(const std::function<bool(const std::string&)>& is_wanted) {
  jobs_.remove_if([&](const job& j) { return !is_wanted(j.filter) && by_filter_.erase(j.filter); });
}

// -- pages ----------------------------------------------------------------------------------------

void retained_replay::forget_sent_pages(uint64_t position) {
  std::erase_if(stored_, [position](const stored_page& p) { return p.end <= position; });
}

bool retained_replay::wants_page(uint64_t position) {
  forget_sent_pages(position);
  return !jobs_.empty() && parts_due_ == 0 &&
         (stored_.empty() || (stored_.size() == 1 && stored_[0].end != stored_page().end));
}

bool retained_replay::is_complete(uint64_t position) {
  forget_sent_pages(position);
  return jobs_.empty() && parts_due_ == 0 && stored_.empty();
}

// The copies of a page share one position in `since`.
std::vector<retained_query> retained_replay::begin_page(size_t shards) {
  std::vector<retained_query> queries;
  for (job& j : jobs_) {
    if (queries.size() == queries_max || j.since.position != jobs_.front().since.position) break;
    j.is_asked = true;
    asked_.push_back(j.filter);
    queries.push_back({j.filter, j.from});
  }
  parts_due_ = shards;
  return queries;
}

// Null: the subscription has ended or was replaced since.
retained_replay::job* retained_replay::asked_job(size_t query) {
  const auto found = by_filter_.find(asked_[query]);
  return found != by_filter_.end() && found->second->is_asked ? &*found->second : nullptr;
}

std::optional<retained_replay::page> retained_replay::add_part(retained_part_page part) {
  parts_.push_back(std::move(part));
  if (--parts_due_ > 0) return std::nullopt;
  page p = merge_parts();
  parts_.clear();
  asked_.clear();
  if (std::ranges::any_of(p.copies, [](const core::delivery& d) { return d.qos > 0; }))
    stored_.push_back({.since = p.since});
  return p;
}

// The page ends where the first shard has stopped, or where it is full.
retained_replay::page retained_replay::merge_parts() {
  using place = std::pair<size_t, std::string_view>;  // query and topic
  const auto place_of = [](const retained_part_page::match& m) {
    return place(m.query, m.msg->topic());
  };
  place end(asked_.size(), "");
  std::vector<retained_part_page::match> all;
  for (const retained_part_page& part : parts_) {
    end = std::min(end, place(part.next_query, part.next_topic));
    all.insert(all.end(), part.found.begin(), part.found.end());
  }
  std::ranges::sort(all, {}, place_of);
  page p;
  size_t bytes = 0;
  for (const retained_part_page::match& m : all) {
    if (p.copies.size() == retained_part_page::messages_max ||
        bytes >= retained_part_page::bytes_max)
      end = std::min(end, place_of(m));
    if (place_of(m) >= end) break;
    const job* j = asked_job(m.query);
    if (!j) continue;
    core::delivery d{.msg = m.msg, .qos = std::min(j->qos, m.msg->qos()), .retain = true};
    d.exempt = true;
    add_subscription_id(d, j->id);
    p.copies.push_back(std::move(d));
    p.since = j->since;
    bytes += m.msg->footprint();
  }
  for (size_t query = 0; query < asked_.size(); ++query) {
    job* j = asked_job(query);
    if (!j) continue;
    j->is_asked = false;
    if (query < end.first) remove(asked_[query]);
    if (query == end.first && end.second > j->from) j->from = end.second;
  }
  return p;
}

// -- outdated copies ------------------------------------------------------------------------------

void retained_replay::note_sent(const mqtt::message& live, const moment& at) {
  if (!live.retain()) return;
  if (sent_[0].size() >= sent_topics_max) sent_[1] = std::exchange(sent_[0], {});
  sent_[0][stable_hash(live.topic())] = at;
}

retained_replay::moment retained_replay::since(uint64_t position) const {
  for (const stored_page& p : stored_)
    if (position < p.end) return p.since;
  return {};
}

bool retained_replay::is_outdated(const mqtt::message& copy, const moment& since) const {
  const uint64_t topic = stable_hash(copy.topic());
  for (const auto& generation : sent_)
    if (const auto found = generation.find(topic); found != generation.end())
      return found->second.position >= since.position && found->second.serial >= since.serial;
  return false;
}

// -- for the session's next owner -----------------------------------------------------------------

void retained_replay::pack(std::string& out) const {
  put_number(out, serial_);
  put_number(out, static_cast<uint32_t>(jobs_.size()));
  for (const job& j : jobs_) {
    put_string(out, j.filter);
    put_string(out, j.from);
    put_number(out, j.qos);
    put_number(out, j.id);
  }
  put_number(out, static_cast<uint32_t>(stored_.size()));
  for (const stored_page& p : stored_) put_number(out, p);
  // What was sent matters only for the copies that have been read.
  for (const auto& generation : sent_) {
    put_number(out, static_cast<uint32_t>(stored_.empty() ? 0 : generation.size()));
    if (stored_.empty()) continue;
    for (const auto& [topic, at] : generation) {
      put_number(out, topic);
      put_number(out, at);
    }
  }
}

// The client has missed QoS 0 messages, so what it gets from its backlog may be older than a copy
// that is read from now on.
bool retained_replay::unpack(byte_reader& in, uint64_t inbox_end) {
  serial_ = in.number<uint64_t>() + 1;
  for (auto left = in.number<uint32_t>(); left > 0 && in.whole(); --left)
    add({.filter = std::string(in.string()),
         .from = std::string(in.string()),
         .qos = std::min<uint8_t>(in.number<uint8_t>(), 2),
         .id = in.number<uint32_t>(),
         .since = {inbox_end, serial_}});
  for (auto left = in.number<uint32_t>(); left > 0 && in.whole(); --left) {
    const auto end = in.number<uint64_t>();
    stored_.push_back({std::min(end, inbox_end), {in.number<uint64_t>(), in.number<uint64_t>()}});
  }
  for (auto& generation : sent_)
    for (auto left = in.number<uint32_t>(); left > 0 && in.whole(); --left) {
      const auto topic = in.number<uint64_t>();
      generation[topic] = {in.number<uint64_t>(), in.number<uint64_t>()};
    }
  return in.whole();
}

}  // namespace dunlin::inbox
