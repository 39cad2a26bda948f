// Turns a list of requests into the array parameters of an SQL function. Used by postgresql_store.
#pragma once

#include <functional>
#include <optional>
#include <string_view>
#include <type_traits>
#include <vector>

#include "broker/modes/postgresql/client/parameters.hpp"

namespace dunlin::inbox {

// One array parameter from a member of each element. An empty `Optional` text becomes NULL.
template <class T, bool Optional = false, class Range, class Get>
postgresql::array<T> column(const Range& all, const Get& get) {
  postgresql::array<T> values;
  for (const auto& element : all) {
    decltype(auto) value = std::invoke(get, element);
    if constexpr (!std::is_same_v<T, postgresql::bytea>)
      values.push_back(static_cast<T>(value));
    else if (Optional && value.empty())
      values.push_null();
    else
      values.push_back(std::string_view(value));
  }
  return values;
}

template <class T>
postgresql::array<T> column(const std::vector<T>& all) {
  return column<T>(all, std::identity());
}

template <class T, class Element>
postgresql::array<T> nullable_column(const std::vector<Element>& all,
                                     std::optional<T> Element::*member) {
  postgresql::array<T> values;
  for (const Element& e : all) e.*member ? values.push_back(*(e.*member)) : values.push_null();
  return values;
}

}  // namespace dunlin::inbox
