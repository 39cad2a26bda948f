#include "broker/guard/ban_writer.hpp"

#include <absl/strings/str_cat.h>
#include <fcntl.h>
#include <pthread.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <cstdio>
#include <cstring>
#include <fstream>
#include <tuple>
#include <utility>

#include "base/log.hpp"

namespace dunlin::guard {
namespace {

constexpr std::chrono::seconds soon{1};

absl::Status failed(const std::string& path, const char* what) {
  return absl::UnavailableError(absl::StrCat(path, ": cannot be ", what, ": ", std::strerror(errno),
                                             ". Hint: check the disk that holds node.data_dir"));
}

bool write_all(int fd, std::string_view s) {
  while (!s.empty()) {
    const ssize_t n = ::write(fd, s.data(), s.size());
    if (n < 0 && errno == EINTR) continue;
    if (n <= 0) return false;
    s.remove_prefix(static_cast<size_t>(n));
  }
  return true;
}

void sync_folder_of(const std::string& path) {
  const size_t slash = path.rfind('/');
  const std::string folder = slash == std::string::npos ? "." : path.substr(0, slash);
  const int fd = ::open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (fd < 0) return;
  ::fsync(fd);
  ::close(fd);
}

// False also if the file is missing, or does not have this size.
bool append_to_file(const std::string& path, size_t bytes, const std::string& text) {
  const int fd = ::open(path.c_str(), O_WRONLY | O_CLOEXEC);
  if (fd < 0) return false;
  const auto end = static_cast<off_t>(bytes);
  const bool has_size = ::lseek(fd, 0, SEEK_END) == end;
  const bool written = has_size && write_all(fd, text) && ::fdatasync(fd) == 0;
  // A full disk must not leave half a line.
  if (has_size && !written) std::ignore = ::ftruncate(fd, end);
  ::close(fd);
  return written;
}

}  // namespace

absl::Status replace_file(const std::string& path, const std::string& text) {
  const std::string beside = path + ".new";
  const int fd = ::open(beside.c_str(), O_CREAT | O_TRUNC | O_WRONLY | O_CLOEXEC, 0600);
  if (fd < 0) return failed(beside, "opened");
  const bool written = write_all(fd, text) && ::fsync(fd) == 0;
  const auto status = written ? absl::OkStatus() : failed(beside, "written");
  ::close(fd);
  if (!written) return status;
  if (::rename(beside.c_str(), path.c_str()) != 0) return failed(path, "replaced");
  sync_folder_of(path);
  return absl::OkStatus();
}

ban_writer::ban_writer(std::string path, std::function<std::string()> text)
    : path_(std::move(path)), text_(std::move(text)), thread_([this] { run(); }) {}

ban_writer::~ban_writer() {
  {
    std::lock_guard lock(mutex_);
    ending_ = true;
  }
  wake_.notify_one();
  thread_.join();
}

void ban_writer::write(done d) {
  {
    std::lock_guard lock(mutex_);
    dirty_ = true;
    waiting_.push_back(std::move(d));
  }
  wake_.notify_one();
}

void ban_writer::append(const std::string& line, done d) {
  {
    std::lock_guard lock(mutex_);
    lines_ += line;
    waiting_.push_back(std::move(d));
  }
  wake_.notify_one();
}

void ban_writer::write_soon() {
  {
    std::lock_guard lock(mutex_);
    dirty_ = true;
  }
  wake_.notify_one();
}

absl::Status ban_writer::store(const std::string& lines, bool is_whole) {
  // bans::open() detects a truncated or deleted file by this size. It is absent during the write,
  // so that a crash leaves no wrong one.
  const std::string size_path = path_ + ".size";
  ::unlink(size_path.c_str());
  const size_t before = std::exchange(file_bytes_, 0);
  if (!is_whole && before > 0 && append_to_file(path_, before, lines)) {
    file_bytes_ = before + lines.size();
  } else {
    const std::string text = text_();
    if (auto s = replace_file(path_, text); !s.ok()) return s;
    file_bytes_ = text.size();
  }
  std::ofstream(size_path) << file_bytes_ << '\n';
  return absl::OkStatus();
}

void ban_writer::run() {
  ::pthread_setname_np(::pthread_self(), "ban-writer");
  std::unique_lock lock(mutex_);
  for (;;) {
    wake_.wait(lock, [this] { return ending_ || dirty_ || !waiting_.empty(); });
    if (waiting_.empty() && dirty_)
      wake_.wait_for(lock, soon, [this] { return ending_ || !waiting_.empty(); });
    if (waiting_.empty() && !dirty_) return;
    std::vector<done> asked;
    asked.swap(waiting_);
    const std::string lines = std::exchange(lines_, {});
    const bool is_whole = std::exchange(dirty_, false);
    lock.unlock();
    const absl::Status s = store(lines, is_whole);
    if (!s.ok()) log::error("bans_not_stored", {{"why", std::string(s.message())}});
    for (const auto& d : asked) d(s);
    lock.lock();
  }
}

}  // namespace dunlin::guard
