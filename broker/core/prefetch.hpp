// A message that has waited in a long queue has left the processor's cache. So the reader of a
// queue's front fetches a later entry's message while it works.
//
//   prefetch_message(queue, &delivery::msg);
#pragma once

#include <cstddef>
#include <functional>

#include "broker/core/ring.hpp"

namespace dunlin::core {

// Inline, because GCC removes a call whose only effect is to prefetch.
template <class T, class MessageOf>
[[gnu::always_inline]] inline void prefetch_message(const ring<T>& queue, MessageOf message_of) {
  constexpr size_t distance = 8, line_bytes = 64;
  if (queue.size() <= distance) return;
  const auto* first = reinterpret_cast<const char*>(std::invoke(message_of, queue[distance]).get());
  if (!first) return;
  __builtin_prefetch(first);
  __builtin_prefetch(first + line_bytes);
}

}  // namespace dunlin::core
