#include "storage/database.hpp"

#include <absl/strings/str_join.h>
#include <rocksdb/env.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/listener.h>
#include <rocksdb/options.h>
#include <rocksdb/table.h>
#include <rocksdb/utilities/table_properties_collectors.h>
#include <rocksdb/write_buffer_manager.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <system_error>
#include <utility>

#include "base/log.hpp"
#include "storage/commit_mark.hpp"
#include "storage/examine.hpp"
#include "storage/open_writes.hpp"
#include "storage/repair.hpp"
#include "storage/repair_count.hpp"
#include "storage/sync_times.hpp"
#include "storage/volume.hpp"

namespace dunlin::storage {
namespace {

constexpr std::chrono::milliseconds recover_interval{500};
constexpr const char* needs_newer_version =
    "a newer version has written it. Nothing was changed: use that version again";
constexpr const char* not_repaired =
    ". Nothing was changed. Hint: stop the node, then restore a backup, or run `dunlin store "
    "repair` to accept the loss";

// The logs of each database may take this part of the volume, so that those of all databases fit
// into the tenth that store.reserve_bytes keeps free for turning them into tables.
uint64_t log_bytes_max(const std::string& path) { return share_of_volume(path, 128, 256 << 20); }

rocksdb::ColumnFamilyOptions family_options(const column_family& f, uint64_t log_bytes,
                                            const std::shared_ptr<rocksdb::Cache>& cache) {
  rocksdb::ColumnFamilyOptions options;
  options.write_buffer_size = std::min<uint64_t>(f.write_buffer_bytes, log_bytes);
  options.target_file_size_base = std::min(options.target_file_size_base, log_bytes);
  options.max_bytes_for_level_base = std::min(options.max_bytes_for_level_base, 4 * log_bytes);
  options.max_write_buffer_number = 3;
  options.compression = rocksdb::kLZ4Compression;
  rocksdb::BlockBasedTableOptions table;
  // The default differs between releases of RocksDB, and Debian 12's reads nothing newer. It holds
  // only for new tables: each one records its own format.
  table.format_version = 5;
  table.block_size = 32 << 10;  // backlogs are read in order
  // A read then unpacks one small block, and not a large one of each file.
  if (f.read_by_key) table.block_size = 4 << 10;
  constexpr double bits_per_key = 16;  // one false positive in about 2,000 keys
  if (f.filtered) table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(bits_per_key));
  table.block_cache = cache;
  options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
  // The files of a backlog that was sent hold only deletions. RocksDB compacts such files at once;
  // otherwise they would keep their room on the disk.
  options.table_properties_collector_factories = {
      rocksdb::NewCompactOnDeletionCollectorFactory(256, 128, 0.5)};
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

// All databases of the process together have so much in memory. Then the largest part goes to a
// file.
constexpr size_t write_buffers_max = 128 << 20, write_buffers_min = 16 << 20;

const std::shared_ptr<rocksdb::WriteBufferManager>& write_buffers() {
  static const auto& shared = *new std::shared_ptr<rocksdb::WriteBufferManager>(
      std::make_shared<rocksdb::WriteBufferManager>(write_buffers_max));
  return shared;
}

rocksdb::DBOptions db_options(rocksdb::Env* env, uint64_t log_bytes) {
  rocksdb::DBOptions options;
  options.create_if_missing = true;
  options.create_missing_column_families = true;
  // examine() has made sure that nothing acknowledged lies behind a damaged record.
  options.wal_recovery_mode = rocksdb::WALRecoveryMode::kPointInTimeRecovery;
  options.max_total_wal_size = log_bytes;
  options.max_manifest_file_size = log_bytes / 4;
  options.manifest_preallocation_size = 64 << 10;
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

void fit_write_buffers_into(uint64_t memory_bytes) {
  write_buffers()->SetBufferSize(
      std::clamp<uint64_t>(memory_bytes / 10, write_buffers_min, write_buffers_max));
}

// A truncated MANIFEST names too few, so RocksDB's OPTIONS files are asked as well.
std::vector<column_family> families_in(const std::string& path) {
  std::vector<std::string> names;
  if (!rocksdb::DB::ListColumnFamilies({}, path, &names).ok()) names.clear();
  std::error_code none;
  for (const auto& file : std::filesystem::directory_iterator(path, none)) {
    if (!file.path().filename().string().starts_with("OPTIONS-")) continue;
    constexpr std::string_view section = "[CFOptions \"";
    std::vector<std::string> there;
    std::ifstream in(file.path());
    for (std::string line; std::getline(in, line);)
      if (line.starts_with(section))
        there.push_back(line.substr(section.size(), line.rfind('"') - section.size()));
    if (there.size() > names.size()) names = std::move(there);
  }
  std::vector<column_family> all;
  all.reserve(names.size());
  for (std::string& name : names) all.push_back({std::move(name), 16 << 20});
  return all;
}

database_files database::files() const {
  const uint64_t log_bytes = log_bytes_max(options_.path);
  database_files f{.path = options_.path,
                   .options = db_options(options_.env, log_bytes),
                   .syncs = options_.sync.sync() != proto::Store::NEVER};
  const auto cache =
      rocksdb::NewLRUCache(std::min<size_t>(16 << 20, write_buffers()->buffer_size() / 8));
  for (const auto& one : options_.families)
    f.families.emplace_back(one.name, family_options(one, log_bytes, cache));
  return f;
}

absl::Status database::open() {
  finish_repair(options_.path);
  std::error_code fault;
  std::filesystem::create_directories(options_.path, fault);
  if (fault) {
    return absl::UnavailableError(options_.name + " " + options_.path + ": cannot be created: " +
                                  fault.message() + " (check node.data_dir and its permissions)");
  }
  auto s = open_files();
  if (is_damage(s)) {
    if (auto repaired = repair_files(s.ToString()); !repaired.ok()) return repaired;
    s = open_files();
  }
  if (!s.ok()) return error(is_of_newer_version(s) ? needs_newer_version : "cannot be opened", s);
  repaired_ |=
      options_.keeps_repair_note ? has_repair_note(options_.path) : take_repair_note(options_.path);
  return absl::OkStatus();
}

absl::StatusOr<bool> database::repair_if_damaged() {
  const rocksdb::Status s = examine(files(), true).status;
  if (s.ok()) return false;
  if (!is_damage(s)) return error("cannot be opened", s);
  if (auto r = repair(files(), options_.accepted, losses_); !r.ok())
    return error("cannot be repaired, and nothing was changed", r);
  return true;
}

rocksdb::Status database::open_files() {
  database_files f = files();
  if (!room_to_open(options_.path).ok()) remove_unused_tables(f);
  if (auto s = room_to_open(options_.path); !s.ok()) return s;
  const log_report found = examine(f, options_.accepted == accepted_loss::none);
  if (!found.status.ok()) return found.status;
  mark_ = std::make_shared<commit_mark>(options_.path);
  f.options.listeners.push_back(mark_);
  rocksdb::DB* opened = nullptr;
  auto s = rocksdb::DB::Open(f.options, f.path, f.families, &families_, &opened);
  db_.reset(opened);
  if (!s.ok()) return s;
  mark_->note_opened(*db_);
  if (found.damaged.empty()) return s;
  log::warn("database_end_torn", {{"database", options_.name},
                                  {"files", found.damaged},
                                  {"hint",
                                   "after a crash or power failure, the incomplete write was never "
                                   "acknowledged. Otherwise the newest records are lost"}});
  return s;
}

// The disk may be full, and what it has can still be read.
void database::open_for_reading() {
  const database_files f = files();
  rocksdb::DB* opened = nullptr;
  for_reading_ =
      rocksdb::DB::OpenForReadOnly(f.options, f.path, f.families, &families_, &opened).ok();
  db_.reset(opened);
}

absl::Status database::repair_files(std::string_view reason) {
  log::error("database_damaged", {{"database", options_.name}, {"reason", reason}});
  ++repair_count;
  std::vector<std::string> lost;
  if (const auto s = repair(files(), options_.accepted, lost); !s.ok()) {
    needs_operator_ = true;
    const std::string text =
        s.IsCorruption()
            ? options_.name + " " + options_.path +
                  ": is damaged, and a repair would lose data: " + s.getState() + not_repaired
            : std::string(error("is damaged and cannot be repaired", s).message());
    log::error("database_not_repaired", {{"database", options_.name}, {"error", text}});
    return absl::FailedPreconditionError(text);
  }
  repaired_ = true;
  log::warn("database_repaired",
            {{"database", options_.name},
             {"lost", lost.empty() ? "nothing, unless table files are missing too"
                                   : absl::StrJoin(lost, "; ")},
             {"hint", "the damaged files are in " + options_.path +
                          "/lost; delete them when you do not need them"}});
  losses_.insert(losses_.end(), lost.begin(), lost.end());
  return absl::OkStatus();
}

rocksdb::Status database::sync_log() {
  const open_write watched;
  auto s = db_->SyncWAL();
  if (s.ok()) mark_->note_synced(db_->GetLatestSequenceNumber());
  return s;
}

void database::close() {
  if (!db_) return;
  for (auto* family : families_) db_->DestroyColumnFamilyHandle(family);
  families_.clear();
  // RocksDB does not allow it after a failed write.
  if (fault_.ok() && !for_reading_) sync_log().PermitUncheckedError();
  for_reading_ = false;
  db_->Close();
  db_.reset();
}

absl::Status database::write(rocksdb::WriteBatch& batch, bool durable) {
  if (!fault_.ok()) return fault_;
  const open_write watched;
  rocksdb::WriteOptions how;
  how.sync = durable && options_.sync.sync() == proto::Store::ALWAYS;
  const auto write = [&] { return db_->Write(how, &batch); };
  if (auto s = how.sync ? synced(write) : write(); !s.ok()) {
    retry_at_ = clock::now() + recover_interval;
    return fault_ = error("cannot be written", s);
  }
  written_bytes_ += batch.GetDataSize();
  if (how.sync) mark_->note_synced(db_->GetLatestSequenceNumber());
  if (durable && options_.sync.sync() == proto::Store::INTERVAL &&
      sync_at_ == clock::time_point::max()) {
    sync_at_ = clock::now() + std::chrono::milliseconds(options_.sync.interval_ms());
  }
  return absl::OkStatus();
}

bool database::has_room() {
  if (written_bytes_ <= room_known_for_bytes_ && clock::now() < room_known_until_) return has_room_;
  room_known_until_ = clock::now() + std::chrono::seconds(1);
  std::error_code fault;
  const auto disk = std::filesystem::space(options_.path, fault);
  const uint64_t reserve = std::min<uint64_t>(options_.sync.reserve_bytes(), disk.capacity / 10);
  has_room_ = fault || disk.available >= reserve;
  // Other databases write to the same volume.
  room_known_for_bytes_ = has_room_ && !fault ? (disk.available - reserve) / 16 : UINT64_MAX;
  // Deletions free space only when they reach a table, and no new data will push them there.
  if (std::exchange(written_bytes_, 0) > 0 && !has_room_ && fault_.ok() &&
      disk.available >= reserve / 4)
    begin_flush();
  return has_room_;
}

void database::begin_flush() {
  rocksdb::FlushOptions how;
  how.wait = false;
  how.allow_write_stall = true;
  db_->Flush(how, families_).PermitUncheckedError();
}

database::clock::time_point database::sync_when_due() {
  if (fault_.ok() && clock::now() >= sync_at_) {
    sync_at_ = clock::time_point::max();
    if (auto s = synced([this] { return sync_log(); }); !s.ok())
      fault_ = error("cannot be synced", s);
  }
  return fault_.ok() ? sync_at_ : clock::time_point::max();
}

absl::Status database::recover(const std::function<absl::Status()>& reload) {
  if (fault_.ok() || needs_operator_ || clock::now() < retry_at_) return fault_;
  retry_at_ = clock::now() + recover_interval;
  if (for_reading_ && !room_to_open(options_.path).ok()) return fault_;
  const std::unique_lock alone(opening_);
  close();
  sync_at_ = clock::time_point::max();
  const absl::Status repaired =
      absl::IsDataLoss(fault_) ? repair_files(std::string(fault_.message())) : absl::OkStatus();
  fault_ = repaired.ok() ? open() : repaired;
  if (fault_.ok() && reload) fault_ = reload();
  // What may lose nothing must not answer from files that no longer take its revocations.
  if (!db_ && !(needs_operator_ && options_.accepted == accepted_loss::none)) open_for_reading();
  retry_at_ = clock::now() + recover_interval;
  return fault_;
}

absl::StatusOr<std::shared_lock<std::shared_mutex>> database::lock_for_reading() const {
  std::shared_lock open(opening_);
  if (db_) return open;
  if (needs_operator_)
    return absl::UnavailableError(options_.name + " " + options_.path + ": is damaged" +
                                  not_repaired);
  return absl::UnavailableError(options_.name + " " + options_.path + ": its disk is failing");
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
