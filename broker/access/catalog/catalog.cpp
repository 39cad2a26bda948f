#include "broker/access/catalog/catalog.hpp"

#include <rocksdb/slice.h>

#include <algorithm>
#include <atomic>
#include <cstdio>
#include <map>
#include <mutex>
#include <tuple>
#include <utility>

#include "base/log.hpp"
#include "base/stable_hash.hpp"
#include "base/wall_clock.hpp"
#include "broker/access/catalog/item_index.hpp"
#include "broker/access/catalog/item_stamps.hpp"
#include "storage/database.hpp"
#include "storage/group_commit.hpp"

namespace dunlin::catalog {

std::string place_of(std::string_view key) {
  constexpr int group_bits = 10;  // 1,024 groups of each kind
  const size_t name = key.find('/') + 1;
  char group[8];
  std::snprintf(group, sizeof group, "%03x/",
                static_cast<unsigned>(stable_hash(key.substr(name)) >> (64 - group_bits)));
  return std::string(key.substr(0, name)).append(group).append(key.substr(name));
}

namespace {

constexpr std::chrono::milliseconds retry_interval{500};
constexpr const char* stamp_key = "stamp";
constexpr std::string_view sum_prefix = "sum/";
// The checksum of the items that the index describes. Release 0.8 stored items without the index.
constexpr const char* indexed_key = "summary";

enum family : size_t { numbers, items, removals };

std::string_view group_of(std::string_view place) {
  return place.substr(0, place.find('/') + 1 + group_digits);
}

std::string_view view(const rocksdb::Slice& s) { return {s.data(), s.size()}; }

class disk_catalog final : public store {
 public:
  explicit disk_catalog(options o)
      : now_ms_(o.now_ms ? std::move(o.now_ms) : wall_clock_ms),
        db_({.path = std::move(o.path),
             .name = "catalog",
             .families = {{"default", 4 << 20},
                          {.name = "items", .write_buffer_bytes = 16 << 20, .read_by_key = true},
                          {"removals", 1 << 20}},
             .sync = std::move(o.sync),
             .env = o.env,
             .accepted = storage::accepted_loss::none}) {}

  absl::Status open();

  absl::StatusOr<std::optional<Item>> find_with_removed(std::string_view key) const override;
  absl::StatusOr<Page> read(std::string_view within, std::string_view from, size_t bytes_max,
                            bool removed) const override;
  absl::StatusOr<std::vector<std::string>> keys(std::string_view within, std::string_view from,
                                                size_t most) const override {
    return index_.keys(within, from, most);
  }
  absl::StatusOr<group_counts> counts(std::string_view list, std::string_view from,
                                      size_t most) const override {
    return index_.counts(list, from, most);
  }
  void put(std::vector<Item> changed, done stored) override {
    writer_->push({std::move(changed), {}, std::move(stored)});
  }
  uint64_t version() const override { return version_; }
  void put_if_unchanged(std::vector<Item> changed, uint64_t seen, done stored) override {
    writer_->push({std::move(changed), {}, std::move(stored), seen});
  }
  void learn(const Page& from, done stored) override;
  Sums sums() const override;
  void on_change(listener f) override { listener_ = std::move(f); }

 private:
  using clock = storage::database::clock;
  struct change {
    std::vector<Item> items;
    std::vector<std::string> bytes;  // of each item; none: it comes from here
    done stored;
    std::optional<uint64_t> seen = {};  // of put_if_unchanged()
    bool is_aborted = false;
  };
  // What one write to the disk has.
  struct group {
    std::map<std::string, std::string> items = {};  // by their places
    std::map<std::string, uint64_t> sums = {};
    std::vector<changed> told = {};
    item_index::changes index = {};
    uint64_t sum_change = 0;
  };

  clock::time_point handle(std::vector<change>& changes);
  absl::Status write(std::vector<change>& changes);
  absl::StatusOr<bool> has_conflict(const change& c, const group& g) const;
  absl::Status take(const Item& item, std::string bytes, bool from_here, group& g);
  absl::StatusOr<std::string> present(const std::string& place, const group& g) const;
  absl::Status commit(group& g);
  void forget_old_removals(const group& g, rocksdb::WriteBatch& b);
  absl::Status load_numbers();
  uint64_t sum_of_all() const;
  absl::Status summarize_again();

  const std::function<int64_t()> now_ms_;
  storage::database db_;
  const item_index index_{db_};
  stamps stamps_;             // of the writer's thread
  uint64_t indexed_sum_ = 0;  // likewise
  std::atomic<uint64_t> version_{0};
  mutable std::mutex mutex_;              // of sums_
  std::map<std::string, uint64_t> sums_;  // by group, where there are items
  listener listener_;
  std::unique_ptr<storage::group_commit<change>> writer_;  // ends first
};

// Text in the order of the stamps.
std::string in_order(uint64_t stamp) {
  char text[20];
  std::snprintf(text, sizeof text, "%016llx", static_cast<unsigned long long>(stamp));
  return text;
}

// Removed items do not count: each node forgets them at a time of its own.
uint64_t sum_of(const Item& item, std::string_view bytes) {
  return item.what_case() == Item::WHAT_NOT_SET ? 0 : stable_hash(bytes);
}

// Opening verifies every block. That also brings the files into the cache of the kernel before the
// whole fleet logs in.
absl::Status disk_catalog::open() {
  if (auto s = db_.open(); !s.ok()) return s;
  if (auto s = load_numbers(); !s.ok()) return s;
  if (db_.was_repaired() || indexed_sum_ != sum_of_all())
    if (auto s = summarize_again(); !s.ok()) return s;
  version_ = stamps_.last();
  writer_ = std::make_unique<storage::group_commit<change>>(
      "catalog", [this](std::vector<change>& changes) { return handle(changes); });
  return absl::OkStatus();
}

void disk_catalog::learn(const Page& from, done stored) {
  change c{{}, {from.items().begin(), from.items().end()}, std::move(stored)};
  for (const std::string& bytes : c.bytes) {
    Item& item = c.items.emplace_back();
    if (!item.ParseFromString(bytes) || item.key().find('/') == std::string::npos ||
        !stamps::is_sane(item.stamp()))
      return c.stored(absl::InvalidArgumentError("an item of the catalog is damaged"));
  }
  writer_->push(std::move(c));
}

absl::Status disk_catalog::load_numbers() {
  const std::lock_guard lock(mutex_);
  const std::unique_ptr<rocksdb::Iterator> at(db_->NewIterator({}, db_.family(numbers)));
  for (at->Seek(stamp_key); at->Valid(); at->Next()) {  // the index comes before it
    const std::string_view name = view(at->key());
    const uint64_t value = std::strtoull(at->value().ToString().c_str(), nullptr, 10);
    if (name == stamp_key) stamps_.saw(value);
    if (name == indexed_key) indexed_sum_ = value;
    if (name.starts_with(sum_prefix)) sums_[std::string(name.substr(sum_prefix.size()))] = value;
  }
  return at->status().ok() ? absl::OkStatus() : db_.error("cannot be read", at->status());
}

// A repair makes a database with another identity. So the stored checksum differs until the index
// has been built again, even if another release has done the repair.
uint64_t disk_catalog::sum_of_all() const {
  std::string identity;
  db_->GetDbIdentity(identity).PermitUncheckedError();
  uint64_t all = stable_hash(identity);
  for (const auto& [name, sum] : sums_) all ^= sum;
  return all;
}

// Builds the index, and the sums: the stored ones still count the items that a repair has lost, so
// no other node would send them. If it is interrupted, the next start begins again.
absl::Status disk_catalog::summarize_again() {
  constexpr size_t items_per_write = 10'000;
  for (auto& [name, sum] : sums_) sum = 0;
  rocksdb::WriteBatch b;
  b.Delete(db_.family(numbers), indexed_key);
  item_index::clear(b);
  const std::unique_ptr<rocksdb::Iterator> at(db_->NewIterator({}, db_.family(items)));
  Item item;
  for (at->SeekToFirst(); at->Valid();) {
    if (auto s = db_.write(b, false); !s.ok()) return s;
    b.Clear();
    item_index::changes found;
    for (size_t n = 0; n < items_per_write && at->Valid(); ++n, at->Next()) {
      if (!item.ParseFromArray(at->value().data(), static_cast<int>(at->value().size()))) continue;
      stamps_.saw(item.stamp());
      sums_[std::string(group_of(view(at->key())))] ^= sum_of(item, view(at->value()));
      found.replace(Item::default_instance(), item);
    }
    if (auto s = index_.apply(found, b); !s.ok()) return s;
  }
  if (!at->status().ok()) return db_.error("cannot be read", at->status());
  for (const auto& [name, sum] : sums_)
    b.Put(db_.family(numbers), std::string(sum_prefix) + name, std::to_string(sum));
  indexed_sum_ = sum_of_all();
  b.Put(db_.family(numbers), indexed_key, std::to_string(indexed_sum_));
  return db_.write(b, true);
}

// -- reading --------------------------------------------------------------------

absl::StatusOr<std::optional<Item>> disk_catalog::find_with_removed(std::string_view key) const {
  const auto open = db_.lock_for_reading();
  if (!open.ok()) return open.status();
  rocksdb::PinnableSlice found;
  const auto s = db_->Get({}, db_.family(items), place_of(key), &found);
  if (s.IsNotFound()) return std::nullopt;
  Item item;
  if (!s.ok() || !item.ParseFromArray(found.data(), static_cast<int>(found.size())))
    return db_.error("cannot be read", s);
  return item;
}

absl::StatusOr<Page> disk_catalog::read(std::string_view within, std::string_view from,
                                        size_t bytes_max, bool removed) const {
  const auto open = db_.lock_for_reading();
  if (!open.ok()) return open.status();
  Page page;
  size_t bytes = 0;
  const std::string begin(std::max(within, from));
  const std::unique_ptr<rocksdb::Iterator> at(db_->NewIterator({}, db_.family(items)));
  for (at->Seek(begin); at->Valid() && view(at->key()).starts_with(within); at->Next()) {
    if (bytes >= bytes_max) {
      page.set_next(at->key().ToString());
      break;
    }
    Item item;
    if (!item.ParseFromArray(at->value().data(), static_cast<int>(at->value().size()))) continue;
    if (!removed && item.what_case() == Item::WHAT_NOT_SET) continue;
    page.add_items(at->value().ToString());
    bytes += at->value().size();
  }
  if (!at->status().ok()) return db_.error("cannot be read", at->status());
  return page;
}

Sums disk_catalog::sums() const {
  Sums out;
  const std::lock_guard lock(mutex_);
  for (const auto& [name, sum] : sums_) {
    if (sum == 0) continue;
    auto* const group = out.add_groups();
    group->set_group(name);
    group->set_sum(sum);
  }
  return out;
}

// -- writing, on a thread of its own ----------------------------------------------

disk_catalog::clock::time_point disk_catalog::handle(std::vector<change>& changes) {
  // A write that has failed may be on the disk, with its sums.
  absl::Status s =
      db_.fault().ok() ? absl::OkStatus() : db_.recover([this] { return load_numbers(); });
  if (s.ok() && !changes.empty()) s = write(changes);
  if (s.ok()) version_ = stamps_.last();
  for (const change& c : changes)
    if (c.stored) c.stored(s.ok() && c.is_aborted ? absl::AbortedError("an item has changed") : s);
  return db_.fault().ok() ? db_.sync_when_due() : clock::now() + retry_interval;
}

absl::Status disk_catalog::write(std::vector<change>& changes) {
  group g;
  for (change& c : changes) {
    const auto conflict = has_conflict(c, g);
    if (!conflict.ok()) return conflict.status();
    c.is_aborted = *conflict;
    for (size_t i = 0; i < c.items.size() && !c.is_aborted; ++i) {
      const bool from_here = c.bytes.empty();
      if (from_here) c.items[i].set_stamp(stamps_.next(now_ms_()));
      std::string bytes = from_here ? c.items[i].SerializeAsString() : std::move(c.bytes[i]);
      if (auto s = take(c.items[i], std::move(bytes), from_here, g); !s.ok()) return s;
    }
  }
  return g.items.empty() ? absl::OkStatus() : commit(g);
}

absl::StatusOr<bool> disk_catalog::has_conflict(const change& c, const group& g) const {
  if (!c.seen || *c.seen == stamps_.last()) return false;
  for (const Item& item : c.items) {
    const auto bytes = present(place_of(item.key()), g);
    if (!bytes.ok()) return bytes.status();
    if (Item now; now.ParseFromString(*bytes) && now.stamp() > *c.seen) return true;
  }
  return false;
}

// Puts the item into the group, unless a later change is known.
absl::Status disk_catalog::take(const Item& item, std::string bytes, bool from_here, group& g) {
  stamps_.saw(item.stamp());
  const std::string place = place_of(item.key());
  const auto before = present(place, g);
  if (!before.ok()) return before.status();
  Item old;
  old.ParseFromString(*before);
  const uint64_t old_stamp = old.stamp(), stamp = item.stamp();
  if (std::tie(old_stamp, *before) >= std::tie(stamp, bytes)) return absl::OkStatus();
  const std::string name(group_of(place));
  auto sum = g.sums.find(name);
  if (sum == g.sums.end()) {
    const auto known = sums_.find(name);
    sum = g.sums.emplace(name, known == sums_.end() ? 0 : known->second).first;
  }
  const uint64_t sum_change = sum_of(old, *before) ^ sum_of(item, bytes);
  sum->second ^= sum_change;
  g.sum_change ^= sum_change;
  g.index.replace(old, item);
  g.told.push_back({item.key(), bytes, from_here, old.what_case() != Item::WHAT_NOT_SET});
  g.items[place] = std::move(bytes);
  return absl::OkStatus();
}

// Empty: nothing is known of it.
absl::StatusOr<std::string> disk_catalog::present(const std::string& place, const group& g) const {
  if (const auto it = g.items.find(place); it != g.items.end()) return it->second;
  std::string found;
  const auto s = db_->Get({}, db_.family(items), place, &found);
  if (!s.ok() && !s.IsNotFound()) return db_.error("cannot be read", s);
  return found;
}

absl::Status disk_catalog::commit(group& g) {
  rocksdb::WriteBatch b;
  forget_old_removals(g, b);
  for (const auto& [place, bytes] : g.items) {
    b.Put(db_.family(items), place, bytes);
    Item item;
    item.ParseFromString(bytes);
    if (item.what_case() == Item::WHAT_NOT_SET)
      b.Put(db_.family(removals), in_order(item.stamp()), place);
  }
  for (const auto& [name, sum] : g.sums)
    b.Put(db_.family(numbers), std::string(sum_prefix) + name, std::to_string(sum));
  b.Put(db_.family(numbers), stamp_key, std::to_string(stamps_.last()));
  b.Put(db_.family(numbers), indexed_key, std::to_string(indexed_sum_ ^ g.sum_change));
  if (auto s = index_.apply(g.index, b); !s.ok()) return s;
  if (auto s = db_.write(b, true); !s.ok()) {
    log::error("catalog_not_stored", {{"error", std::string(s.message())}});
    return s;
  }
  indexed_sum_ ^= g.sum_change;
  {
    const std::lock_guard lock(mutex_);
    for (const auto& [name, sum] : g.sums) sums_[name] = sum;
  }
  if (listener_) listener_(g.told);
  return absl::OkStatus();
}

// A few with each write, so that no write takes long.
void disk_catalog::forget_old_removals(const group& g, rocksdb::WriteBatch& b) {
  constexpr int most = 64;
  const std::unique_ptr<rocksdb::Iterator> at(db_->NewIterator({}, db_.family(removals)));
  at->SeekToFirst();
  for (int i = 0; i < most && at->Valid(); ++i, at->Next()) {
    const uint64_t stamp = std::strtoull(at->key().ToString().c_str(), nullptr, 16);
    if (stamps::to_ms(stamp) + removed_kept_ms > now_ms_()) return;
    b.Delete(db_.family(removals), at->key());
    const std::string place = at->value().ToString();
    Item item;
    const auto bytes = present(place, g);
    if (bytes.ok() && item.ParseFromString(*bytes) && item.stamp() == stamp)
      b.Delete(db_.family(items), place);
  }
}

}  // namespace

absl::Status for_each(const store& items, std::string_view kind,
                      const std::function<void(const Item&)>& visit, bool with_removed) {
  constexpr size_t page_bytes = 64 << 10;
  std::string from;
  do {
    const auto page = items.read(kind, from, page_bytes, with_removed);
    if (!page.ok()) return page.status();
    Item item;
    for (const std::string& bytes : page->items())
      if (item.ParseFromString(bytes)) visit(item);
    from = page->next();
  } while (!from.empty());
  return absl::OkStatus();
}

absl::StatusOr<std::unique_ptr<store>> open(options o) {
  auto opened = std::make_unique<disk_catalog>(std::move(o));
  if (auto s = opened->open(); !s.ok()) return s;
  return opened;
}

}  // namespace dunlin::catalog
