// The arguments of an SQL function, in PostgreSQL's binary format. Users' text reaches the database
// only this way.
//
//   array<key> ids;
//   array<bytea> heads;
//   for (const auto& s : batch) ids.push_back(key_of(s.client_id)), heads.push_back(s.head);
//   lane.write("claim", parameters(named("ids", std::move(ids)),
//                                  named("heads", std::move(heads))), done);
//
// A lane passes arguments with a name by that name. They follow those without one.
//
// | C++     | bool | int32_t | int64_t | key  | text | bytea | array<T> |
// | SQL     | bool | int     | bigint  | uuid | text | bytea | T[]      |
#pragma once

#include <array>
#include <concepts>
#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace dunlin::postgresql {

// Compares like a uuid in PostgreSQL, so sorted keys are in the database's lock order.
using key = std::array<uint8_t, 16>;
// The first 128 bits of the SHA-256 of `name`.
key key_of(std::string_view name);

// Valid UTF-8 without NUL. Anything that a client has sent is safer as bytea.
struct text {
  std::string_view value;
};
struct bytea {
  std::string_view value;
};

namespace wire {

// The OIDs of a type and of its array, from pg_type.
template <class T>
inline constexpr std::pair<uint32_t, uint32_t> oids{};
template <>
inline constexpr std::pair<uint32_t, uint32_t> oids<bool>{16, 1000};
template <>
inline constexpr std::pair<uint32_t, uint32_t> oids<bytea>{17, 1001};
template <>
inline constexpr std::pair<uint32_t, uint32_t> oids<int64_t>{20, 1016};
template <>
inline constexpr std::pair<uint32_t, uint32_t> oids<int32_t>{23, 1007};
template <>
inline constexpr std::pair<uint32_t, uint32_t> oids<text>{25, 1009};
template <>
inline constexpr std::pair<uint32_t, uint32_t> oids<key>{2950, 2951};

template <class T>
concept scalar = (oids<T>.first != 0);
template <class T>
concept string = std::same_as<T, text> || std::same_as<T, bytea>;

// Dimensions, flags, element type, length and lower bound, four bytes each.
inline constexpr size_t array_header_bytes = 20;

inline void store(char* at, uint32_t value) {
  value = __builtin_bswap32(value);
  std::memcpy(at, &value, sizeof value);
}

template <scalar T>
void append(std::string& out, const T& v) {
  if constexpr (string<T>) {
    out.append(v.value);
  } else if constexpr (std::same_as<T, key>) {
    out.append(reinterpret_cast<const char*>(v.data()), v.size());
  } else {
    const uint64_t big_endian = __builtin_bswap64(static_cast<uint64_t>(v));
    out.append(reinterpret_cast<const char*>(&big_endian) + sizeof big_endian - sizeof v, sizeof v);
  }
}

}  // namespace wire

// A one-dimensional array that is encoded as it grows.
template <wire::scalar T>
class array {
 public:
  void push_back(const T& value) {
    const size_t at = begin_element();
    wire::append(encoded_, value);
    end_element(at);
  }
  void push_back(std::string_view value) requires wire::string<T> { push_back(T{value}); }
  // Adds the element that `write(std::string&)` appends to its argument, without a copy.
  template <class F>
  requires wire::string<T>
  void emplace_back(const F& write) {
    const size_t at = begin_element();
    write(encoded_);
    end_element(at);
  }
  void push_null() {
    const size_t at = begin_element();
    wire::store(&encoded_[at], UINT32_MAX);
    has_null_ = true;
  }

  size_t size() const { return size_; }
  bool empty() const { return size_ == 0; }
  size_t bytes() const { return encoded_.size(); }

  // Leaves the array empty.
  std::string take_encoded() {
    if (encoded_.empty()) encoded_.resize(wire::array_header_bytes);
    const uint32_t header[] = {1, std::exchange(has_null_, false) ? 1U : 0U, wire::oids<T>.first,
                               std::exchange(size_, 0), 1};
    for (size_t i = 0; i < std::size(header); ++i) wire::store(&encoded_[4 * i], header[i]);
    return std::exchange(encoded_, {});
  }

 private:
  size_t begin_element() {
    encoded_.append(size_++ == 0 ? wire::array_header_bytes + 4 : 4, '\0');
    return encoded_.size() - 4;
  }
  void end_element(size_t at) {
    wire::store(&encoded_[at], static_cast<uint32_t>(encoded_.size() - at - 4));
  }

  std::string encoded_;
  uint32_t size_ = 0;
  bool has_null_ = false;
};

class parameters {
 public:
  struct value {
    uint32_t type = 0;
    std::string encoded;
    bool is_null = false;
    std::string_view name = {};  // a literal
    bool begins_row = false, ends_row = false;
  };

  parameters() = default;
  template <class First, class... Rest>
  requires(!std::same_as<std::remove_cvref_t<First>, parameters>) explicit parameters(
      First&& first, Rest&&... rest) {
    add(std::forward<First>(first));
    (add(std::forward<Rest>(rest)), ...);
  }

  template <wire::scalar T>
  parameters& add(const T& v) {
    values_.push_back({wire::oids<T>.first, {}, false});
    wire::append(values_.back().encoded, v);
    return *this;
  }
  template <class T>
  parameters& add(array<T> v) {
    values_.push_back({wire::oids<T>.second, v.take_encoded(), false});
    return *this;
  }
  parameters& add(value v) {
    values_.push_back(std::move(v));
    return *this;
  }
  parameters& add(parameters more) {
    for (value& v : more.values_) values_.push_back(std::move(v));
    return *this;
  }

  // Returns the values from `first` on, and keeps the others.
  parameters split_off(size_t first) {
    parameters rest;
    for (size_t i = first; i < values_.size(); ++i) rest.values_.push_back(std::move(values_[i]));
    values_.resize(first);
    return rest;
  }

  const std::vector<value>& values() const { return values_; }

 private:
  template <class T>
  friend value named(std::string_view name, T&& argument);
  friend parameters named_row(std::string_view name, parameters fields);

  std::vector<value> values_;
};

template <class T>
parameters::value named(std::string_view name, T&& argument) {
  parameters one(std::forward<T>(argument));
  one.values_[0].name = name;
  return std::move(one.values_[0]);
}

// One argument of a composite type, from its fields in their order. They travel separately, because
// a prepared statement would keep the type's OID after its schema is created again.
inline parameters named_row(std::string_view name, parameters fields) {
  for (parameters::value& field : fields.values_) field.name = {};
  fields.values_.front().name = name;
  fields.values_.front().begins_row = true;
  fields.values_.back().ends_row = true;
  return fields;
}

}  // namespace dunlin::postgresql
