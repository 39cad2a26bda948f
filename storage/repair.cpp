#include "storage/repair.hpp"

#include <absl/strings/str_cat.h>
#include <rocksdb/sst_file_reader.h>
#include <rocksdb/table_properties.h>
#include <rocksdb/write_batch.h>

#include <algorithm>
#include <filesystem>
#include <memory>
#include <system_error>

#include "storage/commit_mark.hpp"

namespace dunlin::storage {
namespace {

namespace fs = std::filesystem;
using rocksdb::Status;

constexpr const char* repair_note = "REPAIRED";

// Beside the database's real directory, so that they are on its file system.
struct repair_paths {
  explicit repair_paths(const std::string& path) {
    std::error_code none;
    live = fs::is_symlink(path, none) ? fs::path(path).parent_path() / fs::read_symlink(path, none)
                                      : fs::path(path);
    if (!live.has_filename()) live = live.parent_path();
    fresh = live.string() + ".repair";
    links = live.string() + ".repair-links";
    old = live.string() + ".repair-old";
  }
  fs::path live, fresh, links, old;
};

Status status_of(const std::error_code& fault, const fs::path& path) {
  return fault ? Status::IOError(path.string(), fault.message()) : Status::OK();
}

Status sync_directory(const fs::path& path) {
  std::unique_ptr<rocksdb::Directory> d;
  const Status s = rocksdb::Env::Default()->NewDirectory(path.empty() ? "." : path, &d);
  return s.ok() ? d->Fsync() : s;
}

Status room_to_repair(const std::string& path) {
  std::error_code fault;
  uint64_t needed = 4 << 20;
  for (const char* extension : {".sst", ".log"})
    for (const auto& [number, file] : numbered_files(path, extension))
      needed += fs::file_size(file, fault);
  if (fs::space(path, fault).available >= needed) return Status::OK();
  return Status::NoSpace(absl::StrCat("a repair needs ", (needed >> 20) + 1, " MiB"));
}

// The files of the database's owner. Those of RocksDB begin with a digit or a capital letter.
Status copy_notes(const repair_paths& paths) {
  std::error_code fault;
  for (const auto& file : fs::directory_iterator(paths.live, fault))
    if (const std::string name = file.path().filename();
        !fault && name[0] >= 'a' && file.is_regular_file(fault))
      fs::copy_file(file, paths.fresh / name, fault);
  return status_of(fault, paths.live);
}

// Positions the iterator on the first readable record behind the damaged block that follows
// `last`, by seeking to ever more distant keys. False: there is none. Sets `skipped_more` if it has
// passed another damaged block, and so the readable ones in between.
bool skip_damaged_block(rocksdb::Iterator& at, const std::string& last, bool& skipped_more) {
  const std::string damage = at.status().ToString();  // names the block's offset
  for (std::string probe = last + '\0'; !probe.empty(); probe.pop_back())
    while (probe.back() != '\xff') {
      ++probe.back();
      at.Seek(probe);
      if (!at.status().ok()) continue;
      if (!at.Valid()) at.SeekToLast();
      std::string first;
      for (; at.Valid() && at.key().compare(last) > 0; at.Prev()) first = at.key().ToString();
      skipped_more |= !at.status().ok() && at.status().ToString() != damage;
      if (!first.empty()) at.Seek(first);
      return !first.empty() && at.Valid();
    }
  return false;
}

class rebuild {
 public:
  rebuild(const database_files& f, accepted_loss accepted, std::vector<std::string>& lost)
      : files_(f), paths_(f.path), accepted_(accepted), lost_(lost) {}

  Status run();
  // Tables without damage, which need not be kept when the repair has succeeded.
  std::vector<fs::path> intact_tables() const;

 private:
  Status accept(accepted_loss needed, const std::string& what);
  Status open_without_manifest();
  Status copy_family(rocksdb::ColumnFamilyHandle* from, rocksdb::ColumnFamilyHandle* to);
  Status copy_table(const std::string& file, rocksdb::ColumnFamilyHandle* from,
                    rocksdb::ColumnFamilyHandle* to, uint64_t& dropped, bool& exact);
  Status replay_logs(rocksdb::DB* tables, bool beyond_gaps);
  Status put(rocksdb::ColumnFamilyHandle* to, const rocksdb::Slice& key,
             const rocksdb::Slice& value) const {
    return to_.db->Put(unlogged(), to, key, value);
  }
  static rocksdb::WriteOptions unlogged() {
    rocksdb::WriteOptions how;
    how.disableWAL = true;
    return how;
  }

  const database_files& files_;
  const repair_paths paths_;
  const accepted_loss accepted_;
  std::vector<std::string>& lost_;
  std::vector<fs::path> damaged_tables_;
  std::unique_ptr<open_database> from_ = std::make_unique<open_database>();
  open_database to_;
};

Status rebuild::accept(accepted_loss needed, const std::string& what) {
  if (accepted_ < needed) return Status::Corruption(what);
  lost_.push_back(what);
  return Status::OK();
}

// RocksDB's own repair lists all tables on one level, where a lookup of a key may find an old
// version first. An iterator merges them by sequence number, so only that may read the result.
Status rebuild::open_without_manifest() {
  from_ = std::make_unique<open_database>();
  const auto tables = numbered_files(files_.path, ".sst");
  if (tables.empty()) return Status::OK();
  std::error_code fault;
  fs::create_directory(paths_.links, fault);
  for (const auto& [number, file] : tables)
    if (!fault) fs::create_hard_link(file, paths_.links / file.filename(), fault);
  if (fault) return status_of(fault, paths_.links);
  database_files linked = files_;
  linked.path = paths_.links;
  for (auto& f : linked.families) f.options.force_consistency_checks = false;
  Status s = rocksdb::RepairDB(linked.path, linked.options, linked.families);
  for (const auto& [number, file] : numbered_files(paths_.links / "lost", ".sst"))
    if (s.ok())
      s = accept(accepted_loss::any,
                 absl::StrCat("the MANIFEST and the table ", file.filename().string(),
                              " are lost: records that it deleted or replaced may be back"));
  return s.ok() ? open_tables(linked, true, *from_) : s;
}

// A table only supplies keys. The database answers for each: the newest value, that the key is
// deleted, or that it cannot tell.
Status rebuild::copy_table(const std::string& file, rocksdb::ColumnFamilyHandle* from,
                           rocksdb::ColumnFamilyHandle* to, uint64_t& dropped, bool& exact) {
  rocksdb::SstFileReader reader(from_->db->GetOptions(from));
  if (Status s = reader.Open(file); !s.ok()) {
    if (!is_damage(s)) return s;
    damaged_tables_.emplace_back(fs::path(file).filename());
    return accept(accepted_loss::any,
                  absl::StrCat("the whole table ", file, " (", from->GetName(), ") is unreadable"));
  }
  const std::unique_ptr<rocksdb::Iterator> at{reader.NewIterator({})};
  std::string last, value;
  size_t holes = 0;
  bool skipped_more = false;
  at->SeekToFirst();
  do {
    for (; at->Valid(); at->Next()) {
      last = at->key().ToString();
      Status s = from_->db->Get({}, from, last, &value);
      if (is_damage(s)) ++dropped;
      if (s.ok()) s = put(to, last, value);
      if (!s.ok() && !s.IsNotFound() && !is_damage(s)) return s;
    }
    if (at->status().ok()) break;
    if (!is_damage(at->status())) return at->status();
    ++holes;
  } while (skip_damaged_block(*at, last, skipped_more));
  if (holes == 0) return Status::OK();
  damaged_tables_.emplace_back(fs::path(file).filename());
  exact &= reader.GetTableProperties()->filter_size > 0;
  if (skipped_more)
    return accept(
        accepted_loss::any,
        absl::StrCat("the table ", file, " (", from->GetName(),
                     ") has several unreadable blocks, and what lies between them is lost"));
  return accept(accepted_loss::blocks, absl::StrCat("the table ", file, " (", from->GetName(),
                                                    ") has unreadable blocks in ", holes,
                                                    holes == 1 ? " place" : " places"));
}

Status rebuild::copy_family(rocksdb::ColumnFamilyHandle* from, rocksdb::ColumnFamilyHandle* to) {
  const std::unique_ptr<rocksdb::Iterator> at{from_->db->NewIterator({}, from)};
  for (at->SeekToFirst(); at->Valid(); at->Next())
    if (Status s = put(to, at->key(), at->value()); !s.ok()) return s;
  if (!is_damage(at->status()) || from_->db->GetName() != files_.path) return at->status();
  rocksdb::ColumnFamilyMetaData all;
  from_->db->GetColumnFamilyMetaData(from, &all);
  uint64_t dropped = 0;
  bool exact = true;  // Bloom filters have told which keys the unreadable blocks held
  for (const auto& level : all.levels)
    for (const auto& table : level.files)
      if (Status s = copy_table(files_.path + table.name, from, to, dropped, exact); !s.ok())
        return s;
  if (dropped == 0) return Status::OK();
  return accept(exact ? accepted_loss::blocks : accepted_loss::any,
                absl::StrCat(dropped, " older records of ", from->GetName(),
                             " cannot be kept, because the unreadable part may have deleted or "
                             "replaced them"));
}

// The logs are the end of the history, so it does no harm if the tables have some of it already.
// The new database has given its families the same numbers.
Status rebuild::replay_logs(rocksdb::DB* tables, bool beyond_gaps) {
  Status s;
  const log_report logs = read_logs(files_, tables, [&](std::string_view bytes, bool after_gap) {
    rocksdb::WriteBatch batch{std::string(bytes)};
    if (s.ok() && (beyond_gaps || !after_gap)) s = to_.db->Write(unlogged(), &batch);
  });
  return s.ok() && !logs.status.IsCorruption() ? logs.status : s;
}

Status rebuild::run() {
  Status s = open_tables(files_, false, *from_);
  const bool has_manifest = s.ok();
  if (is_damage(s)) s = open_without_manifest();
  if (!s.ok()) return s;
  rocksdb::DB* const tables = has_manifest ? from_->db : nullptr;
  const log_report logs = read_logs(files_, tables);
  if (logs.status.IsCorruption())
    s = accept(logs.damaged.empty() ? accepted_loss::any : accepted_loss::log_records,
               absl::StrCat(logs.status.getState(),
                            ": its writes are lost, so records that they deleted or replaced "
                            "are in effect again"));
  if (s.ok())
    s = rocksdb::DB::Open(files_.options, paths_.fresh, files_.families, &to_.families, &to_.db);
  for (auto* from : from_->families)
    for (auto* to : to_.families)
      if (s.ok() && from->GetName() == to->GetName()) s = copy_family(from, to);
  if (s.ok()) s = replay_logs(tables, logs.status.IsCorruption());
  if (s.ok()) s = to_.db->Flush({}, to_.families);
  if (s.ok()) s = copy_notes(paths_);
  if (s.ok())
    s = rocksdb::WriteStringToFile(files_.options.env, "", paths_.fresh / repair_note, true);
  return s.ok() ? sync_directory(paths_.fresh) : s;
}

std::vector<fs::path> rebuild::intact_tables() const {
  std::vector<fs::path> names;
  for (const auto& [number, file] : numbered_files(files_.path, ".sst"))
    if (std::ranges::count(damaged_tables_, file.filename()) == 0) names.push_back(file.filename());
  return names;
}

}  // namespace

Status repair(const database_files& f, accepted_loss accepted, std::vector<std::string>& lost) {
  const directory_lock lock(f);
  if (!lock.status().ok()) return lock.status();
  const repair_paths paths(f.path);
  std::error_code fault, ignored;
  for (const fs::path& left : {paths.fresh, paths.links}) fs::remove_all(left, ignored);
  Status s = room_to_repair(f.path);
  std::vector<fs::path> intact;
  if (s.ok()) {
    rebuild r(f, accepted, lost);
    s = r.run();
    intact = r.intact_tables();
  }
  fs::remove_all(paths.links, ignored);
  if (s.ok()) fs::rename(paths.live, paths.old, fault);
  if (!s.ok() || fault) {
    fs::remove_all(paths.fresh, ignored);
    return s.ok() ? status_of(fault, paths.live) : s;
  }
  finish_repair(f.path);
  s = sync_directory(paths.live.parent_path());
  // After an operator's repair everything is kept, since it may have dropped much.
  if (s.ok() && accepted != accepted_loss::any)
    for (const fs::path& name : intact) fs::remove(paths.live / "lost" / name, ignored);
  return s;
}

void finish_repair(const std::string& path) {
  const repair_paths paths(path);
  std::error_code fault;
  if (!fs::exists(paths.old, fault)) return;
  if (!fs::exists(paths.live, fault)) fs::rename(paths.fresh, paths.live, fault);
  if (!fault && fs::exists(paths.live / repair_note, fault))
    fs::rename(paths.old, paths.live / "lost", fault);
}

bool has_repair_note(const std::string& path) {
  std::error_code ignored;
  return fs::exists(fs::path(path) / repair_note, ignored);
}

bool take_repair_note(const std::string& path) {
  std::error_code ignored;
  return fs::remove(fs::path(path) / repair_note, ignored);
}

}  // namespace dunlin::storage
