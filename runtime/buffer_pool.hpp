// The memory that the connections of one reactor read into and write from. An idle connection holds
// none of it.
//
//   std::string out = pool.take();  ...  pool.give_back(std::move(out));
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace dunlin::net {

class buffer_pool {
 public:
  // The one buffer for input: a connection copies what it keeps out of it. Its size bounds how many
  // packets are handled together, and it stays in the processor's cache.
  static constexpr size_t input_bytes = 64 << 10;
  char* input() { return input_.get(); }

  // An empty buffer for output.
  std::string take() {
    if (output_.empty()) return {};
    std::string b = std::move(output_.back());
    output_.pop_back();
    return b;
  }
  // Frees the buffer if it is very large or the pool is full.
  [[gnu::flatten]] void give_back(std::string&& b) {
    if (b.capacity() > kept_bytes_max || output_.size() >= kept_max) return std::string().swap(b);
    b.clear();
    output_.push_back(std::move(b));
  }

 private:
  static constexpr size_t kept_max = 256;
  static constexpr size_t kept_bytes_max = 256 << 10;

  const std::unique_ptr<char[]> input_{new char[input_bytes]};
  std::vector<std::string> output_;
};

}  // namespace dunlin::net
