// The result of a query, in PostgreSQL's binary format. Copies share the data, may go to any
// thread, and keep the fields and their string views valid.
//
//   for (const row r : result) {
//     const int64_t queue = r[0].int64();
//     for (const field filter : r[1].elements()) subscribe(queue, filter.bytes());
//   }
#pragma once

#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "broker/modes/postgresql/client/parameters.hpp"

struct pg_result;

namespace dunlin::postgresql {

// A column of a row, or an element of an array. NULL reads as false, 0 or empty.
class field {
 public:
  field() = default;
  explicit field(std::string_view encoded) : encoded_(encoded), is_null_(false) {}

  bool is_null() const { return is_null_; }
  bool boolean() const { return !encoded_.empty() && encoded_[0] != 0; }
  // Both read smallint, int and bigint.
  int32_t int32() const { return static_cast<int32_t>(int64()); }
  int64_t int64() const {
    uint64_t value = !encoded_.empty() && (encoded_[0] & 0x80) != 0 ? UINT64_MAX : 0;
    for (const char c : encoded_) value = value << 8 | static_cast<uint8_t>(c);
    return static_cast<int64_t>(value);
  }
  std::string_view bytes() const { return encoded_; }  // of bytea or text
  key uuid() const;
  std::vector<field> elements() const;  // of a one-dimensional array

 private:
  std::string_view encoded_;
  bool is_null_ = true;
};

// Also its own iterator.
class row {
 public:
  row(const pg_result* result, int number) : result_(result), number_(number) {}
  field operator[](int column) const;

  row operator*() const { return *this; }
  void operator++() { ++number_; }
  bool operator==(const row&) const = default;

 private:
  const pg_result* result_;
  int number_;
};

class rows {
 public:
  rows() = default;
  explicit rows(pg_result* owned);

  size_t size() const { return static_cast<size_t>(size_); }
  bool empty() const { return size_ == 0; }
  size_t memory_bytes() const;
  row operator[](size_t number) const { return {result_.get(), static_cast<int>(number)}; }
  row begin() const { return {result_.get(), 0}; }
  row end() const { return {result_.get(), size_}; }

 private:
  std::shared_ptr<pg_result> result_;
  int size_ = 0;
};

}  // namespace dunlin::postgresql
