#include "broker/access/catalog/item_index.hpp"

#include <algorithm>
#include <cstdlib>
#include <memory>

#include "base/stable_hash.hpp"

namespace dunlin::catalog {
namespace {

constexpr std::string_view count_prefix = "count/", name_prefix = "name/";

std::string index_key(std::string_view prefix, std::string_view rest) {
  return std::string(prefix).append(rest);
}

// The first text after all that begin with `prefix`, which has a byte below 0xFF.
std::string end_of_prefix(std::string prefix) {
  prefix.resize(prefix.find_last_not_of('\xFF') + 1);
  ++prefix.back();
  return prefix;
}

bool has_content(const Item& item) { return item.what_case() != Item::WHAT_NOT_SET; }
bool is_in_list(const Item& item) { return has_content(item) && !is_operators(item.user()); }

}  // namespace

std::string_view list_of(std::string_view key) {
  if (key.starts_with("user/") || key.starts_with("client/"))
    return key.substr(0, key.find('/') + 1);
  constexpr std::string_view separator = "@@@";
  const size_t at = key.find(separator);
  if (!key.starts_with("device/") || at == key.npos) return {};
  return key.substr(0, at + separator.size());
}

std::string list_of_user(std::string_view name) {
  return "named/" + std::to_string(stable_hash(name)) + '/';
}

void item_index::changes::replace(const Item& before, const Item& after) {
  if (has_content(before) != has_content(after)) names_[after.key()] = has_content(after);
  count(before, -1);
  count(after, 1);
}

void item_index::changes::count(const Item& item, int64_t change) {
  const std::string& key = item.key();
  const std::string_view list = list_of(key);
  if (list.empty() || !is_in_list(item)) return;
  const std::string group = place_of(key).substr(key.find('/') + 1, group_digits);
  counts_[index_key(count_prefix, list) + group] += change;
  if (list == "client/" && !item.user().name().empty())
    counts_[index_key(count_prefix, list_of_user(item.user().name())) + group] += change;
}

absl::Status item_index::apply(const changes& c, rocksdb::WriteBatch& b) const {
  for (const auto& [key, exists] : c.names_)
    exists ? b.Put(index_key(name_prefix, key), "") : b.Delete(index_key(name_prefix, key));
  for (const auto& [key, change] : c.counts_) {
    if (change == 0) continue;
    std::string stored;
    const auto s = db_->Get({}, key, &stored);
    if (!s.ok() && !s.IsNotFound()) return db_.error("cannot be read", s);
    const int64_t count = std::strtoll(stored.c_str(), nullptr, 10) + change;
    count > 0 ? b.Put(key, std::to_string(count)) : b.Delete(key);
  }
  return absl::OkStatus();
}

void item_index::clear(rocksdb::WriteBatch& b) {
  for (const std::string_view prefix : {count_prefix, name_prefix})
    b.DeleteRange(std::string(prefix), end_of_prefix(std::string(prefix)));
}

absl::Status item_index::scan(const std::string& within, const std::string& from, size_t most,
                              const visitor& visit) const {
  const auto open = db_.lock_for_reading();
  if (!open.ok()) return open.status();
  const std::string end = end_of_prefix(within);
  if (from >= end) return absl::OkStatus();
  const rocksdb::Slice bound(end);
  rocksdb::ReadOptions bounded;
  bounded.iterate_upper_bound = &bound;
  const std::unique_ptr<rocksdb::Iterator> at(db_->NewIterator(bounded));
  for (at->Seek(std::max(within, from)); most > 0 && at->Valid(); at->Next(), --most)
    visit(at->key().ToString(), at->value().ToString());
  return at->status().ok() ? absl::OkStatus() : db_.error("cannot be read", at->status());
}

absl::StatusOr<std::vector<std::string>> item_index::keys(std::string_view within,
                                                          std::string_view from,
                                                          size_t most) const {
  std::vector<std::string> found;
  absl::Status s = scan(index_key(name_prefix, within), index_key(name_prefix, from), most,
                        [&](const std::string& key, const std::string&) {
                          found.push_back(key.substr(name_prefix.size()));
                        });
  if (!s.ok()) return s;
  return found;
}

absl::StatusOr<group_counts> item_index::counts(std::string_view list, std::string_view from,
                                                size_t most) const {
  const std::string within = index_key(count_prefix, list);
  group_counts found;
  absl::Status s = scan(
      within, index_key(within, from), most, [&](const std::string& key, const std::string& value) {
        found.emplace_back(key.substr(within.size()), std::strtoull(value.c_str(), nullptr, 10));
      });
  if (!s.ok()) return s;
  return found;
}

}  // namespace dunlin::catalog
