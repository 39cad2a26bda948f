// The numbers by which a long queue names what the node's store has for it.
//
// A message in the store's log has a number below 2^62. A message in a page has a higher one. A
// page's name has the number of the page, and how many messages the queue has in it.
#pragma once

#include <algorithm>
#include <cstdint>

namespace dunlin::core {

inline constexpr uint32_t page_messages_max = 500;
inline constexpr unsigned page_number_bits = 52;

// In the number of a page whose messages were set aside, and so have an order of their own.
inline constexpr uint64_t aside_page_bit = uint64_t{1} << (page_number_bits - 1);

inline bool is_in_log(uint64_t number) { return number >> 62 == 0; }
inline bool is_page(uint64_t number) { return number >> 62 == 3; }
inline uint64_t paged_number(uint64_t unused_number) { return uint64_t{2} << 62 | unused_number; }

inline uint64_t page_name(uint64_t page, uint64_t messages) {
  return uint64_t{3} << 62 | messages << page_number_bits | page;
}
inline uint64_t page_of(uint64_t name) { return name & ((uint64_t{1} << page_number_bits) - 1); }
inline uint64_t messages_of(uint64_t number) {
  return is_page(number) ? number >> page_number_bits & 1023 : 1;
}

// A page expires as a whole with its last message. 0: never.
inline uint32_t later_expiry_s(uint32_t a, uint32_t b) { return a && b ? std::max(a, b) : 0; }

}  // namespace dunlin::core
