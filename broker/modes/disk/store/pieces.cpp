#include "broker/modes/disk/store/pieces.hpp"

#include <algorithm>
#include <numeric>
#include <utility>

#include "broker/routing/store/records.hpp"

namespace dunlin::store {
namespace {

constexpr uint8_t piece_version = 1;

mqtt::message_ptr find_in(const piece& p, uint64_t number, int64_t clock_ms) {
  byte_reader in{p.value};
  if (in.number<uint8_t>() != piece_version) return {};
  while (!in.rest().empty() && in.whole()) {
    const uint64_t found = p.first + in.number<uint32_t>();
    byte_reader message{in.string()};
    if (found == number && in.whole()) return take_message(message, clock_ms);
    if (found > number) break;
  }
  return {};
}

}  // namespace

change remove_piece(uint64_t first) {
  change c{.in = messages_family, .key = {}, .removes = true};
  put_key_number(c.key, first);
  return c;
}

bool piece_writer::add(uint64_t number, const mqtt::message& m) {
  message_.clear();
  append_message(m, clock_ms_, message_);
  if (value_.size() + message_.size() > bytes_max) end();
  const bool begins = value_.empty();
  if (begins) {
    first_ = number;
    value_.reserve(bytes_max + 16);
    put_number(value_, piece_version);
  }
  put_number(value_, static_cast<uint32_t>(number - first_));
  put_string(value_, message_);
  return begins;
}

void piece_writer::end() {
  if (value_.empty()) return;
  bytes_ += value_.size();
  change c{messages_family, {}, std::exchange(value_, {})};
  put_key_number(c.key, first_);
  out_.push_back(std::move(c));
}

std::vector<mqtt::message_ptr> read_messages(const std::vector<uint64_t>& numbers, int64_t clock_ms,
                                             const find_piece& find) {
  std::vector<size_t> rising(numbers.size());
  std::iota(rising.begin(), rising.end(), 0);
  if (!std::ranges::is_sorted(numbers))
    std::ranges::sort(rising, {}, [&](size_t i) { return numbers[i]; });
  std::vector<mqtt::message_ptr> found(numbers.size());
  piece last;
  for (const size_t i : rising) {
    const uint64_t number = numbers[i];
    mqtt::message_ptr& m = found[i];
    if (number >= last.first) m = find_in(last, number, clock_ms);
    if (!m) {
      last = find(number);
      m = find_in(last, number, clock_ms);
    }
    if (m) m->set_number(number);
  }
  return found;
}

}  // namespace dunlin::store
