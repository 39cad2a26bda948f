// The keys and values of pages (pages.hpp). Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/core/long_queue.hpp"

namespace dunlin::store {

inline constexpr std::string_view page_heads_prefix = "\xffh", page_total_key = "\xfft";
std::string page_head_key(uint64_t page);
std::string page_part_key(uint64_t page, size_t part);
std::string piece_users_key(uint64_t piece);
std::string finished_pages_key(uint64_t list);

struct page_head {
  uint64_t queue = 0;
  uint64_t order = UINT64_MAX;  // the lowest number that one of its entries had in the log
  uint32_t share = 0;
  uint32_t waiting = 0, bytes = 0;  // of the entries that are not finished
  uint32_t expires_s = 0;           // the latest, as in core::long_queue::stored
  uint8_t qos = 0;                  // the highest
  bool is_open = false;
  std::vector<uint16_t> parts = {};  // how many entries each has
  std::string finished = {};         // a bit for each entry; missing ones are 0
  bool expires_at_once = false;      // all entries have `expires_s`; version 0.9 omits it

  bool is_finished(uint32_t place) const {
    return place / 8 < finished.size() && (finished[place / 8] >> place % 8 & 1) != 0;
  }
  void finish(uint32_t place);

  std::string encode() const;
  static std::optional<page_head> decode(std::string_view value);  // nothing: missing or damaged
};

struct page_entries {
  std::vector<uint64_t> pieces = {};
  std::vector<core::long_queue::stored> entries = {};  // decode() sets no share

  std::string encode() const;
  static page_entries decode(std::string_view value);  // empty: missing or damaged
};

struct piece_users {
  uint32_t parts = 0;  // 0: there is no such record
  uint32_t bytes = 0;

  std::string encode() const;
  static piece_users decode(std::string_view value);
};

}  // namespace dunlin::store
