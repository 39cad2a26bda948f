#include "storage/commit_mark.hpp"

#include <fcntl.h>
#include <rocksdb/db.h>
#include <unistd.h>

#include <cstdlib>
#include <fstream>
#include <vector>

#include "base/bytes.hpp"
#include "base/stable_hash.hpp"

namespace dunlin::storage {
namespace {

// It sorts before CURRENT and MANIFEST, so a backup copies it before what it describes.
constexpr const char* mark_name = "/COMMITTED";

std::string encode_mark(const committed& c) {
  std::string bytes;
  for (const uint64_t n : {c.sequence, c.manifest, c.manifest_bytes, c.oldest_log})
    put_number(bytes, n);
  put_number(bytes, uint64_t{stable_hash(bytes)});
  return bytes;
}

}  // namespace

std::optional<committed> read_commit_mark(const std::string& directory) {
  std::string bytes = encode_mark({});
  if (!std::ifstream(directory + mark_name, std::ios::binary).read(bytes.data(), bytes.size()))
    return {};
  byte_reader in{bytes};
  const committed c{in.number<uint64_t>(), in.number<uint64_t>(), in.number<uint64_t>(),
                    in.number<uint64_t>()};
  if (encode_mark(c) != bytes) return {};
  return c;
}

std::map<uint64_t, std::filesystem::path> numbered_files(const std::string& directory,
                                                         const char* extension) {
  std::map<uint64_t, std::filesystem::path> found;
  std::error_code none;
  for (const auto& file : std::filesystem::directory_iterator(directory, none))
    if (const uint64_t number = std::strtoull(file.path().stem().c_str(), nullptr, 10);
        number != 0 && file.path().extension() == extension)
      found[number] = file.path();
  return found;
}

uint64_t manifest_number(const std::string& name) {
  constexpr std::string_view prefix = "MANIFEST-";
  return name.starts_with(prefix) ? std::strtoull(name.c_str() + prefix.size(), nullptr, 10) : 0;
}

commit_mark::~commit_mark() {
  if (fd_ >= 0) ::close(fd_);
}

void commit_mark::note_opened(rocksdb::DB& db) {
  note_files(db);
  const std::lock_guard lock(mutex_);
  fd_ = ::open((directory_ + mark_name).c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
  now_.sequence = db.GetLatestSequenceNumber();  // opening has turned the logs into tables
  write();
}

void commit_mark::note_synced(uint64_t sequence) {
  const std::lock_guard lock(mutex_);
  now_.sequence = sequence;
  write();
}

void commit_mark::note_files(rocksdb::DB& db) {
  const std::lock_guard lock(mutex_);
  std::vector<std::string> live;
  uint64_t manifest_bytes = 0, first_needed = 0;
  if (!db.GetLiveFiles(live, &manifest_bytes, false).ok() ||
      !db.GetIntProperty(rocksdb::DB::Properties::kMinLogNumberToKeep, &first_needed))
    return;
  for (const std::string& name : live)
    if (const uint64_t number = manifest_number(name.substr(1))) now_.manifest = number;
  now_.manifest_bytes = manifest_bytes;
  // A power failure may take the newest log away. Older ones were there when the flush synced.
  const auto logs = numbered_files(directory_, ".log");
  const auto oldest = logs.lower_bound(first_needed);
  const bool is_closed =
      first_needed != 0 && oldest != logs.end() && std::next(oldest) != logs.end();
  now_.oldest_log = is_closed ? oldest->first : 0;
  write();
}

void commit_mark::write() {
  if (fd_ < 0) return;
  const std::string bytes = encode_mark(now_);
  [[maybe_unused]] const ssize_t written = ::pwrite(fd_, bytes.data(), bytes.size(), 0);
}

}  // namespace dunlin::storage
