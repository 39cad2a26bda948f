#include "broker/node/process/file_watch.hpp"

#include <sys/stat.h>

namespace dunlin {

bool file_watch::changed() {
  std::string now = stamp();
  same_ = now == last_ ? same_ + 1 : 0;
  last_ = std::move(now);
  if (last_.empty() || last_ == told_ || same_ < looks_at_rest) return false;
  told_ = last_;
  return true;
}

std::string file_watch::stamp() const {
  struct stat s {};
  if (::stat(file_.c_str(), &s) != 0) return {};
  return std::to_string(s.st_ino) + '/' + std::to_string(s.st_size) + '/' +
         std::to_string(s.st_mtim.tv_sec) + '.' + std::to_string(s.st_mtim.tv_nsec);
}

}  // namespace dunlin
