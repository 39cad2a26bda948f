// A database with overwritten and deleted keys in several tables and in its log. Whatever happens
// to its files, it refuses to open and stays as it is, or has no outdated record.
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <map>
#include <random>
#include <sstream>

#include "storage/commit_mark.hpp"
#include "storage/database.hpp"
#include "tests/unit/rules/temp_dir.hpp"
#include "tests/unit/storage/damage.hpp"

namespace dunlin::storage {
namespace {

namespace fs = std::filesystem;
using contents = std::map<std::string, std::string>;

class RepairTest : public ::testing::Test {
 protected:
  static constexpr int keys = 600, records_in_block = 40;

  // Leaves the files as a killed process does.
  void fill(bool filtered = true) {
    database_options o = options();
    o.path = dir_ / "running";
    o.families[1].filtered = filtered;
    database db(o);
    ASSERT_TRUE(db.open().ok());
    for (const int step : {1, 2, 3, 5}) {
      change(db, step);
      if (step == 5) break;
      ASSERT_TRUE(db->Flush({}, db.family(1)).ok());
      if (step == 1) {  // its sequence numbers become 0
        rocksdb::CompactRangeOptions how;
        how.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForce;
        ASSERT_TRUE(db->CompactRange(how, db.family(1), nullptr, nullptr).ok());
      }
    }
    fs::copy(o.path, dir_ / "whole");
    restore();
  }
  void change(database& db, int step) {
    rocksdb::WriteBatch batch;
    for (int n = 0; n < keys; n += step) {
      const std::string name = std::to_string(1000 + n);
      if (step > 1 && random_() % 3 == 0) {
        batch.Delete(db.family(1), name);
        truth_.erase(name);
      } else {
        std::string& value = truth_[name] = std::string(1000, ' ');
        for (char& c : value) c = static_cast<char>(random_());
        batch.Put(db.family(1), name, value);
      }
      if (n / step % 60 < 59 && n + step < keys) continue;
      batch.Put(db.family(0), "step", std::to_string(step));  // never flushed: it keeps all logs
      ASSERT_TRUE(db.write(batch, true).ok());
      batch.Clear();
    }
  }
  void restore() {
    fs::remove_all(path_);
    fs::copy(dir_ / "whole", path_);
  }
  // Opening turns the logs into tables, so that they cannot make up for a damaged block.
  void flush_logs() { ASSERT_TRUE(start().ok()); }

  database_options options(accepted_loss accepted = accepted_loss::blocks) const {
    return {.path = path_,
            .name = "store",
            .families = {{"default", 1 << 20}, {"records", 8 << 20}},
            .accepted = accepted};
  }
  absl::StatusOr<contents> start(accepted_loss accepted = accepted_loss::blocks) {
    database db(options(accepted));
    if (auto s = db.open(); !s.ok()) return s;
    contents all;
    const auto read = [&] {
      all.clear();
      const std::unique_ptr<rocksdb::Iterator> at{db->NewIterator({}, db.family(1))};
      for (at->SeekToFirst(); at->Valid(); at->Next())
        all[at->key().ToString()] = at->value().ToString();
      return at->status().ok() ? absl::OkStatus() : db.read_error("cannot be read", at->status());
    };
    if (!read().ok())
      if (auto s = db.recover(read); !s.ok()) return s;
    told_ |= !db.losses().empty();
    return all;
  }
  contents files() const {
    contents all;
    for (const auto& f : fs::directory_iterator(path_))
      all[f.path().filename()] = (std::ostringstream() << std::ifstream(f.path()).rdbuf()).str();
    all.erase("LOCK");
    return all;
  }
  void expect_nothing_outdated(const contents& found) const {
    for (const auto& [name, value] : found)
      EXPECT_TRUE(truth_.contains(name) && truth_.at(name) == value) << name << " has come back";
  }
  std::string table_of_step(int index) const {
    std::vector<std::string> large;
    for (const auto& [number, file] : numbered_files(path_, ".sst"))
      if (fs::file_size(file) > 10'000) large.push_back(file);
    return large.at(index);
  }

  rules::temp_dir dir_;
  const std::string path_ = dir_ / "db";
  std::mt19937 random_{1};
  contents truth_;
  bool told_ = false;
};

TEST_F(RepairTest, EveryFileFlippedTruncatedAndDeletedInTurn) {
  fill();
  for (const auto& [name, bytes] : files())
    for (const double at : {0.02, 0.5, 0.995, -0.5, -0.999, 2.0}) {
      SCOPED_TRACE(name + " " + std::to_string(at));
      restore();
      const std::string file = path_ + "/" + name;
      if (at > 1)
        fs::remove(file);
      else if (at < 0)
        fs::resize_file(file, static_cast<uintmax_t>(-at * static_cast<double>(bytes.size())));
      else
        damage(file, at);
      const contents before = files();
      told_ = false;
      const auto first = start();
      EXPECT_TRUE(first.ok() || name.ends_with(".log") || name.ends_with(".sst")) << first.status();
      const auto second = start();
      ASSERT_EQ(second.ok(), first.ok()) << first.status() << second.status();
      if (!first.ok()) {
        EXPECT_NE(first.status().message().find("dunlin store repair"), std::string::npos)
            << first.status();
        EXPECT_TRUE(files() == before);
        const auto accepted = start(accepted_loss::any);
        ASSERT_TRUE(accepted.ok()) << accepted.status();
        if (name.ends_with(".sst")) expect_nothing_outdated(*accepted);
        continue;
      }
      EXPECT_TRUE(*first == *second);
      expect_nothing_outdated(*first);
      EXPECT_GE(first->size() + (told_ ? records_in_block : 0), truth_.size());
    }
}

TEST_F(RepairTest, TheOtherDeletionsOfADamagedTableHold) {
  fill();
  flush_logs();
  damage(table_of_step(1), 0.2);
  damage(table_of_step(1), 0.7);
  const auto found = start();
  ASSERT_TRUE(found.ok()) << found.status();
  expect_nothing_outdated(*found);
  EXPECT_LT(found->size(), truth_.size());
  EXPECT_GE(found->size() + records_in_block * size_t{2}, truth_.size());
}

// As the tables of version 0.3.
TEST_F(RepairTest, WithoutAFilterOnlyAnOperatorDropsWhatMayBeOutdated) {
  fill(false);
  flush_logs();
  damage(table_of_step(1));
  for (int i = 0; i < 2; ++i) EXPECT_TRUE(absl::IsFailedPrecondition(start().status()));
  const auto found = start(accepted_loss::any);
  ASSERT_TRUE(found.ok()) << found.status();
  expect_nothing_outdated(*found);
  EXPECT_GT(found->size(), truth_.size() / 2);
}

TEST_F(RepairTest, WhatMayLoseNothingIsVerifiedAndLeftAlone) {
  fill();
  damage(table_of_step(1));
  const contents before = files();
  EXPECT_TRUE(absl::IsFailedPrecondition(database(options(accepted_loss::none)).open()));
  EXPECT_TRUE(files() == before);
}

TEST_F(RepairTest, ATornRecordBehindTheSyncedManifestIsNoDamage) {
  fill();
  std::ofstream(biggest_file(path_, "MANIFEST"), std::ios::app) << std::string("abcd\x40\0\1xy", 9);
  database db(options());
  ASSERT_TRUE(db.open().ok());
  EXPECT_FALSE(db.was_repaired());
}

TEST_F(RepairTest, ASwitchThatWasInterruptedIsCompleted) {
  fill();
  fs::remove(path_ + "/CURRENT");
  ASSERT_TRUE(database(options()).repair_if_damaged().value());
  fs::rename(path_ + "/lost", path_ + ".repair-old");
  fs::rename(path_, path_ + ".repair");
  EXPECT_TRUE(start().value() == truth_);
  EXPECT_TRUE(fs::exists(path_ + "/lost"));
}

}  // namespace
}  // namespace dunlin::storage
