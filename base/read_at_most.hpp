// Reads a stream to its end without trusting its size: a path may name a device or a huge file.
//
//   std::ifstream in(path, std::ios::binary);
//   const auto text = read_at_most(in, 1 << 20);
#pragma once

#include <array>
#include <istream>
#include <optional>
#include <string>

namespace dunlin {

// Nothing: the stream has more than `bytes_max` bytes. A read error sets in.bad().
inline std::optional<std::string> read_at_most(std::istream& in, size_t bytes_max) {
  std::string all;
  std::array<char, 16 << 10> part{};
  while (in.read(part.data(), part.size()).gcount() > 0) {
    const auto size = static_cast<size_t>(in.gcount());
    if (all.size() + size > bytes_max) return {};
    all.append(part.data(), size);
  }
  return all;
}

}  // namespace dunlin
