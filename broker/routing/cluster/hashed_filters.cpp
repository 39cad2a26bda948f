#include "broker/routing/cluster/hashed_filters.hpp"

#include <absl/hash/hash.h>

#include <algorithm>
#include <cstring>

#include "base/stable_hash.hpp"
#include "broker/mqtt/topic.hpp"

namespace dunlin {
namespace {

// The level that begins at `at`, which moves to the next one, or beyond the size after the last.
std::string_view take_topic_level(std::string_view topic, size_t& at) {
  const std::string_view level = topic.substr(at, topic.find('/', at) - at);
  at += level.size() + 1;
  return level;
}

}  // namespace

std::optional<hashed_filters::shape> hashed_filters::shape_of(std::string_view text) {
  shape s{.outside_inboxes = text.ends_with(outside_inboxes_suffix)};
  if (s.outside_inboxes) text.remove_suffix(outside_inboxes_suffix.size());
  if (text.find('\0') != std::string_view::npos || mqtt::has_wildcard(mqtt::first_two_levels(text)))
    return std::nullopt;
  s.multi_level = text.ends_with("/#");
  if (s.multi_level) text.remove_suffix(2);
  for (size_t at = 0; at <= text.size(); ++s.levels) {
    if (s.levels == levels_max) return std::nullopt;
    if (take_topic_level(text, at) == "+") s.single_level |= 1u << s.levels;
  }
  return s;
}

// Not stable_hash(): with a known seed, a client could choose a filter with the hash of another
// client's, and remove that one by unsubscribing.
hashed_filters::entry hashed_filters::entry_of(std::string_view text, uint32_t slot) {
  const uint64_t hash = absl::Hash<std::string_view>()(text);
  entry e{static_cast<uint16_t>(slot)};
  std::memcpy(e.data() + 1, &hash, sizeof hash);
  return e;
}

hashed_filters::outcome hashed_filters::add(std::string_view text, uint32_t slot) {
  const std::optional<shape> s = shape_of(text);
  if (!s) return outcome::needs_text;
  auto t = std::ranges::find(tables_, *s, &table::of);
  if (t == tables_.end()) {
    if (tables_.size() == shapes_max) return outcome::needs_text;
    t = tables_.insert(t, table{*s});
  }
  if (!t->entries.insert(entry_of(text, slot)).second) return outcome::known;
  digests_[slot].add(stable_hash(text));
  return outcome::added;
}

bool hashed_filters::remove(std::string_view text, uint32_t slot) {
  const std::optional<shape> s = shape_of(text);
  const auto t = s ? std::ranges::find(tables_, *s, &table::of) : tables_.end();
  if (t == tables_.end() || t->entries.erase(entry_of(text, slot)) == 0) return false;
  if (t->entries.empty()) tables_.erase(t);
  digests_[slot].remove(stable_hash(text));
  return true;
}

// False: no filter of this shape matches a topic with so many levels.
bool hashed_filters::build_candidate(const shape& s, std::string_view topic) const {
  candidate_.clear();
  size_t at = 0;
  for (uint32_t n = 0; n < s.levels; ++n) {
    if (at > topic.size()) return false;
    const std::string_view level = take_topic_level(topic, at);
    if (n > 0) candidate_ += '/';
    candidate_ += (s.single_level >> n & 1) != 0 ? std::string_view("+") : level;
  }
  if (s.multi_level) candidate_ += "/#";
  if (s.outside_inboxes) candidate_ += outside_inboxes_suffix;
  return s.multi_level || at > topic.size();
}

uint32_t hashed_filters::match(std::string_view topic, uint32_t slot) const {
  uint32_t interests = 0;
  for (const table& t : tables_)
    if (build_candidate(t.of, topic) && t.entries.contains(entry_of(candidate_, slot)))
      interests |= t.of.outside_inboxes ? interest::outside_inboxes : interest::all;
  return interests;
}

interests_digest hashed_filters::digest(const proto::Interests::Slots& slots) const {
  interests_digest total;
  for (const auto& [slot, d] : digests_) {
    if (!within(slots, slot)) continue;
    total.count += d.count;
    total.sum += d.sum;
  }
  return total;
}

void hashed_filters::forget(const proto::Interests::Slots& slots) {
  for (table& t : tables_)
    absl::erase_if(t.entries, [&](const entry& e) { return within(slots, e[0]); });
  std::erase_if(tables_, [](const table& t) { return t.entries.empty(); });
  absl::erase_if(digests_, [&](const auto& d) { return within(slots, d.first); });
}

}  // namespace dunlin
