// The file COMMITTED in a database's directory: how much of the database is known to be on the
// disk. Private to storage/.
//
// A truncated or deleted log looks like one that had no more records, and the deletions in the
// missing part would be undone silently. The mark tells the two apart. It is written after the sync
// that it describes and is never synced itself, so a power failure can leave it behind but never
// ahead.
#pragma once

#include <rocksdb/listener.h>

#include <cstdint>
#include <filesystem>
#include <map>
#include <mutex>
#include <optional>
#include <string>

namespace dunlin::storage {

struct committed {
  uint64_t sequence = 0;                      // of the last synced write
  uint64_t manifest = 0, manifest_bytes = 0;  // its file number, and its synced size
  uint64_t oldest_log = 0;  // which a MANIFEST of exactly that size needs; 0: only the newest
};

// Nothing: the file is missing or damaged.
std::optional<committed> read_commit_mark(const std::string& directory);

// By their numbers. `extension`: ".log" or ".sst".
std::map<uint64_t, std::filesystem::path> numbered_files(const std::string& directory,
                                                         const char* extension);
// Of a name such as "MANIFEST-000005"; 0 for any other name.
uint64_t manifest_number(const std::string& name);

// Any thread. A failed write is ignored, since it only leaves the mark behind.
class commit_mark : public rocksdb::EventListener {
 public:
  explicit commit_mark(std::string directory) : directory_(std::move(directory)) {}
  commit_mark(const commit_mark&) = delete;
  commit_mark& operator=(const commit_mark&) = delete;
  ~commit_mark() override;

  void note_opened(rocksdb::DB& db);
  void note_synced(uint64_t sequence);

  void OnFlushCompleted(rocksdb::DB* db, const rocksdb::FlushJobInfo&) override { note_files(*db); }
  void OnCompactionCompleted(rocksdb::DB* db, const rocksdb::CompactionJobInfo&) override {
    note_files(*db);
  }

 private:
  void note_files(rocksdb::DB& db);
  void write();

  const std::string directory_;
  std::mutex mutex_;
  committed now_;
  int fd_ = -1;
};

}  // namespace dunlin::storage
