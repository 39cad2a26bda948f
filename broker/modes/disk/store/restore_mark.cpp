#include "broker/modes/disk/store/restore_mark.hpp"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <system_error>

namespace dunlin::store {
namespace {

std::string restore_mark_of(const std::string& path) { return path + ".restored"; }

absl::Status mark_error(const std::string& file) {
  const int code = errno;
  return absl::UnavailableError(file + ": " + std::generic_category().message(code));
}

absl::Status open_and_sync(const std::string& file, int flags) {
  const int fd = ::open(file.c_str(), flags | O_RDONLY | O_CLOEXEC, 0644);
  if (fd < 0) return mark_error(file);
  // Some file systems cannot sync directories.
  auto s = ::fsync(fd) == 0 || errno == EINVAL ? absl::OkStatus() : mark_error(file);
  ::close(fd);
  return s;
}

absl::Status sync_parent_of(const std::string& path) {
  return open_and_sync(std::filesystem::path(path).parent_path() / ".", O_DIRECTORY);
}

}  // namespace

bool has_restore_mark(const std::string& path) {
  return ::access(restore_mark_of(path).c_str(), F_OK) == 0;
}

absl::Status add_restore_mark(const std::string& path) {
  if (!has_restore_mark(path))
    if (auto s = open_and_sync(restore_mark_of(path), O_CREAT | O_NOFOLLOW); !s.ok()) return s;
  return sync_parent_of(path);
}

absl::Status remove_restore_mark(const std::string& path) {
  const std::string file = restore_mark_of(path);
  return ::unlink(file.c_str()) == 0 ? sync_parent_of(path) : mark_error(file);
}

}  // namespace dunlin::store
