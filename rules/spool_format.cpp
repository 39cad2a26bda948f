#include "rules/spool_format.hpp"

#include <absl/strings/str_cat.h>

#include <random>
#include <utility>

#include "base/bytes.hpp"

namespace dunlin::rules {

constexpr uint8_t entry_version = 1;

std::string spool_key(std::string_view rule, uint64_t number) {
  std::string key;
  key.reserve(rule.size() + 9);
  key.append(rule);
  key += '\0';
  put_key_number(key, number);
  return key;
}

bool is_key_of(std::string_view rule, const rocksdb::Slice& key) {
  return key.size() == rule.size() + 9 && key.ToStringView().substr(0, rule.size()) == rule &&
         key[rule.size()] == '\0';
}

std::string encode_entry_head(const spool_entry& e, uint64_t bytes_before) {
  std::string head;
  head.reserve(29);
  put_number(head, entry_version);
  put_number(head, e.count);
  put_number(head, e.first_message);
  put_number(head, bytes_before);
  put_number(head, e.stored_ms);
  return head;
}

bool decode_entry(const rocksdb::Slice& key, const rocksdb::Slice& value, decoded_entry& out) {
  byte_reader in{value.ToStringView()};
  if (in.number<uint8_t>() != entry_version) return false;
  out.entry.sequence = key_number(key.ToStringView());
  out.entry.count = in.number<uint32_t>();
  out.entry.first_message = in.number<uint64_t>();
  out.bytes_before = in.number<uint64_t>();
  out.entry.stored_ms = in.number<int64_t>();
  out.records = in.rest();
  return in.whole();
}

std::string new_source() {
  std::random_device random;
  return absl::StrCat(absl::Hex(random(), absl::kZeroPad8), absl::Hex(random(), absl::kZeroPad8));
}

std::vector<property> renew_source(const std::string& rule, spool_state& state) {
  state.former.emplace(state.next_message, std::exchange(state.source, new_source()));
  const uint64_t first = state.next_message - state.messages;
  std::erase_if(state.former, [first](const auto& f) { return f.first <= first; });
  std::string former;
  for (const auto& [end, source] : state.former) {
    put_number(former, end);
    put_string(former, source);
  }
  return {{source_prefix + rule, state.source}, {"former/" + rule, std::move(former)}};
}

former_sources decode_sources(std::string_view value) {
  former_sources all;
  while (!value.empty()) {
    byte_reader in{value};
    const auto end = in.number<uint64_t>();
    const std::string source(in.string());
    value = in.rest();
    if (!in.whole()) break;
    all.emplace(end, source);
  }
  return all;
}

std::string encode_mark(const commit_mark& m) {
  std::string value;
  put_number(value, m.time_ms);
  put_number(value, m.position);
  return value;
}

commit_marks read_marks(rocksdb::Iterator& at, const std::string& prefix) {
  commit_marks all;
  for (at.Seek(prefix); at.Valid() && at.key().starts_with(prefix); at.Next()) {
    byte_reader in{at.value().ToStringView()};
    const commit_mark m{in.number<int64_t>(), in.number<int64_t>()};
    if (in.whole()) all.emplace(at.key().ToStringView().substr(prefix.size()), m);
  }
  return all;
}

}  // namespace dunlin::rules
