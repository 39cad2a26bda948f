#include "rules/dead_letters.hpp"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/bytes.hpp"
#include "rules/spool_format.hpp"

namespace dunlin::rules {
namespace {

constexpr uint8_t letter_version = 1;

std::string encode(const dead_letter& l) {
  std::string value;
  put_number(value, letter_version);
  put_number(value, l.time_ms);
  put_number(value, static_cast<int32_t>(l.code));
  put_string(value, l.reason);
  value.append(l.record);
  return value;
}

bool decode(std::string_view value, dead_letter& l) {
  byte_reader in{value};
  if (in.number<uint8_t>() != letter_version) return false;
  l.time_ms = in.number<int64_t>();
  l.code = in.number<int32_t>();
  l.reason = in.string();
  l.record = in.rest();
  return in.whole();
}

}  // namespace

dead_letters::dead_letters(storage::database& db, std::string rule)
    : db_(db), rule_(std::move(rule)) {}

absl::Status dead_letters::load() {
  sizes_.clear();
  count_.messages = count_.bytes = 0;
  std::unique_ptr<rocksdb::Iterator> at{db_->NewIterator({}, db_.family(dead_letters_family))};
  for (at->Seek(spool_key(rule_, 0)); at->Valid() && is_key_of(rule_, at->key()); at->Next()) {
    auto number = key_number(at->key().ToStringView());
    if (sizes_.empty()) count_.first = number;
    while (count_.first + sizes_.size() < number) sizes_.push_back(0);  // a write that failed
    sizes_.push_back(static_cast<uint32_t>(at->value().size()));
    count_.bytes += at->value().size();
    ++count_.messages;
  }
  return at->status().ok() ? absl::OkStatus()
                           : db_.error("dead letters cannot be read", at->status());
}

void dead_letters::remove_oldest(rocksdb::WriteBatch& batch) {
  if (sizes_.front() > 0) {  // else its write has failed
    batch.Delete(db_.family(dead_letters_family), spool_key(rule_, count_.first));
    count_.bytes -= sizes_.front();
    --count_.messages;
  }
  sizes_.pop_front();
  ++count_.first;
}

void dead_letters::remove(uint64_t n, uint64_t first, rocksdb::WriteBatch& batch) {
  const uint64_t gone = count_.first - std::min(count_.first, first);
  for (uint64_t left = n - std::min(n, gone); left > 0 && !sizes_.empty();) {
    left -= sizes_.front() > 0;
    remove_oldest(batch);
  }
}

void dead_letters::add(const std::vector<dead_letter>& letters, rocksdb::WriteBatch& batch) {
  for (const auto& letter : letters) {
    auto value = encode(letter);
    batch.Put(db_.family(dead_letters_family), spool_key(rule_, count_.first + sizes_.size()),
              value);
    sizes_.push_back(static_cast<uint32_t>(value.size()));
    count_.bytes += value.size();
    ++count_.messages;
  }
}

void dead_letters::trim(dead_letter_limit limit, rocksdb::WriteBatch& batch) {
  if (limit.messages == 0) return;
  const uint64_t before = count_.messages;
  while (count_.messages > 1 && (count_.messages > limit.messages || count_.bytes > limit.bytes))
    remove_oldest(batch);
  count_.dropped += before - count_.messages;
}

absl::StatusOr<std::vector<dead_letter>> dead_letters::list(size_t max, uint64_t from) const {
  std::vector<dead_letter> found;
  std::unique_ptr<rocksdb::Iterator> at{db_->NewIterator({}, db_.family(dead_letters_family))};
  for (at->Seek(spool_key(rule_, from));
       found.size() < max && at->Valid() && is_key_of(rule_, at->key()); at->Next()) {
    dead_letter l;
    l.number = key_number(at->key().ToStringView());
    if (decode(at->value().ToStringView(), l)) found.push_back(std::move(l));
  }
  if (!at->status().ok()) return db_.error("dead letters cannot be read", at->status());
  return found;
}

}  // namespace dunlin::rules
