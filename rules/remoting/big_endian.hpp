// Numbers and length-prefixed bytes in the byte order of RocketMQ. Pure.
//
//   put_big<uint16_t>(out, 7);
//   big_reader in(out);
//   auto seven = in.number<uint16_t>();
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace dunlin::rules::remoting {

// Overwrites the bytes at `at`.
template <class T>
void set_big(std::string& out, size_t at, uint64_t value) {
  for (size_t i = sizeof(T); i-- > 0; value >>= 8) out[at + i] = static_cast<char>(value);
}

template <class T>
void put_big(std::string& out, uint64_t value) {
  out.append(sizeof(T), '\0');
  set_big<T>(out, out.size() - sizeof(T), value);
}

// When bytes are missing it returns zeros from then on, and whole() is false.
class big_reader {
 public:
  explicit big_reader(std::string_view bytes) : left_(bytes) {}

  std::string_view take(size_t n) {
    if (n > left_.size()) whole_ = false;
    if (!whole_) return {};
    const auto bytes = left_.substr(0, n);
    left_.remove_prefix(n);
    return bytes;
  }
  template <class T>
  T number() {
    uint64_t value = 0;
    for (const unsigned char c : take(sizeof(T))) value = value << 8 | c;
    return static_cast<T>(value);
  }
  template <class Length>
  std::string_view prefixed() {
    return take(number<Length>());
  }
  std::string_view rest() const { return left_; }
  bool whole() const { return whole_; }

 private:
  std::string_view left_;
  bool whole_ = true;
};

}  // namespace dunlin::rules::remoting
