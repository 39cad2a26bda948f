// A cast to the final class of an object, which every build checks. It costs one comparison.
//
//   session& whole = checked_cast<session>(base);
#pragma once

#include <type_traits>
#include <typeinfo>

#include "base/invariant.hpp"

namespace dunlin {

template <class Final, class Base>
Final& checked_cast(Base& b) {
  static_assert(std::is_final_v<Final> && std::is_polymorphic_v<Base>);
  DUNLIN_INVARIANT(typeid(b) == typeid(Final));
  return static_cast<Final&>(b);
}

// Null stays null.
template <class Final, class Base>
Final* checked_cast(Base* b) {
  return b ? &checked_cast<Final>(*b) : nullptr;
}

}  // namespace dunlin
