#include "storage/copy_database.hpp"

#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_replace.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <map>
#include <memory>
#include <set>
#include <sstream>
#include <system_error>
#include <thread>
#include <vector>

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

absl::Status changes_too_fast(const std::string& from) {
  return absl::UnavailableError(
      absl::StrCat(from, ": its files change too fast to be copied. Hint: try again"));
}

std::error_code stream_error() { return {errno != 0 ? errno : EIO, std::generic_category()}; }

// Up to the present end, because a log keeps growing.
std::error_code copy_stream(std::istream& in, std::ostream& out) {
  std::streamsize left = in.seekg(0, std::ios::end).tellg();
  // No larger than the file: hold_files() has to finish before the database changes its files.
  std::vector<char> buffer(static_cast<size_t>(std::clamp<std::streamsize>(left, 0, 256 << 10)));
  for (in.seekg(0); left > 0 && in && out; left -= in.gcount()) {
    in.read(buffer.data(), std::min<std::streamsize>(left, std::ssize(buffer)));
    out.write(buffer.data(), in.gcount());
  }
  return in && out.flush() ? std::error_code() : stream_error();
}

using held_files = std::map<std::string, std::unique_ptr<std::istream>>;

// Like take(), but opens the logs and tables, and reads the other files into memory. An open file
// outlives its deletion as a link does, but not the process.
bool hold_files(const fs::path& from, held_files& held, std::error_code& fault) {
  held.clear();
  const auto names = files_of(from, fault);
  for (const auto& name : names) {
    if (fault) break;
    auto& file = held[name] = std::make_unique<std::ifstream>(from / name, std::ios::binary);
    if (!*file) fault = stream_error();
  }
  // By name, COMMITTED comes before the MANIFEST, of which it must not be ahead.
  for (auto& [name, file] : held) {
    if (fault || is_log(name) || is_table(name)) continue;
    auto content = std::make_unique<std::stringstream>();
    fault = copy_stream(*file, *content);
    file = std::move(content);
  }
  if (!fault && names == files_of(from, fault) && !fault) return true;
  if (fault == std::errc::no_such_file_or_directory) fault.clear();
  return false;
}

bool is_linked_copy(fs::path path) {
  constexpr uint32_t pid_max = 1 << 22;
  if (path.extension().string().starts_with(".repair")) path.replace_extension();
  const std::string suffix = path.extension();
  std::error_code ignored;
  // An operator's own copy may have such a name, but it includes the file LOCK.
  const bool is_ours = suffix.starts_with(".read-") ||
                       (suffix.starts_with(".copy-") && !fs::exists(path / "LOCK", ignored));
  uint32_t pid = 0;
  return is_ours && absl::SimpleAtoi(suffix.substr(suffix.find('-') + 1), &pid) && pid <= pid_max;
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
  return changes_too_fast(from);
}

absl::Status copy_database(const std::string& from, const std::string& to,
                           const std::function<bool()>& is_cancelled) {
  std::error_code fault;
  held_files held;
  int left = attempts;
  while (!hold_files(from, held, fault) && !fault && --left > 0) std::this_thread::sleep_for(pause);
  if (left == 0) return changes_too_fast(from);

  if (!fault) fs::create_directories(to, fault);
  for (auto& [name, file] : held) {
    if (fault) break;
    if (is_cancelled && is_cancelled()) return absl::CancelledError("interrupted");
    std::ofstream out(fs::path(to) / name, std::ios::binary);
    fault = copy_stream(*file, out);
    out.close();
    if (!fault && !out) fault = stream_error();
    file.reset();
  }
  return fault ? not_copied(from, to, fault) : absl::OkStatus();
}

absl::Status verify_database(const std::string& path, bool syncs) {
  database_files copy{.path = absl::StrCat(path, ".check.read-", ::getpid()), .syncs = syncs};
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

void remove_abandoned_copies(const std::string& data_dir) {
  const directory_flock lock(data_dir);
  if (!lock.try_exclusive()) return;
  std::error_code ignored;
  std::vector<fs::path> copies;
  for (const auto& f : fs::directory_iterator(data_dir, ignored))
    if (f.is_directory(ignored) && is_linked_copy(f.path())) copies.push_back(f.path());
  for (const auto& copy : copies) fs::remove_all(copy, ignored);
}

copies_in_use::copies_in_use(const std::string& data_dir) : lock_(data_dir) {
  remove_abandoned_copies(data_dir);
  // The wait is bounded, because an operator's script may lock the directory too.
  for (int left = attempts; !lock_.try_shared() && left > 0; --left)
    std::this_thread::sleep_for(pause);
}

}  // namespace dunlin::storage
