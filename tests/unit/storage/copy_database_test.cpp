#include "storage/copy_database.hpp"

#include <gtest/gtest.h>

#include <atomic>
#include <string>
#include <thread>

#include "storage/database.hpp"
#include "tests/unit/rules/temp_dir.hpp"

namespace dunlin::storage {
namespace {

// The writer's numbers rise, and its tables come and go all the time.
TEST(CopyDatabase, ACopyOfABusyDatabaseHasAllThatWasWrittenBefore) {
  rules::temp_dir dir;
  const auto options = [&](const std::string& name) {
    return database_options{
        .path = dir / name, .name = name, .families = {{"default", 64 << 10}, {"other", 64 << 10}}};
  };
  database db(options("busy"));
  ASSERT_TRUE(db.open().ok());
  std::atomic<int> written{0};
  const std::jthread writer([&](const std::stop_token& stop) {
    while (!stop.stop_requested()) {
      rocksdb::WriteBatch batch;
      const std::string number = std::to_string(written + 1);
      batch.Put(db.family(0), "last", number);
      batch.Put(db.family(1), "last", number);
      batch.Put(db.family(0), std::to_string(written % 1000), std::string(500, 'x'));
      if (!db.write(batch, false).ok()) break;
      ++written;
    }
  });
  while (written < 1000) std::this_thread::yield();
  for (int i = 0; i < 10; ++i) {
    const int before = written;
    const std::string name = "copy" + std::to_string(i);
    const auto s = copy_database(dir / "busy", dir / name);
    ASSERT_TRUE(s.ok()) << s;
    database copy(options(name));
    ASSERT_TRUE(copy.open().ok());
    EXPECT_FALSE(copy.was_repaired());
    std::string first, second;
    ASSERT_TRUE(copy->Get({}, copy.family(0), "last", &first).ok());
    ASSERT_TRUE(copy->Get({}, copy.family(1), "last", &second).ok());
    EXPECT_EQ(first, second);
    EXPECT_GE(std::stoi(first), before);
  }
}

}  // namespace
}  // namespace dunlin::storage
