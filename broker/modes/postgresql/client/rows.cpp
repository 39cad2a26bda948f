// The members that call libpq are in connection.cpp.
#include "broker/modes/postgresql/client/rows.hpp"

#include <algorithm>

namespace dunlin::postgresql {

key field::uuid() const {
  key k{};
  std::copy_n(encoded_.begin(), std::min(encoded_.size(), k.size()), k.begin());
  return k;
}

std::vector<field> field::elements() const {
  std::vector<field> all;
  if (encoded_.size() < wire::array_header_bytes) return all;  // an empty array has no dimension
  std::string_view left = encoded_.substr(wire::array_header_bytes);
  while (left.size() >= 4) {
    const int32_t length = field(left.substr(0, 4)).int32();
    left.remove_prefix(4);
    all.push_back(length < 0 ? field() : field(left.substr(0, static_cast<size_t>(length))));
    left.remove_prefix(all.back().bytes().size());
  }
  return all;
}

}  // namespace dunlin::postgresql
