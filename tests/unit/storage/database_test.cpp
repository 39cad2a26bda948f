#include "storage/database.hpp"

#include <gtest/gtest.h>
#include <rocksdb/table.h>
#include <rocksdb/version.h>

#include <filesystem>
#include <fstream>
#include <random>

#include "tests/unit/rules/temp_dir.hpp"
#include "tests/unit/storage/damage.hpp"

namespace dunlin::storage {
namespace {

constexpr int records = 4000;

std::string key(int n) {
  auto digits = std::to_string(n);
  return std::string(6 - digits.size(), '0') + digits;
}

// 4,000 records of 100 bytes that do not compress; the first half is in a table, the rest in the
// log.
class DatabaseTest : public ::testing::Test {
 protected:
  DatabaseTest() {
    database db(options());
    EXPECT_TRUE(db.open().ok());
    std::mt19937 random(1);
    for (int n = 0; n < records; ++n) {
      std::string value(100, ' ');
      for (auto& c : value) c = static_cast<char>(random());
      rocksdb::WriteBatch batch;
      batch.Put(db.family(0), key(n), value);
      EXPECT_TRUE(db.write(batch, false).ok());
      if (n == records / 2) {
        EXPECT_TRUE(db->Flush({}, db.family(0)).ok());
      }
    }
  }
  database_options options() {
    return {.path = dir_ / "db",
            .name = "store",
            .families = {{"default", 8 << 20}, {"other", 1 << 20}},
            .accepted = accepted_loss::log_records};
  }
  static int readable(database& db) {
    int found = 0;
    const std::unique_ptr<rocksdb::Iterator> at{db->NewIterator({}, db.family(0))};
    for (at->SeekToFirst(); at->Valid(); at->Next()) ++found;
    if (!at->status().ok()) db.read_error("cannot be read", at->status()).IgnoreError();
    return found;
  }

  rules::temp_dir dir_;
};

// A table ends with its format, in 4 bytes, and a magic number of 8.
int format_of_table(const std::string& file) {
  std::ifstream in(file, std::ios::binary);
  return in.seekg(-12, std::ios::end).get();
}

TEST_F(DatabaseTest, TablesOfAnotherFormatAreReadAndRewrittenInFormat5) {
  rocksdb::BlockBasedTableOptions table;
  table.format_version = ROCKSDB_MAJOR >= 9 ? 6 : 4;
  rocksdb::Options other;
  other.create_if_missing = true;
  other.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
  database_options ours = options();
  ours.path = dir_ / "other";
  {
    rocksdb::DB* opened = nullptr;
    ASSERT_TRUE(rocksdb::DB::Open(other, ours.path, &opened).ok());
    const std::unique_ptr<rocksdb::DB> db(opened);
    ASSERT_TRUE(db->Put({}, key(1), "value").ok());
    ASSERT_TRUE(db->Flush({}).ok());
  }
  ASSERT_NE(format_of_table(biggest_file(ours.path, ".sst")), 5);
  {
    database db(ours);
    ASSERT_TRUE(db.open().ok());
    EXPECT_EQ(readable(db), 1);
    rocksdb::CompactRangeOptions everything;
    everything.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForce;
    ASSERT_TRUE(db->CompactRange(everything, db.family(0), nullptr, nullptr).ok());
    EXPECT_EQ(readable(db), 1);
  }
  EXPECT_EQ(format_of_table(biggest_file(ours.path, ".sst")), 5);
}

TEST_F(DatabaseTest, DamageCostsOnlyWhatIsDamagedWhereverItIs) {
  for (const std::string file : {".log", "MANIFEST", "CURRENT"}) {
    std::filesystem::copy(dir_ / "db", dir_ / "kept", std::filesystem::copy_options::recursive);
    damage(biggest_file(dir_ / "db", file), 0.3);
    {
      database db(options());
      const auto s = db.open();
      ASSERT_TRUE(s.ok()) << file << ": " << s;
      EXPECT_GE(readable(db), file == ".log" ? records - 700 : records) << file;
      EXPECT_TRUE(db.fault().ok());
    }
    std::filesystem::remove_all(dir_ / "db");
    std::filesystem::rename(dir_ / "kept", dir_ / "db");
  }
}

// What a power cut leaves of a write that was on its way to the disk.
TEST_F(DatabaseTest, ATornEndIsNoDamage) {
  std::filesystem::remove(dir_ / "db/COMMITTED");  // it says that the end was synced
  const std::string log = biggest_file(dir_ / "db", ".log");
  const auto size = static_cast<std::streamoff>(std::filesystem::file_size(log));
  for (const std::streamoff torn : {50, 3'000}) {
    std::fstream f(log, std::ios::in | std::ios::out | std::ios::binary);
    f.seekp(size - torn);
    f << std::string(static_cast<size_t>(torn), 'x');
    f.close();
    std::filesystem::copy(dir_ / "db", dir_ / "kept", std::filesystem::copy_options::recursive);
    {
      database db(options());
      ASSERT_TRUE(db.open().ok());
      EXPECT_FALSE(db.was_repaired());
      EXPECT_LT(readable(db), records);
      EXPECT_GE(readable(db), records - 1 - static_cast<int>(torn) / 100);
    }
    EXPECT_FALSE(std::filesystem::exists(dir_ / "db/lost"));
    std::filesystem::remove_all(dir_ / "db");
    std::filesystem::rename(dir_ / "kept", dir_ / "db");
  }
}

TEST_F(DatabaseTest, DamageShortlyBeforeTheEndIsNoTornEnd) {
  const std::string log = biggest_file(dir_ / "db", ".log");
  std::fstream f(log, std::ios::in | std::ios::out | std::ios::binary);
  f.seekp(-500, std::ios::end);
  f << "xxxx";
  f.close();
  database db(options());
  ASSERT_TRUE(db.open().ok());
  EXPECT_TRUE(db.was_repaired());
  EXPECT_GE(readable(db), records - 6);
}

TEST_F(DatabaseTest, TablesOfANewerRocksDbAreLeftAlone) {
  const std::string table = biggest_file(dir_ / "db", ".sst");
  const auto size = std::filesystem::file_size(table);
  std::fstream f(table, std::ios::in | std::ios::out | std::ios::binary);
  constexpr std::streamoff version_from_end = 12;  // before the magic number
  f.seekp(static_cast<std::streamoff>(size) - version_from_end);
  f.write("\x63\0\0\0", 4);
  f.close();
  database db(options());
  const auto s = db.open();
  EXPECT_NE(std::string(s.message()).find("a newer version has written it"), std::string::npos)
      << s;
  EXPECT_EQ(std::filesystem::file_size(table), size);
}

TEST_F(DatabaseTest, ALostManifestIsMadeAgain) {
  for (const auto& f : std::filesystem::directory_iterator(dir_ / "db"))
    if (f.path().filename().string().starts_with("MANIFEST")) std::filesystem::remove(f);
  database db(options());
  const auto s = db.open();
  ASSERT_TRUE(s.ok()) << s;
  EXPECT_TRUE(db.was_repaired());
  EXPECT_GE(readable(db), records - 700);
}

TEST_F(DatabaseTest, ADamagedBlockIsFoundByAReadAndCutOut) {
  damage(biggest_file(dir_ / "db", ".sst"));
  database db(options());
  ASSERT_TRUE(db.open().ok());
  EXPECT_LT(readable(db), records / 2);
  EXPECT_TRUE(absl::IsDataLoss(db.fault()));
  ASSERT_TRUE(db.recover().ok());
  EXPECT_GE(readable(db), records - 350);  // a block has 32 KiB
  EXPECT_LT(readable(db), records);
  EXPECT_TRUE(db.fault().ok());
  EXPECT_FALSE(biggest_file(dir_ / "db/lost", ".sst").empty());
  rocksdb::WriteBatch batch;
  batch.Put(db.family(0), "new", "value");
  EXPECT_TRUE(db.write(batch, true).ok());
}

TEST_F(DatabaseTest, HasNoTextLogThatAFullDiskCouldBreak) {
  EXPECT_FALSE(std::filesystem::exists(options().path + "/LOG"));
}

}  // namespace
}  // namespace dunlin::storage
