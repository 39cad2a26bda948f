#include "broker/cli/store_import.hpp"

#include <absl/strings/str_join.h>
#include <fcntl.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <iostream>
#include <sstream>

#include "broker/access/catalog/catalog.hpp"
#include "broker/access/catalog/outdated.hpp"
#include "broker/cli/ask.hpp"
#include "broker/cli/import_writer.hpp"
#include "broker/cli/json_object.hpp"
#include "broker/cli/text.hpp"
#include "broker/commands/disk_store.hpp"
#include "broker/guard/ban_file.hpp"
#include "broker/peers/peer_disk.hpp"
#include "storage/copy_database.hpp"
#include "storage/data_format.hpp"

namespace dunlin::commands {
namespace {

bool path_exists(const std::string& path) {
  std::error_code unknown;
  return std::filesystem::exists(path, unknown);
}

// Opening a RocksDB changes its files, so this links them into a temporary folder.
class linked_copy {
 public:
  explicit linked_copy(const std::string& of)
      : in_use_(std::filesystem::path(of).parent_path()),
        path_(of + ".read-" + std::to_string(::getpid())),
        status_(storage::link_database(of, path_)) {}
  linked_copy(const linked_copy&) = delete;
  ~linked_copy() {
    std::error_code ignored;
    std::filesystem::remove_all(path_, ignored);
  }
  const std::string& path() const { return path_; }
  const absl::Status& status() const { return status_; }

 private:
  const storage::copies_in_use in_use_;
  const std::string path_;
  const absl::Status status_;
};

// Backlogs for other nodes are stored as spools are.
absl::Status check_drained(const std::string& path, const char* receivers) {
  if (!path_exists(path + "/CURRENT")) return absl::OkStatus();
  const linked_copy copy(path);
  if (!copy.status().ok()) return copy.status();
  const auto spools = open_peer_disks(copy.path(), {});
  if (!spools.ok() || spools->missed.empty()) return spools.status();
  return absl::FailedPreconditionError(
      std::string("acknowledged messages are still waiting for these ") + receivers + ": " +
      printable(absl::StrJoin(spools->missed, ", ")) +
      "; run the disk-mode cluster until they are delivered, or leave them behind with --force");
}

absl::Status check_importable(const std::string& folder, bool force) {
  const std::string sessions = folder + '/' + store::folder_name, catalog = folder + "/catalog";
  const std::string records = folder + '/' + command::folder_name;
  for (const std::string& path : {sessions, catalog, records})
    if (path_exists(path) && !path_exists(path + "/CURRENT"))
      return absl::DataLossError(path + " is damaged; run `dunlin store repair` on it first");
  if (!path_exists(sessions + "/CURRENT") && !path_exists(catalog + "/CURRENT") &&
      !path_exists(records) && !path_exists(folder + "/bans"))
    return absl::NotFoundError("no sessions, catalog or bans here; name a node's node.data_dir");
  if (auto s = storage::check_format(folder); !s.ok()) return s;
  if (is_open_elsewhere(sessions) || is_open_elsewhere(catalog) || is_open_elsewhere(records))
    return absl::FailedPreconditionError("a node is using this directory; stop all nodes first");
  if (force) return absl::OkStatus();
  if (auto s = check_drained(folder + "/peers", "nodes"); !s.ok()) return s;
  return check_drained(folder + "/spool", "rules");
}

absl::Status import_catalog(const std::string& path, import_writer& to) {
  constexpr size_t page_bytes = 1 << 20;
  if (!path_exists(path + "/CURRENT")) return absl::OkStatus();
  const linked_copy copy(path);
  if (!copy.status().ok()) return copy.status();
  const auto items = catalog::open({.path = copy.path()});
  if (!items.ok()) return items.status();
  std::string from;
  do {
    const auto page = (*items)->read("", from, page_bytes, /*removed=*/true);
    if (!page.ok()) return page.status();
    std::vector<shared_items::item> all;
    for (const std::string& item : page->items())
      if (catalog::Item i; i.ParseFromString(item))
        all.push_back({i.key(), i.stamp(), catalog::expiry_ms(i), item});
    to.add_items(shared_items::family::catalog, all);
    from = page->next();
  } while (!from.empty() && to.status().ok());
  return absl::OkStatus();
}

absl::Status import_commands(const std::string& path, import_writer& to) {
  constexpr int64_t page_bytes = 256 << 10;
  if (!path_exists(path + "/CURRENT")) return absl::OkStatus();
  const linked_copy copy(path);
  if (!copy.status().ok()) return copy.status();
  std::vector<command::entry> page;
  int64_t size = 0;
  absl::Status read = command::read_from_disk(copy.path(), [&](command::entry e) {
    size += stored_bytes(e.record);
    page.push_back(std::move(e));
    if (size < page_bytes) return;
    to.add_commands(std::exchange(page, {}));
    size = 0;
  });
  to.add_commands(page);
  return read;
}

absl::Status import_bans(const std::string& path, import_writer& to) {
  if (!path_exists(path)) return absl::OkStatus();
  const std::ifstream in(path, std::ios::binary);
  if (!in) return absl::UnavailableError(path + " cannot be read");
  std::ostringstream text;
  text << in.rdbuf();
  const guard::read_result found = guard::read_bans(text.str());
  std::vector<shared_items::item> all;
  all.reserve(found.bans.size());
  for (const guard::ban& b : found.bans) all.push_back(to_shared_item(b));
  to.add_items(shared_items::family::bans, all);
  if (found.damaged.empty()) return absl::OkStatus();
  return absl::DataLossError(std::to_string(found.damaged.size()) + " bans are damaged");
}

// Returns what could not be read. The rest is imported.
std::vector<std::string> import_folder(const std::string& folder, import_writer& to) {
  std::vector<std::string> errors;
  const auto note = [&](const absl::Status& s) {
    if (!s.ok()) errors.emplace_back(s.message());
  };
  if (const std::string path = folder + '/' + store::folder_name; path_exists(path + "/CURRENT")) {
    const auto stored = store::inspection::of(path);
    if (stored.ok()) {
      errors = (*stored)->faults();
      to.add_store(**stored);
    }
    note(stored.status());
  }
  note(import_catalog(folder + "/catalog", to));
  note(import_commands(folder + '/' + command::folder_name, to));
  note(import_bans(folder + "/bans", to));
  return errors;
}

void report_import(const std::string& folder, const import_counts& n,
                   const std::vector<std::string>& errors, bool json) {
  struct figure {
    const char *field, *label;
    uint64_t value;
  };
  const figure figures[] = {
      {"sessions", "sessions", n.sessions},
      {"subscriptions", "subscriptions", n.subscriptions},
      {"messages", "queued messages", n.messages},
      {"wills", "wills", n.wills},
      {"retainedMessages", "retained messages", n.retained},
      {"delayedMessages", "delayed messages", n.delayed},
      {"commands", "commands", n.commands},
      {"bans", "bans, with lifted ones", n.bans},
      {"catalogItems", "catalog items, with removed ones", n.catalog_items},
      {"sessionsSkipped", "skipped: sessions already known", n.sessions_known},
      {"expired", "skipped: expired sessions and messages", n.expired}};
  json_object object;
  object.text("folder", folder).flag("ok", errors.empty()).texts("errors", errors);
  std::vector<row> rows;
  for (const figure& f : figures) {
    object.count(f.field, f.value);
    rows.push_back({std::string("  ") + f.label, std::to_string(f.value)});
  }
  std::cout << (json ? object.line() : "imported " + folder + '\n' + table(rows)) << std::flush;
  for (const std::string& e : errors) std::cerr << folder << ": not imported: " << e << '\n';
}

// An import drops nothing, so it may exceed the limit.
void warn_if_full(uint64_t queued, uint64_t bytes_max) {
  if (bytes_max == 0 || queued < bytes_max / 4 * 3) return;
  std::cerr << "warning: the database has " << bytes(static_cast<double>(queued))
            << " of messages, and store.postgresql.bytes_max is "
            << bytes(static_cast<double>(bytes_max))
            << "; raise it before you start the nodes, or they will "
            << (queued >= bytes_max ? "reject messages for persistent sessions\n"
                                    : "drop messages for the longest queues\n");
}

}  // namespace

bool is_open_elsewhere(const std::string& rocksdb_path) {
  const int fd = ::open((rocksdb_path + "/LOCK").c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0) return false;
  struct flock lock {};
  lock.l_type = F_WRLCK;
  const bool locked = ::fcntl(fd, F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
  ::close(fd);
  return locked;
}

int import_folders(const proto::Config& c, const std::vector<std::string>& folders,
                   const import_options& how) {
  if (c.store().sessions() != proto::Store::POSTGRESQL) {
    std::cerr << "store.sessions is not postgresql; pass the new configuration with --config\n";
    return wrong_configuration;
  }
  for (const std::string& folder : folders)
    if (const absl::Status s = check_importable(folder, how.force); !s.ok()) {
      std::cerr << folder << ": " << s.message() << '\n';
      return failed;
    }
  import_writer writer(c);
  writer.begin();
  if (!writer.status().ok()) {
    std::cerr << "store.postgresql: " << writer.status().message() << '\n';
    return failed;
  }
  bool complete = true;
  for (const std::string& folder : folders) {
    std::vector<std::string> errors = import_folder(folder, writer);
    writer.flush();
    if (!writer.status().ok()) {
      std::cerr << folder << ": the import is incomplete: " << writer.status().message()
                << ". Run the command again to finish it\n";
      return failed;
    }
    const import_counts counts = writer.take_counts();
    if (counts.unreadable > 0)
      errors.push_back(std::to_string(counts.unreadable) + " queued messages are damaged");
    report_import(folder, counts, errors, how.json);
    warn_if_full(writer.queued_bytes(), c.store().postgresql().bytes_max());
    complete = complete && errors.empty();
  }
  return complete ? ok : failed;
}

}  // namespace dunlin::commands
