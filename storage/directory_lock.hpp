// An advisory lock on a directory, which tells a running tool's temporary files from those of a
// killed one. Unlike a process ID, it also works across containers.
//
//   const storage::directory_flock lock(path);
//   if (lock.try_exclusive()) remove_leftovers(path);
#pragma once

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <string>
#include <utility>

namespace dunlin::storage {

class directory_flock {
 public:
  explicit directory_flock(std::string path)
      : path_(std::move(path)), fd_(::open(path_.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC)) {}
  directory_flock(const directory_flock&) = delete;
  directory_flock& operator=(const directory_flock&) = delete;
  ~directory_flock() {
    if (fd_ >= 0) ::close(fd_);
  }

  // Both succeed on a file system without locks.
  bool try_shared() const { return try_lock(LOCK_SH); }
  bool try_exclusive() const { return try_lock(LOCK_EX) && is_at_path(); }

 private:
  bool try_lock(int kind) const {
    return ::flock(fd_, kind | LOCK_NB) == 0 || errno != EWOULDBLOCK;
  }
  // The previous holder may have removed or renamed the directory.
  bool is_at_path() const {
    struct stat held = {}, named = {};
    return ::fstat(fd_, &held) == 0 && ::stat(path_.c_str(), &named) == 0 &&
           held.st_ino == named.st_ino;
  }

  const std::string path_;
  const int fd_;
};

}  // namespace dunlin::storage
