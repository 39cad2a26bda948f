// A queue in one block of memory that doubles when it is full and is freed when the queue is empty.
//
// Sessions keep messages in flight and queued messages in it: std::deque allocates even when it is
// empty, and a million idle sessions have two queues each.
//
//   ring<int> q;  q.push_back(1);  q.front();  q[0];  q.pop_front();
#pragma once

#include <cassert>
#include <cstddef>
#include <cstdint>
#include <new>
#include <utility>

namespace dunlin::core {

template <class T>
class ring {
 public:
  ring() = default;
  ring(const ring&) = delete;
  ring& operator=(const ring&) = delete;
  ~ring() { clear(); }

  bool empty() const { return size_ == 0; }
  size_t size() const { return size_; }
  T& operator[](size_t i) {
    assert(i < size_);
    return slots_[(head_ + i) & (capacity_ - 1)];
  }
  const T& operator[](size_t i) const { return const_cast<ring&>(*this)[i]; }
  T& front() { return (*this)[0]; }
  T& back() { return (*this)[size_ - 1]; }

  template <class... A>
  T& emplace_back(A&&... a) {
    if (size_ == capacity_) [[unlikely]]
      grow();
    T* at = slots_ + ((head_ + size_) & (capacity_ - 1));
    new (at) T{std::forward<A>(a)...};
    ++size_;
    return *at;
  }
  void push_back(T v) { emplace_back(std::move(v)); }

  void pop_front() {
    assert(size_ > 0);
    slots_[head_].~T();
    head_ = (head_ + 1) & (capacity_ - 1);
    if (--size_ == 0 && capacity_ > kept_capacity_max) release();
  }

  void push_front(T v) {
    if (size_ == capacity_) grow();
    head_ = (head_ - 1) & (capacity_ - 1);
    new (slots_ + head_) T(std::move(v));
    ++size_;
  }
  // Removes the elements behind the first ones, and frees memory that is mostly unused then.
  void truncate(size_t size) {
    for (; size_ > size; --size_) back().~T();
    uint32_t capacity = capacity_;
    while (capacity > kept_capacity_max && capacity / 4 > size_) capacity /= 2;
    if (capacity < capacity_) move_to(capacity);
  }

  void clear() {
    while (size_ > 0) pop_front();
    release();
  }

 private:
  static constexpr uint32_t first_capacity = 8, kept_capacity_max = 64;

  [[gnu::noinline]] void release() {
    ::operator delete(slots_);
    slots_ = nullptr;
    capacity_ = head_ = 0;
  }
  // Not inline, so that emplace_back() is.
  [[gnu::noinline]] void grow() { move_to(capacity_ ? capacity_ * 2 : first_capacity); }
  void move_to(uint32_t capacity) {
    T* slots = static_cast<T*>(::operator new(capacity * sizeof(T)));
    for (uint32_t i = 0; i < size_; ++i) {
      T& from = (*this)[i];
      new (slots + i) T(std::move(from));
      from.~T();
    }
    ::operator delete(slots_);
    slots_ = slots;
    capacity_ = capacity;
    head_ = 0;
  }

  T* slots_ = nullptr;
  uint32_t capacity_ = 0, head_ = 0, size_ = 0;
};

}  // namespace dunlin::core
