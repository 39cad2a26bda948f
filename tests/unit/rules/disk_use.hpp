// Fills a test's directory, and measures it.
#pragma once

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <random>
#include <string>
#include <thread>

#include "tests/fakes/random.hpp"

namespace dunlin::rules {

inline std::string incompressible(size_t bytes) {
  static std::mt19937_64 random(fakes::seeded_random::pick());
  std::string text(bytes, ' ');
  for (char& c : text) c = static_cast<char>(random() >> 8);
  return text;
}

inline uint64_t bytes_in(const std::string& path) {
  uint64_t sum = 0;
  for (const auto& file : std::filesystem::recursive_directory_iterator(path)) {
    std::error_code is_gone;
    const uint64_t size = file.file_size(is_gone);
    if (!is_gone) sum += size;
  }
  return sum;
}

inline bool shrinks_below(const std::string& path, uint64_t bytes) {
  using namespace std::chrono_literals;
  const auto end = std::chrono::steady_clock::now() + 20s;
  while (bytes_in(path) >= bytes && std::chrono::steady_clock::now() < end)
    std::this_thread::sleep_for(10ms);
  return bytes_in(path) < bytes;
}

}  // namespace dunlin::rules
