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

disk_reader tolerant(disk_reader r) {
  r.has_failed = [] { return false; };
  return r;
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
  void for_each_entry(const stored_session& s,
                      const std::function<void(const core::long_queue::stored&)>& f) override;
  void for_each_message(const stored_session& s,
                        const std::function<void(const core::delivery&)>& f) override;

 private:
  void read(family f, const char* name);

  const std::string path_;
  std::optional<storage::database> db_;
  rocksdb::Status fault_;  // what cannot be read is reported as missing
  ledger ledger_{clock_ms, tolerant(reader_of(*db_, clock_ms, fault_))};
};

absl::Status copied_store::read(bool was_restored) {
  if (auto s = db_->open(); !s.ok()) return s;
  if (db_->was_repaired())
    faults_.emplace_back("files were damaged; their contents may be missing");
  faults_.insert(faults_.end(), db_->losses().begin(), db_->losses().end());
  read(family::meta, "numbers");
  read(family::sessions, "sessions");
  read(family::segments, "queues");
  read(messages_family, "pages of long queues");
  read(kept_family, "retained and delayed messages and wills");
  sessions_ = ledger_.start({.was_restored = was_restored});
  kept_ = &ledger_.kept();
  return absl::OkStatus();
}

void copied_store::read(family f, const char* name) {
  size_t damaged = 0;
  const rocksdb::Status s = for_each_record(*db_, f, [&](const change& c) {
    if (!ledger_.load(c)) ++damaged;
    return true;
  });
  if (damaged)
    faults_.push_back(std::string(name) + ": " + std::to_string(damaged) +
                      " records are damaged, or of another version");
  if (!s.ok()) faults_.push_back(std::string(name) + ": " + s.ToString());
}

// An entry that is missing from its page has the number 0.
void copied_store::for_each_entry(const stored_session& s,
                                  const std::function<void(const core::long_queue::stored&)>& f) {
  for (const core::long_queue::stored& w : s.waiting) {
    if (!core::is_page(w.number)) {
      f(w);
      continue;
    }
    auto entries = ledger_.pages().entries(core::page_of(w.number));
    while (entries.size() < core::messages_of(w.number))
      entries.emplace_back().set_share(w.share());
    for (const core::long_queue::stored& e : entries) f(e);
  }
}

void copied_store::for_each_message(const stored_session& s,
                                    const std::function<void(const core::delivery&)>& f) {
  constexpr core::amount read_at_once{2048, 16 << 20};
  for (const core::delivery& d : s.messages) f(d);
  std::vector<core::long_queue::stored> entries;
  std::vector<uint64_t> numbers;
  core::amount sum;
  const auto read_entries = [&] {
    auto found = find_messages(*db_, std::exchange(numbers, {}), clock_ms).messages;
    for (size_t i = 0; i < found.size(); ++i) f(entries[i].to_delivery(std::move(found[i])));
    entries.clear();
    sum = {};
  };
  for_each_entry(s, [&](const core::long_queue::stored& e) {
    numbers.push_back(entries.emplace_back(e).number);
    sum += {1, e.bytes};
    if (sum.reaches(read_at_once)) read_entries();
  });
  read_entries();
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
