#include "broker/config/path_from.hpp"

#include <filesystem>

namespace dunlin::configuration {

std::string path_from(const place& where, const std::string& key, const std::string& given,
                      std::vector<std::string>& warnings) {
  namespace fs = std::filesystem;
  const fs::path folder = where.line == 0 ? fs::path() : fs::path(where.source).parent_path();
  if (given.empty() || folder.empty() || fs::path(given).is_absolute()) return given;
  std::error_code ec;
  if (fs::exists(folder / given, ec) || !fs::exists(given, ec)) return folder / given;
  warnings.push_back(where.to_string() + ": " + key + ": " + given +
                     " is only in the working directory. Paths are relative to the directory of "
                     "the configuration file: write " +
                     fs::absolute(given, ec).lexically_normal().string());
  return given;
}

}  // namespace dunlin::configuration
