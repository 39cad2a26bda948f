#include "storage/copy_database.hpp"

#include <absl/strings/str_cat.h>
#include <absl/strings/str_replace.h>
#include <unistd.h>

#include <chrono>
#include <filesystem>
#include <set>
#include <system_error>
#include <thread>

#include "storage/database.hpp"
#include "storage/examine.hpp"

namespace dunlin::storage {
namespace {

namespace fs = std::filesystem;

constexpr int attempts = 200;
constexpr std::chrono::milliseconds pause{20};

bool is_log(const std::string& name) { return name.ends_with(".log"); }
bool is_table(const std::string& name) { return name.ends_with(".sst"); }

// Not its lock and its own log.
std::set<std::string> files_of(const fs::path& database, std::error_code& fault) {
  std::set<std::string> names;
  for (const auto& f : fs::directory_iterator(database, fault)) {
    const std::string name = f.path().filename().string();
    if (f.is_regular_file(fault) && name != "LOCK" && !name.starts_with("LOG")) names.insert(name);
  }
  return names;
}

// Links or copies all files. False: the database has begun or removed a file meanwhile, so they may
// not fit together.
bool take(const fs::path& from, const fs::path& to, std::error_code& fault) {
  fs::remove_all(to, fault);
  fs::create_directories(to, fault);
  const auto names = files_of(from, fault);
  // First what the others name.
  for (const auto& name : names)
    if (!fault && (is_log(name) || is_table(name)))
      fs::create_hard_link(from / name, to / name, fault);
  for (const auto& name : names)
    if (!fault && !is_log(name) && !is_table(name)) fs::copy_file(from / name, to / name, fault);
  if (fault == std::errc::no_such_file_or_directory)
    fault.clear();
  else if (!fault && names == files_of(from, fault))
    return true;
  return false;
}

// The database still writes to its logs.
void copy_logs(const fs::path& at, std::error_code& fault) {
  for (const auto& name : files_of(at, fault)) {
    if (!is_log(name) || fault) continue;
    const fs::path copied = at / (name + ".copy");
    fs::copy_file(at / name, copied, fault);
    if (!fault) fs::rename(copied, at / name, fault);
  }
}

absl::Status not_copied(const std::string& from, const std::string& to, std::error_code fault) {
  return absl::UnavailableError(
      absl::StrCat(from, ": cannot be copied to ", to, ": ", fault.message()));
}

}  // namespace

absl::Status link_database(const std::string& from, const std::string& to) {
  std::error_code fault, ignored;
  int left = attempts;
  while (!take(from, to, fault) && !fault && --left > 0) std::this_thread::sleep_for(pause);
  if (!fault && left > 0) copy_logs(to, fault);
  if (!fault && left > 0) return absl::OkStatus();
  fs::remove_all(to, ignored);
  if (fault) return not_copied(from, to, fault);
  return absl::UnavailableError(
      absl::StrCat(from, ": its files change too fast to be copied. Hint: try again"));
}

// The links hold the files while they are copied.
absl::Status copy_database(const std::string& from, const std::string& to) {
  const std::string near = absl::StrCat(from, ".copy-", ::getpid());
  if (auto s = link_database(from, near); !s.ok()) return s;
  std::error_code fault, ignored;
  fs::create_directories(fs::path(to).parent_path(), ignored);
  fs::copy(near, to, fs::copy_options::recursive, fault);
  fs::remove_all(near, ignored);
  return fault ? not_copied(from, to, fault) : absl::OkStatus();
}

absl::Status verify_database(const std::string& path, bool syncs) {
  database_files copy{.path = absl::StrCat(path, ".copy-", ::getpid()), .syncs = syncs};
  if (auto s = link_database(path, copy.path); !s.ok()) return s;
  for (const column_family& f : families_in(copy.path))
    copy.families.emplace_back(f.name, rocksdb::ColumnFamilyOptions());
  const rocksdb::Status s = examine(copy, true).status;
  std::error_code ignored;
  fs::remove_all(copy.path, ignored);
  if (s.ok()) return absl::OkStatus();
  const std::string text = path + ": " + absl::StrReplaceAll(s.ToString(), {{copy.path, path}});
  return is_damage(s) ? absl::DataLossError(text) : absl::UnavailableError(text);
}

}  // namespace dunlin::storage
