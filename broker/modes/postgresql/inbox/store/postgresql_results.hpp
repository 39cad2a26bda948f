// Decodes the results of the SQL functions for postgresql_store.cpp.
#pragma once

#include <string>
#include <string_view>

#include "base/bytes.hpp"
#include "broker/modes/postgresql/inbox/store/store.hpp"

namespace dunlin::inbox {

inline constexpr int32_t poll_mail_max = 64;

// The result of a write: big-endian numbers, one after the other.
class result_reader {
 public:
  explicit result_reader(std::string_view bytes) : in_(bytes) {}
  bool at_end() const { return in_.rest().empty() || !in_.whole(); }
  int32_t int32() { return static_cast<int32_t>(__builtin_bswap32(in_.number<uint32_t>())); }
  int64_t int64() { return static_cast<int64_t>(__builtin_bswap64(in_.number<uint64_t>())); }
  key uuid() { return in_.number<key>(); }
  std::string text() {
    std::string out;
    for (int32_t left = int32(); left > 0 && !at_end(); --left) out += in_.number<char>();
    return out;
  }

 private:
  byte_reader in_;
};

inline uint64_t unsigned_of(const postgresql::field& f) { return static_cast<uint64_t>(f.int64()); }

session_row to_session_row(const postgresql::row& r);
poll_result to_poll_result(const postgresql::rows& all);
append_result to_append_result(result_reader& in);
std::vector<lagging_queue> to_lagging_queues(const postgresql::rows& all);
std::vector<group_room> to_group_rooms(const postgresql::rows& all);
std::vector<queue_progress> to_long_queues(const postgresql::rows& all);
settled_drops to_settled_drops(result_reader& in);

}  // namespace dunlin::inbox
