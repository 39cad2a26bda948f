#include "broker/commands/key_cache.hpp"

#include <algorithm>

#include "base/stable_hash.hpp"

namespace dunlin::command {

void key_cache::narrow(selection& s, const std::set<std::string>& keys) const {
  const auto known = queues_.find(s.client_id);
  if (known == queues_.end() || s.awaiting_reply) return;
  std::set<uint64_t> hashes;
  for (const std::string& key : keys) hashes.insert(stable_hash(key));
  for (const keyed_record& r : known->second.records)
    if (hashes.contains(r.key_hash)) s.ids.insert(r.id);
  s.open_after = known->second.last_number;
}

void key_cache::update(const client_state& loaded, int64_t now_ms) {
  // A shorter queue, and one that does not fit, is loaded whole each time.
  constexpr int64_t queue_length_min = 101;
  constexpr size_t records_max = 500'000;

  known_queue q;
  if (const auto known = queues_.extract(loaded.client_id)) q = std::move(known.mapped());
  records_ -= q.records.size();
  const entry* first = loaded.first_deliverable();
  if (!first || loaded.stored_deliverable < queue_length_min) return;

  std::set<int64_t> reloaded;
  for (const entry& e : loaded.entries) reloaded.insert(e.record.number());
  std::erase_if(q.records, [&](const keyed_record& r) {
    return r.number < first->record.number() || reloaded.contains(r.number);
  });
  for (const entry& e : loaded.entries)
    if (const Record& r = e.record; r.has_key() && is_deliverable(r))
      q.records.push_back({r.number(), stable_hash(r.key()), r.id()});
  q.last_number = loaded.stored_next_number - 1;
  q.used_ms = now_ms;
  if (records_ + q.records.size() > records_max) return;
  records_ += q.records.size();
  queues_.emplace(loaded.client_id, std::move(q));
}

void key_cache::forget_unused_since(int64_t time_ms) {
  std::erase_if(queues_, [time_ms](const auto& q) { return q.second.used_ms < time_ms; });
  records_ = 0;
  for (const auto& [client_id, q] : queues_) records_ += q.records.size();
}

}  // namespace dunlin::command
