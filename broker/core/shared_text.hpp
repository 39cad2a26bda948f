// Immutable text with a reference count, for all threads. A reference takes eight bytes.
//
// Used for topic filters (shared by a session and the shards) and encoded subscription identifiers
// (shared by all messages that one subscription matched).
#pragma once

#include <atomic>
#include <cstdint>
#include <cstring>
#include <new>
#include <string_view>
#include <utility>

namespace dunlin::core {

class shared_text {
 public:
  shared_text() = default;
  explicit shared_text(std::string_view s) {
    if (s.empty()) return;
    allocate(s.size());
    put(s);
  }
  shared_text(const shared_text& o) noexcept : block_(o.block_) {
    if (block_) block_->references.fetch_add(1, std::memory_order_relaxed);
  }
  shared_text(shared_text&& o) noexcept : block_(std::exchange(o.block_, nullptr)) {}
  shared_text& operator=(shared_text o) noexcept {
    std::swap(block_, o.block_);
    return *this;
  }
  ~shared_text() {
    if (block_ && block_->references.fetch_sub(1, std::memory_order_acq_rel) == 1)
      ::operator delete(block_);
  }

  std::string_view view() const {
    return block_ ? std::string_view(reinterpret_cast<const char*>(block_ + 1), block_->size)
                  : std::string_view();
  }
  // Appends to a text that nobody shares yet. Its memory doubles when it is full, so that a long
  // text can be made of many short parts.
  void append(std::string_view s) {
    if (!block_ || block_->capacity - block_->size < s.size()) {
      const shared_text before = std::move(*this);
      allocate(2 * (before.view().size() + s.size()));
      put(before.view());
    }
    put(s);
  }
  bool empty() const { return block_ == nullptr; }
  void prefetch() const { __builtin_prefetch(block_); }

 private:
  struct block {
    std::atomic<uint32_t> references{1};
    uint32_t size = 0, capacity = 0;
  };
  void allocate(size_t capacity) {
    block_ = new (::operator new(sizeof(block) + capacity)) block;
    block_->capacity = static_cast<uint32_t>(capacity);
  }
  void put(std::string_view s) {
    s.copy(reinterpret_cast<char*>(block_ + 1) + block_->size, s.size());
    block_->size += static_cast<uint32_t>(s.size());
  }
  block* block_ = nullptr;
};

}  // namespace dunlin::core
