// A flipped byte or a cut in each kind of file costs only what was there: the store opens, and the
// rest is served.
#include <gtest/gtest.h>

#include <algorithm>
#include <filesystem>
#include <future>
#include <string>
#include <vector>

#include "broker/modes/disk/store/database_files.hpp"
#include "broker/modes/disk/store/disk_store.hpp"
#include "broker/modes/disk/store/inspection.hpp"
#include "broker/routing/store/kept_records.hpp"
#include "broker/routing/store/records.hpp"
#include "storage/database.hpp"
#include "storage/repair.hpp"
#include "tests/unit/rules/temp_dir.hpp"
#include "tests/unit/storage/damage.hpp"

namespace dunlin::store {
namespace {

constexpr size_t sessions = 100, messages = 30;

std::unique_ptr<node_store> open(const std::string& path) {
  auto s = open_on_disk({.path = path});
  EXPECT_TRUE(s.ok()) << s.status();
  return s.ok() ? std::move(*s) : nullptr;
}

// What `dunlin store repair` does.
void accept_the_loss(const std::string& path) {
  storage::database db({.path = path,
                        .name = "store",
                        .families = storage::families_in(path),
                        .accepted = storage::accepted_loss::any});
  EXPECT_TRUE(db.repair_if_damaged().value());
}

void write(node_store& s, request r) {
  std::promise<void> written;
  s.write(std::move(r), [&](bool ok) {
    EXPECT_TRUE(ok);
    written.set_value();
  });
  written.get_future().wait();
}

void fill(node_store& s, size_t first) {
  for (size_t i = first; i < first + sessions / 2; ++i) {
    const uint64_t queue = s.new_queue();
    request r;
    r.changes.push_back(put_head(queue, {.client_id = "c" + std::to_string(i), .user_name = ""}));
    const auto kept = mqtt::message::make(
        {.topic = "r/" + std::to_string(i), .payload = "kept", .qos = 1, .retain = true});
    r.changes.push_back(put_retained(*kept, s.clock_ms()));
    for (size_t m = 0; m < messages; ++m)
      r.add.push_back(
          {queue, {mqtt::message::make({.topic = "t", .payload = std::string(200, 'x')}), {}, 1}});
    write(s, std::move(r));
  }
}

struct found {
  size_t sessions = 0, messages = 0, retained = 0;
};
found look_at(node_store& all) {
  found f{.retained = all.kept().retained.size()};
  for (const stored_session& s : all.load()) {
    ++f.sessions;
    std::vector<uint64_t> numbers;
    for (const auto& w : s.waiting) numbers.push_back(w.number);
    std::promise<std::vector<mqtt::message_ptr>> read;
    all.read(numbers, [&](auto answer) { read.set_value(std::move(answer)); });
    for (const auto& m : read.get_future().get()) f.messages += m ? 1 : 0;
  }
  return f;
}

TEST(StoreDamage, CostsOnlyWhatIsDamaged) {
  rules::temp_dir dir;
  // After the third start there are two tables of each kind, and the rest is in a log.
  for (const size_t first : {size_t{0}, sessions, 2 * sessions}) fill(*open(dir / "whole"), first);
  for (const std::string kind : {".log", ".sst", "MANIFEST", "CURRENT"})
    for (const bool cut : {false, true}) {
      SCOPED_TRACE(kind + (cut ? " cut" : " flipped"));
      std::filesystem::remove_all(dir / "s");
      std::filesystem::copy(dir / "whole", dir / "s", std::filesystem::copy_options::recursive);
      const std::string file = storage::biggest_file(dir / "s", kind);
      if (cut)
        std::filesystem::resize_file(file, std::filesystem::file_size(file) / 2);
      else
        storage::damage(file);
      if (kind == ".log" || (kind == ".sst" && cut)) {
        EXPECT_TRUE(absl::IsFailedPrecondition(open_on_disk({.path = dir / "s"}).status()));
        accept_the_loss(dir / "s");
      }
      const auto s = open(dir / "s");
      ASSERT_TRUE(s);
      const found f = look_at(*s);
      EXPECT_GE(f.sessions, sessions / 2);
      EXPECT_GE(f.retained, sessions / 2);
      EXPECT_GE(f.messages, sessions / 2 * messages / 2);
      fill(*s, 1000);
    }
}

TEST(StoreDamage, InTheLogOfAStoreWithoutTablesCostsOneBlock) {
  rules::temp_dir dir;
  fill(*open(dir / "s"), 0);
  storage::damage(storage::biggest_file(dir / "s", ".log"), 0.1);
  accept_the_loss(dir / "s");
  const found f = look_at(*open(dir / "s"));
  EXPECT_GE(f.sessions, sessions / 4);
  EXPECT_GE(f.retained, sessions / 4);
  EXPECT_GE(f.messages, sessions / 4 * messages);
  EXPECT_NE(storage::biggest_file(dir / "s/lost", ".log"), "");
}

TEST(StoreDamage, InTheListOfFilesOfAStoreWithoutTablesCostsNothing) {
  for (const std::string kind : {"MANIFEST", "CURRENT"})
    for (const double at : {0.1, 0.5, 0.9}) {
      SCOPED_TRACE(kind + " " + std::to_string(at));
      rules::temp_dir dir;
      fill(*open(dir / "s"), 0);
      storage::damage(storage::biggest_file(dir / "s", kind), at);
      const found f = look_at(*open(dir / "s"));
      EXPECT_EQ(f.sessions, sessions / 2);
      EXPECT_EQ(f.retained, sessions / 2);
      EXPECT_EQ(f.messages, sessions / 2 * messages);
    }
}

TEST(StoreDamage, ACutListOfFilesCostsNothing) {
  rules::temp_dir dir;
  for (const size_t first : {size_t{0}, sessions}) fill(*open(dir / "whole"), first);
  for (uint64_t tenths = 1; tenths < 10; ++tenths) {
    SCOPED_TRACE(tenths);
    std::filesystem::remove_all(dir / "s");
    std::filesystem::copy(dir / "whole", dir / "s", std::filesystem::copy_options::recursive);
    const std::string file = storage::biggest_file(dir / "s", "MANIFEST");
    std::filesystem::resize_file(file, std::filesystem::file_size(file) * tenths / 10);
    EXPECT_FALSE(inspection::of(dir / "s").value()->faults().empty());
    const found f = look_at(*open(dir / "s"));
    EXPECT_EQ(f.sessions, sessions);
    EXPECT_EQ(f.retained, sessions);
    EXPECT_EQ(f.messages, sessions * messages);
  }
}

TEST(StoreDamage, ARepairIsRememberedUntilTheStoreHasStarted) {
  rules::temp_dir dir;
  fill(*open(dir / "s"), 0);
  storage::damage(storage::biggest_file(dir / "s", ".log"), 0.1);
  accept_the_loss(dir / "s");
  for (int interrupted_starts = 0; interrupted_starts < 2; ++interrupted_starts) {
    storage::database db(files_at(dir / "s"));
    ASSERT_TRUE(db.open().ok());
    EXPECT_TRUE(db.was_repaired());
  }
  ASSERT_TRUE(open(dir / "s"));
  EXPECT_FALSE(storage::has_repair_note(dir / "s"));
}

TEST(StoreDamage, IsNamedByTheCheck) {
  rules::temp_dir dir;
  for (const size_t first : {size_t{0}, sessions / 2}) fill(*open(dir / "s"), first);
  {
    const auto whole = inspection::of(dir / "s");
    ASSERT_TRUE(whole.ok()) << whole.status();
    EXPECT_TRUE((*whole)->faults().empty());
    EXPECT_EQ((*whole)->sessions().size(), sessions);
  }
  storage::damage(storage::biggest_file(dir / "s", ".log"), 0.3);
  const auto damaged = inspection::of(dir / "s");
  ASSERT_TRUE(damaged.ok()) << damaged.status();
  EXPECT_FALSE((*damaged)->faults().empty());
}

}  // namespace
}  // namespace dunlin::store
