// Finds out whether a closed database is damaged, before any file changes. Private to storage/.
//
// It must come before RocksDB opens the database for writing, which deletes every file that the
// MANIFEST does not name and every log that it has read a part of.
#pragma once

#include <rocksdb/db.h>

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace dunlin::storage {

struct database_files {
  std::string path = {};
  rocksdb::DBOptions options = {};
  std::vector<rocksdb::ColumnFamilyDescriptor> families = {};
  bool syncs = true;  // false: acknowledged writes may lie beyond the commit mark
};

// An open database that closes itself.
struct open_database {
  open_database() = default;
  open_database(const open_database&) = delete;
  open_database& operator=(const open_database&) = delete;
  ~open_database() {
    for (auto* f : families) db->DestroyColumnFamilyHandle(f).PermitUncheckedError();
    delete db;
  }

  std::unique_ptr<rocksdb::Env> env;
  rocksdb::DB* db = nullptr;
  std::vector<rocksdb::ColumnFamilyHandle*> families;
};

// Holds the file LOCK, as a running node does.
class directory_lock {
 public:
  explicit directory_lock(const database_files& f)
      : env_(f.options.env), status_(env_->LockFile(f.path + "/LOCK", &lock_)) {}
  directory_lock(const directory_lock&) = delete;
  directory_lock& operator=(const directory_lock&) = delete;
  ~directory_lock() {
    if (status_.ok()) env_->UnlockFile(lock_).PermitUncheckedError();
  }
  const rocksdb::Status& status() const { return status_; }

 private:
  rocksdb::Env* const env_;
  rocksdb::FileLock* lock_ = nullptr;
  const rocksdb::Status status_;
};

// A corrupt or missing file, as opposed to an error that may pass, or a format of a newer RocksDB.
bool is_damage(const rocksdb::Status& s);
bool is_of_newer_version(const rocksdb::Status& s);

// Checks CURRENT and MANIFEST, and opens the tables for reading, without the logs. `strict`: a
// table that cannot be opened is an error now, and not only when it is read.
rocksdb::Status open_tables(const database_files& f, bool strict, open_database& into);

struct log_report {
  rocksdb::Status status = {};  // Corruption: acknowledged writes are missing
  std::string damaged = {};     // the first log with unreadable bytes, which may be a torn end
};
// Reads the logs that `tables` still needs; all logs if it is null. `take` gets each readable write
// batch. `after_gap`: earlier writes are missing.
log_report read_logs(const database_files& f, rocksdb::DB* tables,
                     const std::function<void(std::string_view, bool after_gap)>& take = {});

// OK for a new database. It reads the data blocks of tables only with `every_block`.
log_report examine(const database_files& f, bool every_block);

// Deletes what an interrupted compaction has left, as opening for writing would, but needs no free
// space. Does nothing if the database is damaged or in use.
void remove_unused_tables(const database_files& f);

}  // namespace dunlin::storage
