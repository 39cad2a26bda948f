// Damages the files of a closed database, as a disk that forgets does.
#pragma once

#include <filesystem>
#include <fstream>
#include <string>

namespace dunlin::storage {

// The biggest file whose name contains the text.
inline std::string biggest_file(const std::string& folder, const std::string& text) {
  std::string found;
  uintmax_t most = 0;
  for (const auto& file : std::filesystem::directory_iterator(folder)) {
    if (!file.is_regular_file() || file.file_size() < most) continue;
    if (file.path().filename().string().find(text) == std::string::npos) continue;
    most = file.file_size();
    found = file.path().string();
  }
  return found;
}

// Changes the byte at this part (0 to 1) of the file.
inline void damage(const std::string& file, double part = 0.5) {
  const auto at =
      static_cast<std::streamoff>(part * static_cast<double>(std::filesystem::file_size(file)));
  std::fstream f(file, std::ios::in | std::ios::out | std::ios::binary);
  f.seekg(at);
  const char was = static_cast<char>(f.get());
  f.seekp(at);
  f.put(static_cast<char>(was ^ 0x55));
}

}  // namespace dunlin::storage
