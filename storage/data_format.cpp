#include "storage/data_format.hpp"

#include <absl/strings/str_cat.h>

#include <fstream>

namespace dunlin::storage {

absl::Status check_format(const std::string& data_dir) {
  const std::string path = data_dir + "/format";
  std::ifstream in(path);
  if (!in) return absl::OkStatus();  // a new folder, or that of version 0.1 or 0.2
  if (std::string line; std::getline(std::ifstream(path), line) && line + '\n' == incomplete_line)
    return absl::DataLossError(data_dir + ": is an incomplete backup. Hint: use another backup");
  int found = 0;
  std::string since;
  if (!(in >> found >> since) || found < 1)
    return absl::DataLossError(absl::StrCat(
        path,
        ": is damaged. It records which versions can read this directory. Hint: if that is this "
        "version, write \"1 0.3.0\" into it"));
  if (found <= data_format) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat(data_dir, ": was written by dunlin ", since,
                   " or later, and needs it. Nothing was changed. Hint: install that version, or "
                   "give this one another node.data_dir"));
}

bool has_paged_format(const std::string& data_dir) {
  std::string line;
  return std::getline(std::ifstream(data_dir + "/format"), line) &&
         line + '\n' == paged_format_line;
}

}  // namespace dunlin::storage
