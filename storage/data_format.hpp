// The form of everything in node.data_dir, as one number in the file `format`. A program that knows
// only older forms must not touch the data: it would take for damaged what it cannot read.
//
//   if (auto s = storage::check_format("data"); !s.ok()) return s;   // before anything is opened
//   replace_file("data/format", storage::format_line);
//
// Raise the number when this program stores something that the last release would misread, and name
// the first version that reads it. Versions 0.1 and 0.2 have no such file: they stored form 1.
#pragma once

#include <absl/status/status.h>

#include <string>

namespace dunlin::storage {

inline constexpr int data_format = 2;
inline constexpr const char* format_line = "1 0.3.0\n";
// From the first page of a long queue, until the node stops without any.
inline constexpr const char* paged_format_line = "2 0.9.0\n";
// In a backup that is still being written.
inline constexpr const char* incomplete_line = "incomplete backup\n";

// Reads only. An error names the version that the data needs.
absl::Status check_format(const std::string& data_dir);
bool has_paged_format(const std::string& data_dir);

}  // namespace dunlin::storage
