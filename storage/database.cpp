#include "storage/database.hpp"

#include <rocksdb/env.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/listener.h>
#include <rocksdb/options.h>
#include <rocksdb/table.h>
#include <rocksdb/utilities/table_properties_collectors.h>
#include <rocksdb/write_buffer_manager.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <optional>
#include <system_error>
#include <utility>

#include "base/log.hpp"
#include "storage/repair.hpp"
#include "storage/repair_count.hpp"
#include "storage/sync_times.hpp"

namespace dunlin::storage {
namespace {

constexpr std::chrono::milliseconds recover_interval{500};
constexpr const char* needs_newer_version =
    "a newer version has written it. Nothing was changed: use that version again";
constexpr const char* not_repaired =
    "its damaged files cannot be repaired. Restore them, or move the directory away";

rocksdb::ColumnFamilyOptions family_options(const column_family& f,
                                            const std::shared_ptr<rocksdb::Cache>& cache) {
  rocksdb::ColumnFamilyOptions options;
  options.write_buffer_size = f.write_buffer_bytes;
  options.max_write_buffer_number = 3;
  options.compression = rocksdb::kLZ4Compression;
  rocksdb::BlockBasedTableOptions table;
  table.block_size = 32 << 10;  // backlogs are read in order
  if (f.read_by_key) {  // a read then unpacks one small block, and not a large one of each file
    constexpr double bits_per_key = 10;
    table.block_size = 4 << 10;
    table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(bits_per_key));
  }
  table.block_cache = cache;
  options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
  // The files of a backlog that was sent hold only deletions. RocksDB compacts such files at once;
  // otherwise they would keep their room on the disk.
  options.table_properties_collector_factories = {
      rocksdb::NewCompactOnDeletionCollectorFactory(256, 128)};
  return options;
}

// Calls f, which writes to the disk and waits for it.
template <class F>
rocksdb::Status synced(F f) {
  const auto began = database::clock::now();
  rocksdb::Status s = f();
  sync_times.add(
      static_cast<uint64_t>(std::chrono::nanoseconds(database::clock::now() - began).count()));
  return s;
}

// RocksDB's own recovery gives up for good when the disk is still full; recover() does not.
struct no_recovery : rocksdb::EventListener {
  void OnErrorRecoveryBegin(rocksdb::BackgroundErrorReason, rocksdb::Status,
                            bool* auto_recovery) override {
    *auto_recovery = false;
  }
};

// RocksDB aborts the process when a full disk takes no more of its file LOG. Faults come back as
// results anyway.
struct no_text_log : rocksdb::Logger {
  using Logger::Logv;
  void Logv(const char*, va_list) override {}
};

std::vector<rocksdb::ColumnFamilyDescriptor> descriptors(const std::vector<column_family>& all) {
  const auto cache = rocksdb::NewLRUCache(16 << 20);
  std::vector<rocksdb::ColumnFamilyDescriptor> wanted;
  wanted.reserve(all.size());
  for (const auto& f : all) wanted.emplace_back(f.name, family_options(f, cache));
  return wanted;
}

// All databases of the process together have so much in memory. Then the largest part goes to a
// file.
constexpr size_t write_buffers_max = 128 << 20;

const std::shared_ptr<rocksdb::WriteBufferManager>& write_buffers() {
  static const auto& shared = *new std::shared_ptr<rocksdb::WriteBufferManager>(
      std::make_shared<rocksdb::WriteBufferManager>(write_buffers_max));
  return shared;
}

using recovery = rocksdb::WALRecoveryMode;

rocksdb::DBOptions db_options(rocksdb::Env* env,
                              recovery mode = recovery::kTolerateCorruptedTailRecords) {
  rocksdb::DBOptions options;
  options.create_if_missing = true;
  options.create_missing_column_families = true;
  options.wal_recovery_mode = mode;
  options.max_total_wal_size = 256 << 20;
  options.write_buffer_manager = write_buffers();
  options.max_open_files = 256;
  options.max_background_jobs = 2;
  options.info_log = std::make_shared<no_text_log>();
  options.stats_dump_period_sec = 0;
  options.bytes_per_sync = 1 << 20;
  options.max_bgerror_resume_count = 0;
  options.listeners.push_back(std::make_shared<no_recovery>());
  if (env) options.env = env;
  return options;
}

// Whether nothing that can be read follows the first damaged record of the logs. A power cut leaves
// them so. Otherwise a repair keeps more.
bool only_the_end_is_torn(const database_options& o) {
  const auto last_record = [&o](recovery mode) -> std::optional<uint64_t> {
    std::vector<rocksdb::ColumnFamilyHandle*> handles;
    rocksdb::DB* opened = nullptr;
    if (!rocksdb::DB::OpenForReadOnly(db_options(o.env, mode), o.path, descriptors(o.families),
                                      &handles, &opened)
             .ok())
      return {};
    const std::unique_ptr<rocksdb::DB> db{opened};
    for (auto* h : handles) db->DestroyColumnFamilyHandle(h);
    return db->GetLatestSequenceNumber();
  };
  const auto before = last_record(recovery::kPointInTimeRecovery);
  return before && before == last_record(recovery::kSkipAnyCorruptedRecords);
}

// RocksDB names each damaged file but its logs.
bool names_a_file(const rocksdb::Status& s) {
  const std::string text = s.ToString();
  return std::ranges::any_of(std::array{".sst", "MANIFEST", "CURRENT"}, [&](const char* name) {
    return text.find(name) != std::string::npos;
  });
}

std::string logs_in(const std::string& path) {
  std::error_code fault;
  std::string all;
  for (const auto& file : std::filesystem::directory_iterator(path, fault))
    if (file.path().extension() == ".log") all += (all.empty() ? "" : " ") + file.path().string();
  return all;
}

// RocksDB calls it a corruption when it does not know the form of a table.
bool is_of_newer_version(const rocksdb::Status& s) {
  return s.ToString().find("unsupported format_version") != std::string::npos;
}

// RocksDB aborts the process when the disk is full while it opens a database: it writes what its
// logs have into tables.
rocksdb::Status room_to_open(const std::string& path) {
  std::error_code fault;
  uint64_t needed = 1 << 20;
  for (const auto& file : std::filesystem::directory_iterator(path, fault))
    if (file.path().extension() == ".log") needed += file.file_size(fault);
  const auto space = std::filesystem::space(path, fault);
  if (fault || space.available >= needed) return rocksdb::Status::OK();
  return rocksdb::Status::NoSpace(std::to_string((needed >> 20) + 1) + " MiB must be free");
}

}  // namespace

absl::Status database::open() {
  std::error_code fault;
  std::filesystem::create_directories(options_.path, fault);
  if (fault) {
    return absl::UnavailableError(options_.name + " " + options_.path + ": cannot be created: " +
                                  fault.message() + " (check node.data_dir and its permissions)");
  }
  auto s = open_files();
  if (is_of_newer_version(s)) return error(needs_newer_version, s);
  if (s.IsCorruption() || s.ToString().find("No such file") != std::string::npos) {
    s = repair_files(s.ToString());
    if (s.ok()) s = open_files();
  }
  if (s.ok()) return absl::OkStatus();
  return error(s.IsCorruption() ? not_repaired : "cannot be opened", s);
}

rocksdb::Status database::open_files() {
  if (auto s = room_to_open(options_.path); !s.ok()) return s;
  if (const std::string name = cut_manifest(options_.path); !name.empty())
    return rocksdb::Status::Corruption(options_.path + "/" + name, "it ends within a record");
  const auto open = [this](recovery mode) {
    rocksdb::DB* opened = nullptr;
    auto s = rocksdb::DB::Open(db_options(options_.env, mode), options_.path,
                               descriptors(options_.families), &families_, &opened);
    db_.reset(opened);
    return s;
  };
  auto s = open(recovery::kAbsoluteConsistency);
  if (!s.IsCorruption() || is_of_newer_version(s)) return s;
  const std::string logs = logs_in(options_.path);
  if (!names_a_file(s) && logs_end_whole(options_.path))
    return rocksdb::Status::Corruption(logs, s.ToString());
  s = open(recovery::kTolerateCorruptedTailRecords);
  if (s.IsCorruption() && only_the_end_is_torn(options_)) s = open(recovery::kPointInTimeRecovery);
  if (s.IsCorruption() && !names_a_file(s)) return rocksdb::Status::Corruption(logs, s.ToString());
  if (!s.ok()) return s;
  log::warn("database_end_torn",
            {{"database", options_.name},
             {"files", logs},
             {"hint",
              "if the node or its machine has ended during a write, that write was not confirmed. "
              "Otherwise the newest records are lost"}});
  return s;
}

// The disk may be full, and what it has can still be read.
void database::open_for_reading() {
  rocksdb::DB* opened = nullptr;
  for_reading_ = rocksdb::DB::OpenForReadOnly(db_options(options_.env), options_.path,
                                              descriptors(options_.families), &families_, &opened)
                     .ok();
  db_.reset(opened);
}

rocksdb::Status database::repair_files(std::string_view reason) {
  log::error("database_damaged", {{"database", options_.name}, {"reason", reason}});
  auto s = repair(options_.path, db_options(options_.env), descriptors(options_.families));
  repaired_ = true;
  ++repair_count;
  if (s.ok()) {
    log::warn("database_repaired",
              {{"database", options_.name},
               {"hint", "all that could be read is kept. The damaged files are in " +
                            options_.path + "/lost; delete them when you do not need them"}});
  }
  return s;
}

void database::close() {
  if (!db_) return;
  for (auto* family : families_) db_->DestroyColumnFamilyHandle(family);
  families_.clear();
  for_reading_ = false;
  if (fault_.ok()) db_->SyncWAL();  // RocksDB does not allow it after a failed write
  db_->Close();
  db_.reset();
}

absl::Status database::write(rocksdb::WriteBatch& batch, bool durable) {
  if (!fault_.ok()) return fault_;
  rocksdb::WriteOptions how;
  how.sync = durable && options_.sync.sync() == proto::Store::ALWAYS;
  const auto write = [&] { return db_->Write(how, &batch); };
  if (auto s = how.sync ? synced(write) : write(); !s.ok()) {
    retry_at_ = clock::now() + recover_interval;
    return fault_ = error("cannot be written", s);
  }
  if (durable && options_.sync.sync() == proto::Store::INTERVAL &&
      sync_at_ == clock::time_point::max()) {
    sync_at_ = clock::now() + std::chrono::milliseconds(options_.sync.interval_ms());
  }
  return absl::OkStatus();
}

database::clock::time_point database::sync_when_due() {
  if (fault_.ok() && clock::now() >= sync_at_) {
    sync_at_ = clock::time_point::max();
    if (auto s = synced([this] { return db_->SyncWAL(); }); !s.ok())
      fault_ = error("cannot be synced", s);
  }
  return fault_.ok() ? sync_at_ : clock::time_point::max();
}

absl::Status database::recover(const std::function<absl::Status()>& reload) {
  if (fault_.ok() || clock::now() < retry_at_) return fault_;
  retry_at_ = clock::now() + recover_interval;
  if (for_reading_ && !room_to_open(options_.path).ok()) return fault_;
  const std::unique_lock alone(opening_);
  close();
  sync_at_ = clock::time_point::max();
  rocksdb::Status repaired;
  if (absl::IsDataLoss(fault_)) repaired = repair_files(std::string(fault_.message()));
  fault_ = repaired.ok() ? open() : error(not_repaired, repaired);
  if (fault_.ok() && reload) fault_ = reload();
  if (!db_) open_for_reading();
  retry_at_ = clock::now() + recover_interval;
  return fault_;
}

absl::StatusOr<std::shared_lock<std::shared_mutex>> database::lock_for_reading() const {
  std::shared_lock open(opening_);
  if (db_) return open;
  return absl::UnavailableError(options_.name + " " + options_.path + ": its disk fails");
}

absl::Status database::read_error(std::string_view what_failed, const rocksdb::Status& reason) {
  auto e = error(what_failed, reason);
  check(e);
  return e;
}

void database::check(const absl::Status& read) {
  if (!absl::IsDataLoss(read) || !fault_.ok()) return;
  fault_ = read;
  retry_at_ = clock::now();
}

absl::Status database::error(std::string_view what_failed, const rocksdb::Status& reason) const {
  const auto why = reason.ToString();
  if (why.find("/LOCK") != std::string::npos)
    return absl::UnavailableError(
        options_.name + " " + options_.path +
        ": another node uses this directory. Stop it, or give each node its own node.data_dir");
  const auto text =
      options_.name + " " + options_.path + ": " + std::string(what_failed) + ": " + why;
  if (reason.IsNoSpace() || why.find("No space left") != std::string::npos) {
    return absl::ResourceExhaustedError(text + " (free some space on this disk)");
  }
  if (reason.IsCorruption() && !is_of_newer_version(reason)) return absl::DataLossError(text);
  return absl::UnavailableError(text);
}

}  // namespace dunlin::storage
