// Reads the payload of an actor's message without CAF's pattern matching, which compares the
// message with one handler after the other and prepares an answer: about 250 instructions.
//
// Sessions, shards and registries look for their most frequent messages this way first. Only for
// messages that are sent, not requested, since nothing is answered:
//
//   caf::invoke_message_result consume(caf::mailbox_element& m) override {
//     auto* d = carried<deliver>(m);
//     if (!d) return pinned::consume(m);
//     current_element_ = &m;
//     on_deliver(*d);
//     return caf::invoke_message_result::consumed;
//   }
#pragma once

#include <typeinfo>

#include "runtime/local_message.hpp"

namespace dunlin {

// Null when the payload is not exactly one T, or is shared with other receivers.
template <class T>
T* carried(caf::mailbox_element& m) {
  using exactly = caf::mailbox_element_vals<T>;
  return &typeid(m) == &typeid(exactly) ? &static_cast<exactly&>(m).value : nullptr;
}

}  // namespace dunlin
