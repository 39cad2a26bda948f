// A RocksDB database on disk: opens it, writes to it, opens it again after a failed write, and
// words errors so that an operator knows what to do. It repairs damaged files by itself only within
// database_options::accepted; otherwise it changes nothing and names the command that accepts the
// loss. Every part of the node that keeps data uses this class.
//
//   storage::database db({.path = "data/sessions",
//                         .name = "session store",
//                         .families = {{"default", 64 << 20}, {"wills", 1 << 20}}});
//   if (absl::Status s = db.open(); !s.ok()) return s;
//   rocksdb::WriteBatch batch;
//   batch.Put(db.family(1), "client-7", "the will");
//   absl::Status stored = db.write(batch, /*durable=*/true);
//   std::string value;
//   rocksdb::Status found = db->Get({}, db.family(1), "client-7", &value);
//
// One thread writes (storage/group_commit.hpp is made for it) and calls everything here except
// lock_for_reading(), which is for the others.
#pragma once

#include <absl/status/status.h>
#include <absl/status/statusor.h>
#include <rocksdb/db.h>
#include <rocksdb/write_batch.h>

#include <chrono>
#include <functional>
#include <memory>
#include <shared_mutex>
#include <string>
#include <string_view>
#include <vector>

#include "proto/config.pb.h"

namespace dunlin::storage {

struct column_family {
  std::string name;           // RocksDB wants the first one to be called "default"
  size_t write_buffer_bytes;  // in memory until RocksDB writes them to a file of their own
  bool read_by_key = false;   // mostly single keys at random, and not many in their order
  // Keys are overwritten or deleted out of order. Bloom filters then tell a repair which older
  // records an unreadable block has outdated.
  bool filtered = true;
};

// What a repair may lose. Each includes those before it.
enum class accepted_loss : uint8_t {
  none,         // a lost record could be a revocation
  blocks,       // the records in unreadable blocks of tables
  log_records,  // unreadable writes, whose deletions are undone: for at-least-once queues
  any,          // whole files: only when an operator asks for it
};

class commit_mark;
struct database_files;

struct database_options {
  std::string path;
  std::string name;  // begins every error text: "spool", "queue"
  std::vector<column_family> families;
  proto::Store sync = {};       // when a durable write reaches the disk
  rocksdb::Env* env = nullptr;  // tests give a file system with faults
  accepted_loss accepted = accepted_loss::blocks;
  // Each open() reports a repair again, until the owner calls take_repair_note().
  bool keeps_repair_note = false;
};

// Limits the write buffers of all databases of the process to a part of `memory_bytes`.
void fit_write_buffers_into(uint64_t memory_bytes);

// The column families of a closed database, in their order. Empty: its files do not tell.
std::vector<column_family> families_in(const std::string& path);

class database {
 public:
  using clock = std::chrono::steady_clock;

  explicit database(database_options options) : options_(std::move(options)) {}
  database(const database&) = delete;
  database& operator=(const database&) = delete;
  ~database() { close(); }

  // Creates what does not exist yet, and repairs damaged files, which takes a while when there is
  // much data. A write that a crash cut off was never confirmed: it is no damage.
  absl::Status open();
  // For `dunlin store repair`, instead of open(): reads every block, and repairs the database if it
  // is damaged. Returns whether it was.
  absl::StatusOr<bool> repair_if_damaged();
  // What the repairs of this object have lost, as sentences.
  const std::vector<std::string>& losses() const { return losses_; }

  rocksdb::DB* operator->() const { return db_.get(); }
  // By its place in database_options::families. Another pointer after recover().
  rocksdb::ColumnFamilyHandle* family(size_t index) const { return families_[index]; }

  // All of the batch or nothing. durable: the batch survives a power cut as database_options::sync
  // says; otherwise it survives only the end of this process.
  absl::Status write(rocksdb::WriteBatch& batch, bool durable);

  // False: less than store.reserve_bytes is free, and the caller should write nothing new. The
  // reserve is for deletions, and for the next start. Cheap enough for every write.
  bool has_room();

  // Has RocksDB write its buffers to tables in the background, so that deletions free space.
  void begin_flush();

  // With store.sync: interval, syncs what write() has left unsynced for an interval. Returns when
  // the caller has to call again; clock::time_point::max() when everything is synced.
  clock::time_point sync_when_due();

  // Words the error of a read, as error() does. Damaged files become the database's fault.
  absl::Status read_error(std::string_view what_failed, const rocksdb::Status& reason);
  // The same for an error that error() has worded: DataLoss means damaged files.
  void check(const absl::Status& read);
  // True when damaged files were repaired, by this object or by a command before open(): any
  // record may be missing.
  bool was_repaired() const { return repaired_; }

  // The failure since which the database takes no more writes.
  const absl::Status& fault() const { return fault_; }
  // Does nothing without a fault. Otherwise it opens the database again, at most twice a second,
  // and returns the fault that is left. It repairs damaged files before. `reload` then reads what
  // the caller keeps in memory. While the disk is full, the database stays open for reading.
  absl::Status recover(const std::function<absl::Status()>& reload = {});

  // The database stays open while the caller keeps the lock. An error when it could not be opened
  // again after a fault.
  absl::StatusOr<std::shared_lock<std::shared_mutex>> lock_for_reading() const;

  // For the operator: which database, what failed ("cannot be read"), RocksDB's reason, a hint.
  absl::Status error(std::string_view what_failed, const rocksdb::Status& reason) const;

 private:
  void close();
  database_files files() const;
  rocksdb::Status open_files();
  rocksdb::Status sync_log();
  void open_for_reading();
  absl::Status repair_files(std::string_view reason);

  database_options options_;
  std::unique_ptr<rocksdb::DB> db_;
  std::vector<rocksdb::ColumnFamilyHandle*> families_;
  mutable std::shared_mutex opening_;  // held alone while the database is opened again
  absl::Status fault_;
  std::shared_ptr<commit_mark> mark_;
  std::vector<std::string> losses_;
  bool repaired_ = false;
  bool needs_operator_ = false;  // a repair was refused, and would be again
  bool has_room_ = true;
  uint64_t written_bytes_ = 0, room_known_for_bytes_ = 0;  // since has_room() asked the disk
  clock::time_point room_known_until_;
  bool for_reading_ = false;  // it is open, and takes no writes
  clock::time_point retry_at_;
  clock::time_point sync_at_ = clock::time_point::max();
};

}  // namespace dunlin::storage
