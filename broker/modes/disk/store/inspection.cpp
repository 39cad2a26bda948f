#include "broker/modes/disk/store/inspection.hpp"

#include <unistd.h>

#include <filesystem>
#include <optional>
#include <system_error>
#include <utility>

#include "broker/modes/disk/store/database_files.hpp"
#include "broker/modes/disk/store/ledger.hpp"
#include "broker/modes/disk/store/restore_mark.hpp"
#include "storage/copy_database.hpp"

namespace dunlin::store {
namespace {

// The broker's clock shows the time of day here.
constexpr int64_t clock_ms = 0;

storage::database_options of_a_copy(const std::string& path) {
  storage::database_options o = files_at(path);
  o.accepted = storage::accepted_loss::any;
  return o;
}

class copied_store final : public inspection {
 public:
  explicit copied_store(std::string path) : path_(std::move(path)), db_(of_a_copy(path_)) {}
  ~copied_store() override {
    db_.reset();
    std::error_code ignored;
    std::filesystem::remove_all(path_, ignored);
  }

  absl::Status read(bool was_restored);
  std::vector<mqtt::message_ptr> messages(const stored_session& s) override;

 private:
  void read(family f, const char* name);

  const std::string path_;
  std::optional<storage::database> db_;
  ledger ledger_{clock_ms, [this](const auto& numbers) {
                   return find_messages(*db_, numbers, clock_ms).messages;
                 }};
};

absl::Status copied_store::read(bool was_restored) {
  if (auto s = db_->open(); !s.ok()) return s;
  if (db_->was_repaired())
    faults_.emplace_back("files were damaged; their contents may be missing");
  faults_.insert(faults_.end(), db_->losses().begin(), db_->losses().end());
  read(family::meta, "numbers");
  read(family::sessions, "sessions");
  read(family::segments, "queues");
  read(kept_family, "retained and delayed messages and wills");
  sessions_ = ledger_.start({.was_restored = was_restored});
  kept_ = &ledger_.kept();
  return absl::OkStatus();
}

void copied_store::read(family f, const char* name) {
  const std::unique_ptr<rocksdb::Iterator> at(
      (*db_)->NewIterator({}, db_->family(static_cast<size_t>(f))));
  size_t damaged = 0;
  for (at->SeekToFirst(); at->Valid(); at->Next())
    if (!ledger_.load({f, at->key().ToString(), at->value().ToString()})) ++damaged;
  if (damaged)
    faults_.push_back(std::string(name) + ": " + std::to_string(damaged) +
                      " records are damaged, or of another version");
  if (!at->status().ok()) faults_.push_back(std::string(name) + ": " + at->status().ToString());
}

std::vector<mqtt::message_ptr> copied_store::messages(const stored_session& s) {
  std::vector<mqtt::message_ptr> all;
  for (const core::delivery& d : s.messages) all.push_back(d.msg);
  std::vector<uint64_t> numbers;
  for (const auto& w : s.waiting) numbers.push_back(w.number);
  for (mqtt::message_ptr& m : find_messages(*db_, numbers, clock_ms).messages)
    all.push_back(std::move(m));
  return all;
}

}  // namespace

absl::StatusOr<std::unique_ptr<inspection>> inspection::of(const std::string& path) {
  std::error_code none;
  if (!std::filesystem::exists(path + "/CURRENT", none))
    return absl::NotFoundError(path +
                               ": there is no store. Hint: name the data directory with "
                               "--config FILE or --set node.data_dir=DIRECTORY");
  const std::string copy = path + ".read-" + std::to_string(::getpid());
  if (auto s = storage::link_database(path, copy); !s.ok()) return s;
  auto made = std::make_unique<copied_store>(copy);
  if (auto s = made->read(has_restore_mark(path)); !s.ok()) return s;
  return made;
}

}  // namespace dunlin::store
