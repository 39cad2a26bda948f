#include "broker/cli/store_backup.hpp"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <atomic>
#include <csignal>
#include <filesystem>
#include <fstream>
#include <iostream>

#include "broker/cli/ask.hpp"
#include "broker/cli/json_object.hpp"
#include "broker/modes/disk/store/restore_mark.hpp"
#include "broker/node/process/open_files.hpp"
#include "broker/routing/store/node_store.hpp"
#include "storage/copy_database.hpp"
#include "storage/data_format.hpp"
#include "storage/directory_lock.hpp"

namespace dunlin::commands {
namespace {

namespace fs = std::filesystem;

std::atomic<int> backup_signal{0};

bool backup_interrupted() { return backup_signal != 0; }

void catch_backup_signals() {
  for (const int one : {SIGTERM, SIGINT, SIGHUP})
    if (std::signal(one, [](int got) { backup_signal = got; }) == SIG_IGN)
      std::signal(one, SIG_IGN);  // as under nohup
}

absl::Status file_status(const fs::path& path, std::error_code fault) {
  return fault ? absl::UnavailableError(path.string() + ": " + fault.message()) : absl::OkStatus();
}

absl::Status errno_status(const fs::path& path) {
  return file_status(path, {errno != 0 ? errno : EIO, std::generic_category()});
}

absl::Status sync_path(const fs::path& path) {
  const int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  // A directory above the backup may be unreadable, and some file systems cannot sync directories.
  if (fd < 0) return errno == EACCES ? absl::OkStatus() : errno_status(path);
  auto s = ::fsync(fd) == 0 || errno == EINVAL ? absl::OkStatus() : errno_status(path);
  ::close(fd);
  return s;
}

absl::Status sync_tree(const fs::path& root) {
  std::error_code fault;
  for (fs::recursive_directory_iterator f(root, fault), end; !fault && f != end; f.increment(fault))
    if (auto s = sync_path(f->path()); !s.ok()) return s;
  return fault ? file_status(root, fault) : sync_path(root);
}

absl::Status create_synced_directories(const fs::path& path) {
  std::error_code fault;
  if (fs::exists(path, fault) || fault) return file_status(path, fault);
  if (auto s = create_synced_directories(path.parent_path()); !s.ok()) return s;
  fs::create_directory(path, fault);
  return fault ? file_status(path, fault) : sync_path(path.parent_path());
}

absl::Status write_format(const fs::path& directory, const char* line) {
  const fs::path file = directory / "format";
  if (!(std::ofstream(file) << line << std::flush)) return errno_status(file);
  return sync_path(file);
}

bool belongs_in_backup(const std::string& name) {
  for (const char* temporary : {".copy-", ".read-", ".repair"})
    if (name.find(temporary) != std::string::npos) return false;
  return name != "lost" && name != "lost+found";
}

// A directory with a database in it is copied as one. Files that `to` already has are kept.
absl::Status copy_tree(const fs::path& from, const fs::path& to) {
  std::error_code fault;
  if (fs::exists(from / "CURRENT", fault))
    return storage::copy_database(from, to, backup_interrupted);
  if (fs::is_regular_file(from, fault))
    fs::copy_file(from, to, fs::copy_options::skip_existing, fault);
  if (fault == std::errc::no_such_file_or_directory && from.extension() == ".new")
    return absl::OkStatus();  // the node has renamed it meanwhile
  if (fault || !fs::is_directory(from, fault))
    return file_status(from.string() + " to " + to.string(), fault);

  fs::create_directory(to, fault);
  if (fault) return file_status(to, fault);
  for (fs::directory_iterator f(from, fault), end; !fault && f != end; f.increment(fault)) {
    const fs::path name = f->path().filename();
    if (name.extension() == ".repair-old" && !fs::exists(from / name.stem(), fault))
      return absl::UnavailableError((from / name.stem()).string() +
                                    ": its repair is unfinished. Hint: start the node first");
    if (!belongs_in_backup(name)) continue;
    if (auto s = copy_tree(f->path(), to / name); !s.ok()) return s;
  }
  return file_status(from, fault);
}

// Until the last step, the file `format` makes nodes and tools refuse the directory.
absl::Status fill_backup(const fs::path& from, const fs::path& partial) {
  if (auto s = write_format(partial, storage::incomplete_line); !s.ok()) return s;
  bool has_pages = storage::has_paged_format(from);
  if (auto s = copy_tree(from, partial); !s.ok()) return s;
  has_pages |= storage::has_paged_format(from);
  if (std::error_code none; fs::exists(partial / store::folder_name, none))
    if (auto s = store::add_restore_mark(partial / store::folder_name); !s.ok()) return s;
  if (auto s = sync_tree(partial); !s.ok()) return s;
  if (backup_interrupted()) return absl::CancelledError("interrupted");
  return write_format(partial, has_pages ? storage::paged_format_line : storage::format_line);
}

// `format` goes last, because the removal can be interrupted too.
void remove_partial_backup(const fs::path& partial) {
  std::error_code fault, ignored;
  if (!fs::is_symlink(partial, fault))
    for (fs::directory_iterator f(partial, fault), end; !fault && f != end; f.increment(fault))
      if (f->path().filename() != "format") fs::remove_all(f->path(), ignored);
  fs::remove_all(partial, ignored);
}

absl::Status write_backup(const fs::path& from, const fs::path& to) {
  const fs::path partial = to.string() + ".partial-backup";
  const auto in_use = [&partial] {
    return absl::UnavailableError(partial.string() + ": is in use by another backup");
  };
  if (auto s = create_synced_directories(to.parent_path()); !s.ok()) return s;
  if (const storage::directory_flock old(partial); old.try_exclusive())
    remove_partial_backup(partial);

  ::umask(S_IRWXG | S_IRWXO);  // a backup contains secrets
  if (::mkdir(partial.c_str(), S_IRWXU) != 0)
    return errno == EEXIST ? in_use() : errno_status(partial);
  const storage::directory_flock lock(partial);
  if (!lock.try_exclusive()) return in_use();

  absl::Status s = fill_backup(from, partial);
  if (s.ok() && ::rename(partial.c_str(), to.c_str()) != 0) s = errno_status(to);
  if (s.ok()) return sync_path(to.parent_path());
  remove_partial_backup(partial);
  return s;
}

}  // namespace

int back_up(const proto::Config& config, const std::string& to, bool json) {
  const std::string& from = config.node().data_dir();
  std::error_code fault;
  const auto with_slash = [&fault](const std::string& p) {
    return fs::weakly_canonical(fs::absolute(p, fault), fault) / "";
  };
  const fs::path source = with_slash(from), target = with_slash(to);
  if (target.empty()) {
    std::cerr << to << ": " << (fault ? fault.message() : "is not a directory name") << '\n';
    return failed;
  }
  if (fs::exists(target.parent_path(), fault)) {
    std::cerr << to << ": already exists. Hint: name a new directory\n";
    return failed;
  }
  if (!source.empty() && target.string().starts_with(source.string())) {
    std::cerr << to << ": is inside node.data_dir. Hint: name a directory outside it\n";
    return failed;
  }

  raise_open_files();
  catch_backup_signals();
  if (const auto s = write_backup(from, target.parent_path()); !s.ok()) {
    std::cerr << "the backup failed: " << s.message() << '\n';
    if (backup_interrupted()) {
      std::signal(backup_signal, SIG_DFL);
      std::raise(backup_signal);
    }
    return failed;
  }

  if (config.store().sessions() == proto::Store::POSTGRESQL)
    std::cerr
        << "store.sessions is postgresql: this backup contains no sessions, messages or users. "
           "Hint: back up the database\n";
  if (json)
    std::cout << json_object().text("from", from).text("to", to).line();
  else
    std::cout << "everything in " << from << " was copied to " << to << '\n';
  return ok;
}

}  // namespace dunlin::commands
