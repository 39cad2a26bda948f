#include "broker/modes/disk/store/page_records.hpp"

#include <utility>

#include "base/bytes.hpp"

namespace dunlin::store {
namespace {

constexpr uint8_t page_version = 1;
// Of an entry, above the QoS.
constexpr uint8_t entry_retains = 4, entry_has_ids = 8;

std::string page_key(std::string_view prefix, uint64_t number) {
  std::string key(prefix);
  put_key_number(key, number);
  return key;
}

}  // namespace

std::string page_head_key(uint64_t page) { return page_key(page_heads_prefix, page); }

std::string page_part_key(uint64_t page, size_t part) {
  return page_key(page_key("\xffp", page), part);
}

std::string piece_users_key(uint64_t piece) { return page_key("\xffu", piece); }

std::string finished_pages_key(uint64_t list) { return page_key("\xffx", list); }

void page_head::finish(uint32_t place) {
  if (finished.size() <= place / 8) finished.resize(place / 8 + 1);
  finished[place / 8] = static_cast<char>(finished[place / 8] | 1 << place % 8);
  --waiting;
}

std::string page_head::encode() const {
  std::string value;
  put_number(value, page_version);
  put_number(value, queue);
  put_number(value, order);
  for (const uint32_t n : {share, waiting, bytes, expires_s}) put_number(value, n);
  put_number(value, qos);
  put_number(value, static_cast<uint8_t>(is_open));
  put_number(value, static_cast<uint16_t>(parts.size()));
  for (const uint16_t entries : parts) put_number(value, entries);
  put_string(value, finished);
  put_number(value, static_cast<uint8_t>(expires_at_once));
  return value;
}

std::optional<page_head> page_head::decode(std::string_view value) {
  byte_reader in{value};
  if (in.number<uint8_t>() != page_version) return {};
  page_head h{.queue = in.number<uint64_t>(),
              .order = in.number<uint64_t>(),
              .share = in.number<uint32_t>(),
              .waiting = in.number<uint32_t>(),
              .bytes = in.number<uint32_t>(),
              .expires_s = in.number<uint32_t>(),
              .qos = in.number<uint8_t>(),
              .is_open = in.number<uint8_t>() != 0};
  for (auto n = in.number<uint16_t>(); n > 0 && in.whole(); --n)
    h.parts.push_back(in.number<uint16_t>());
  h.finished = in.string();
  h.expires_at_once = !in.rest().empty() && in.number<uint8_t>() != 0;
  if (!in.whole() || h.waiting > core::page_messages_max) return {};
  return h;
}

std::string page_entries::encode() const {
  std::string value;
  value.reserve(8 + 8 * pieces.size() + 17 * entries.size());
  put_number(value, page_version);
  put_number(value, static_cast<uint16_t>(pieces.size()));
  for (const uint64_t piece : pieces) put_number(value, piece);
  for (const core::long_queue::stored& s : entries) {
    const std::string_view ids = s.subscription_ids();
    put_number(value, s.number);
    put_number(value, s.expires_s);
    put_number(value, static_cast<uint32_t>(s.bytes));
    put_number(value, static_cast<uint8_t>(s.qos | (s.retain ? entry_retains : 0) |
                                           (ids.empty() ? 0 : entry_has_ids)));
    if (!ids.empty()) put_string(value, ids);
  }
  return value;
}

page_entries page_entries::decode(std::string_view value) {
  byte_reader in{value};
  page_entries part;
  if (in.number<uint8_t>() != page_version) return part;
  for (auto n = in.number<uint16_t>(); n > 0 && in.whole(); --n)
    part.pieces.push_back(in.number<uint64_t>());
  part.entries.reserve(in.rest().size() / 17);
  while (!in.rest().empty() && in.whole()) {
    core::long_queue::stored& s = part.entries.emplace_back();
    s.number = in.number<uint64_t>();
    s.expires_s = in.number<uint32_t>();
    s.bytes = in.number<uint32_t>();
    const auto flags = in.number<uint8_t>();
    s.qos = flags & 3u;
    s.retain = (flags & entry_retains) != 0;
    if (flags & entry_has_ids) s.details = core::shared_text(in.string());
  }
  if (!in.whole()) return {};
  return part;
}

std::string piece_users::encode() const {
  std::string value;
  if (parts == 0) return value;
  put_number(value, page_version);
  put_number(value, parts);
  put_number(value, bytes);
  return value;
}

piece_users piece_users::decode(std::string_view value) {
  byte_reader in{value};
  if (in.number<uint8_t>() != page_version) return {};
  const piece_users users{in.number<uint32_t>(), in.number<uint32_t>()};
  return in.whole() ? users : piece_users{};
}

}  // namespace dunlin::store
