#include "storage/examine.hpp"

#include <rocksdb/file_system.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <fstream>

#include "base/bytes.hpp"
#include "storage/commit_mark.hpp"
#include "storage/record_file.hpp"

namespace dunlin::storage {
namespace {

struct without_logs : rocksdb::FileSystemWrapper {
  using FileSystemWrapper::FileSystemWrapper;
  const char* Name() const override { return "without_logs"; }
  rocksdb::IOStatus GetChildren(const std::string& directory, const rocksdb::IOOptions& o,
                                std::vector<std::string>* names,
                                rocksdb::IODebugContext* d) override {
    auto s = FileSystemWrapper::GetChildren(directory, o, names, d);
    std::erase_if(*names, [](const std::string& name) { return name.ends_with(".log"); });
    return s;
  }
};

std::string current_manifest(const std::string& directory) {
  std::string name;
  std::ifstream in(directory + "/CURRENT");
  in.width(64);
  in >> name;
  return name;
}

// RocksDB takes a truncated MANIFEST for an older one. That is right only for a torn write.
rocksdb::Status check_manifest(const database_files& f) {
  std::string content;
  if (auto s = rocksdb::ReadFileToString(f.options.env, f.path + "/CURRENT", &content); !s.ok())
    return s;
  const std::string name = current_manifest(f.path), file = f.path + "/" + name;
  std::error_code none;
  if (manifest_number(name) == 0 || content != name + '\n' || !std::filesystem::exists(file, none))
    return rocksdb::Status::Corruption(f.path + "/CURRENT", "it names no existing MANIFEST");
  bool has_hole = false;
  const record_scan scan =
      read_records(file, [&](std::string_view, bool after_damage) { has_hole |= after_damage; });
  if (scan.failed) return rocksdb::Status::IOError(file, "cannot be read");
  const auto mark = read_commit_mark(f.path);
  const bool is_short = mark && mark->manifest == manifest_number(name)
                            ? scan.intact_bytes < mark->manifest_bytes
                            : scan.damaged;
  if (has_hole || is_short) return rocksdb::Status::Corruption(file, "corrupt or truncated");
  return rocksdb::Status::OK();
}

bool lacks_oldest_log(const std::string& directory, const committed& mark) {
  const std::string name = current_manifest(directory);
  std::error_code none;
  return mark.oldest_log != 0 && mark.manifest == manifest_number(name) &&
         mark.manifest_bytes == std::filesystem::file_size(directory + "/" + name, none) &&
         !numbered_files(directory, ".log").contains(mark.oldest_log);
}

}  // namespace

// RocksDB calls it a corruption when it does not know the format of a table. It reports the bytes
// at the end of a truncated table as a version, too.
bool is_of_newer_version(const rocksdb::Status& s) {
  constexpr std::string_view words = "unsupported format_version: ";
  constexpr uint64_t plausible_max = 100;
  const std::string text = s.ToString();
  const size_t at = text.find(words);
  return at != std::string::npos &&
         std::strtoull(text.c_str() + at + words.size(), nullptr, 10) <= plausible_max;
}

bool is_damage(const rocksdb::Status& s) {
  return (s.IsCorruption() && !is_of_newer_version(s)) ||
         s.ToString().find("No such file") != std::string::npos;
}

rocksdb::Status open_tables(const database_files& f, bool strict, open_database& into) {
  if (auto s = check_manifest(f); !s.ok()) return s;
  rocksdb::DBOptions options = f.options;
  into.env = rocksdb::NewCompositeEnv(std::make_shared<without_logs>(options.env->GetFileSystem()));
  options.env = into.env.get();
  options.paranoid_checks = strict;
  if (strict) options.max_open_files = -1;
  std::vector<std::string> names;
  if (auto s = rocksdb::DB::ListColumnFamilies(options, f.path, &names); !s.ok()) return s;
  auto existing = f.families;
  std::erase_if(existing,
                [&](const auto& one) { return std::ranges::count(names, one.name) == 0; });
  if (existing.size() != names.size())
    return rocksdb::Status::NotSupported("it has column families of a newer version");
  return rocksdb::DB::OpenForReadOnly(options, f.path, existing, &into.families, &into.db);
}

log_report read_logs(const database_files& f, rocksdb::DB* tables,
                     const std::function<void(std::string_view, bool after_gap)>& take) {
  uint64_t first_needed = 0;
  if (tables) tables->GetIntProperty(rocksdb::DB::Properties::kMinLogNumberToKeep, &first_needed);
  log_report report;
  uint64_t next = 0;  // the sequence number after the last write before any gap
  bool gap = false;
  for (const auto& [number, file] : numbered_files(f.path, ".log")) {
    if (number < first_needed) continue;
    const record_scan scan = read_records(file, [&](std::string_view batch, bool after_damage) {
      byte_reader in{batch};
      const auto sequence = in.number<uint64_t>();
      gap |= after_damage || (next != 0 && sequence != next);
      if (!gap) next = sequence + in.number<uint32_t>();
      if (take) take(batch, gap);
    });
    if (scan.failed) return {rocksdb::Status::IOError(file.string(), "cannot be read")};
    if (scan.damaged && report.damaged.empty()) report.damaged = file;
  }
  const auto mark = read_commit_mark(f.path);
  // Beyond the mark, a gap is what a power failure leaves of writes that were not synced.
  bool lost = gap && !(mark && f.syncs && (next != 0 || (tables && mark->oldest_log == 0)));
  if (next == 0 && tables) next = tables->GetLatestSequenceNumber() + 1;
  if (mark) lost |= (next != 0 && next <= mark->sequence) || lacks_oldest_log(f.path, *mark);
  if (lost && report.damaged.empty())
    report.status =
        rocksdb::Status::Corruption(f.path, "a write-ahead log (*.log) is missing or truncated");
  else if (lost)
    report.status = rocksdb::Status::Corruption(report.damaged, "corrupt or truncated");
  return report;
}

log_report examine(const database_files& f, bool every_block) {
  const directory_lock lock(f);
  if (!lock.status().ok()) return {lock.status()};
  std::error_code none;
  if (!std::filesystem::exists(f.path + "/CURRENT", none) && !read_commit_mark(f.path) &&
      numbered_files(f.path, ".log").empty() && numbered_files(f.path, ".sst").empty())
    return {};
  open_database tables;
  auto s = open_tables(f, true, tables);
  if (s.ok() && every_block) s = tables.db->VerifyChecksum();
  return s.ok() ? read_logs(f, tables.db) : log_report{s};
}

void remove_unused_tables(const database_files& f) {
  const directory_lock lock(f);
  open_database tables;
  if (!lock.status().ok() || !open_tables(f, true, tables).ok() ||
      !read_logs(f, tables.db).status.ok())
    return;
  std::vector<rocksdb::LiveFileMetaData> used;
  tables.db->GetLiveFilesMetaData(&used);
  auto unused = numbered_files(f.path, ".sst");
  for (const rocksdb::LiveFileMetaData& table : used) unused.erase(table.file_number);
  std::error_code ignored;
  for (const auto& [number, file] : unused) std::filesystem::remove(file, ignored);
}

}  // namespace dunlin::storage
