#include "storage/repair.hpp"

#include <rocksdb/env.h>
#include <rocksdb/file_checksum.h>
#include <rocksdb/sst_file_reader.h>
#include <rocksdb/table_properties.h>
#include <rocksdb/write_batch.h>

#include <algorithm>
#include <bit>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <memory>
#include <set>
#include <system_error>

#include "base/bytes.hpp"

namespace dunlin::storage {
namespace {

namespace fs = std::filesystem;

constexpr size_t batch_bytes = 1 << 20;

std::set<std::string> tables_in(const std::string& folder) {
  std::set<std::string> found;
  std::error_code none;
  for (const auto& file : fs::directory_iterator(folder, none))
    if (file.path().extension() == ".sst") found.insert(file.path().string());
  return found;
}

// 0: it is no table or log.
uint64_t number_of(const fs::path& file) { return std::strtoull(file.stem().c_str(), nullptr, 10); }

class copier {
 public:
  copier(rocksdb::DB& db, const std::vector<rocksdb::ColumnFamilyHandle*>& families)
      : db_(db), families_(families) {}

  // One damaged block hides the blocks behind it, so the table is read from both of its ends.
  void copy(const std::string& table, const rocksdb::Options& options) {
    rocksdb::SstFileReader reader(options);
    if (!reader.Open(table).ok()) return;
    auto* family = family_of(*reader.GetTableProperties());
    if (family == nullptr) return;
    std::unique_ptr<rocksdb::Iterator> at{reader.NewIterator({})};
    std::string last;
    for (at->SeekToFirst(); at->Valid(); at->Next()) {
      last = at->key().ToString();
      add(family, at->key(), at->value());
    }
    if (at->status().ok()) return;
    for (at->SeekToLast(); at->Valid() && at->key().compare(last) > 0; at->Prev())
      add(family, at->key(), at->value());
  }
  rocksdb::Status finish() {
    write();
    return status_;
  }

 private:
  rocksdb::ColumnFamilyHandle* family_of(const rocksdb::TableProperties& table) const {
    for (auto* f : families_)
      if (f->GetName() == table.column_family_name) return f;
    return nullptr;
  }
  // What the database has is newer.
  void add(rocksdb::ColumnFamilyHandle* family, const rocksdb::Slice& key,
           const rocksdb::Slice& value) {
    rocksdb::PinnableSlice newer;
    if (!db_.Get({}, family, key, &newer).IsNotFound()) return;
    batch_.Put(family, key, value);
    if (batch_.GetDataSize() > batch_bytes) write();
  }
  void write() {
    if (status_.ok()) status_ = db_.Write({}, &batch_);
    batch_.Clear();
  }

  rocksdb::DB& db_;
  const std::vector<rocksdb::ColumnFamilyHandle*>& families_;
  rocksdb::WriteBatch batch_;
  rocksdb::Status status_;
};

// An ordinary start makes tables of the logs.
bool open_and_close(const fs::path& path, const rocksdb::DBOptions& options,
                    const std::vector<rocksdb::ColumnFamilyDescriptor>& families) {
  std::vector<rocksdb::ColumnFamilyHandle*> handles;
  rocksdb::DB* db = nullptr;
  if (!rocksdb::DB::Open(options, path, families, &handles, &db).ok()) return false;
  for (auto* h : handles) db->DestroyColumnFamilyHandle(h);
  delete db;
  return true;
}

// Without the list of files. A new database gives its families the same numbers, and takes the logs
// for its own if their numbers are higher than those of its files.
bool open_logs_alone(const fs::path& folder, const std::set<fs::path>& logs, uint64_t last_file,
                     rocksdb::DBOptions options,
                     const std::vector<rocksdb::ColumnFamilyDescriptor>& families) {
  constexpr uint64_t own_files_max = 100'000;  // so the names have six digits, as RocksDB's
  std::error_code fault;
  fs::remove_all(folder, fault);
  options.create_if_missing = options.create_missing_column_families = true;
  if (!open_and_close(folder, options, families)) return false;
  for (const fs::path& log : logs) {
    const uint64_t number = last_file + own_files_max + number_of(log);
    if (!fault) fs::create_hard_link(log, folder / (std::to_string(number) + ".log"), fault);
  }
  return !fault && open_and_close(folder, options, families);
}

// RocksDB's repair drops what the logs have for a family without a table. An ordinary start knows
// all families, so one in a folder of links makes tables of the logs first.
void make_tables_of_logs(const fs::path& path, rocksdb::DBOptions options,
                         std::vector<rocksdb::ColumnFamilyDescriptor> families) {
  const fs::path links = path / "lost" / "links";
  std::error_code fault;
  fs::remove_all(links, fault);
  fs::create_directories(links, fault);
  std::set<fs::path> logs;
  uint64_t last_file = 0;
  for (const auto& file : fs::directory_iterator(path, fault)) {
    if (file.is_directory(fault) || file.path().filename() == "LOCK") continue;
    if (file.path().extension() == ".log") logs.insert(file.path());
    last_file = std::max(last_file, number_of(file.path()));
    fs::create_hard_link(file.path(), links / file.path().filename(), fault);
    if (fault) break;
  }
  options.wal_recovery_mode = rocksdb::WALRecoveryMode::kSkipAnyCorruptedRecords;
  options.create_if_missing = options.create_missing_column_families = false;
  options.paranoid_checks = false;  // a table may be damaged, too
  for (auto& f : families) f.options.disable_auto_compactions = true;
  if (!fault && (open_and_close(links, options, families) ||
                 open_logs_alone(links, logs, last_file, options, families))) {
    for (const fs::path table : tables_in(links))
      if (!fault && !fs::exists(path / table.filename(), fault))
        fs::rename(table, path / table.filename(), fault);
    for (const fs::path& log : logs)
      if (!fault) fs::rename(log, path / "lost" / log.filename(), fault);
  }
  fs::remove_all(links, fault);
}

// A log or a list of files is a row of blocks. A fragment in a block has a checksum of 4 bytes, a
// length of 2, and a type; types 2 and 3 say that the record goes on.
constexpr size_t block = 32 << 10, header = 7;

// Of a fragment's type and content, as it stands in the file.
uint32_t checksum_of(std::string_view bytes) {
  constexpr uint32_t mask = 0xa282ead8;
  const auto crc = rocksdb::GetFileChecksumGenCrc32cFactory()->CreateFileChecksumGenerator({});
  crc->Update(bytes.data(), bytes.size());
  crc->Finalize();
  uint32_t sum = 0;
  for (const char c : crc->GetChecksum()) sum = sum << 8 | static_cast<uint8_t>(c);
  return std::rotr(sum, 15) + mask;
}

bool ends_whole(const fs::directory_entry& log) {
  std::error_code fault;
  const uintmax_t size = log.file_size(fault);
  if (fault || size == 0) return true;
  std::ifstream file(log.path(), std::ios::binary);
  file.seekg(static_cast<std::streamoff>((size - 1) / block * block));
  const std::string last(std::istreambuf_iterator<char>(file), {});
  for (size_t at = 0; at + header <= last.size(); ++at) {
    byte_reader in{std::string_view(last).substr(at)};
    const auto checksum = in.number<uint32_t>();
    if (at + header + in.number<uint16_t>() != last.size()) continue;
    const char type = in.rest()[0];
    if (type != 2 && type != 3 && checksum == checksum_of(in.rest())) return true;
  }
  return false;
}

}  // namespace

bool logs_end_whole(const std::string& path) {
  std::error_code none;
  for (const auto& file : fs::directory_iterator(path, none))
    if (file.path().extension() == ".log" && !ends_whole(file)) return false;
  return true;
}

std::string cut_manifest(const std::string& path) {
  std::string name;
  std::ifstream(path + "/CURRENT") >> name;
  if (!name.starts_with("MANIFEST")) return {};
  std::ifstream file(path + "/" + name, std::ios::binary);
  const std::vector<unsigned char> all(std::istreambuf_iterator<char>(file), {});
  size_t at = 0;
  bool goes_on = false;
  while (at < all.size()) {
    if (block - at % block < header) at += block - at % block;
    if (at + header > all.size()) return name;
    goes_on = all[at + 6] == 2 || all[at + 6] == 3;
    at += header + all[at + 4] + size_t{all[at + 5]} * 256;
  }
  return at > all.size() || goes_on ? name : "";
}

rocksdb::Status repair(const std::string& path, const rocksdb::DBOptions& options,
                       const std::vector<rocksdb::ColumnFamilyDescriptor>& families) {
  rocksdb::FileLock* lock = nullptr;
  if (auto s = options.env->LockFile(path + "/LOCK", &lock); !s.ok()) return s;
  make_tables_of_logs(path, options, families);
  options.env->UnlockFile(lock).PermitUncheckedError();
  const auto lost_before = tables_in(path + "/lost");
  if (auto s = rocksdb::RepairDB(path, options, families); !s.ok()) return s;
  std::vector<rocksdb::ColumnFamilyHandle*> handles;
  rocksdb::DB* opened = nullptr;
  if (auto s = rocksdb::DB::Open(options, path, families, &handles, &opened); !s.ok()) return s;
  const std::unique_ptr<rocksdb::DB> db{opened};
  copier back(*db, handles);
  for (const auto& table : tables_in(path + "/lost"))
    if (!lost_before.contains(table)) back.copy(table, {options, families.front().options});
  auto result = back.finish();
  for (auto* h : handles) db->DestroyColumnFamilyHandle(h);
  if (result.ok()) result = db->SyncWAL();
  db->Close().PermitUncheckedError();
  return result;
}

}  // namespace dunlin::storage
