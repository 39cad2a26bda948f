#include "broker/node/process/file_watch.hpp"

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

namespace dunlin {
namespace {

namespace fs = std::filesystem;

class FileWatch : public testing::Test {
 protected:
  const fs::path folder = fs::path(testing::TempDir()) / "file_watch";
  void SetUp() override {
    fs::remove_all(folder);
    fs::create_directories(folder);
  }
  void write(const char* name, const char* text) { std::ofstream(folder / name) << text; }
  // Whether a change is told by the time the file rests.
  static bool changes(file_watch& w) {
    for (int i = 0; i < file_watch::looks_at_rest; ++i) EXPECT_FALSE(w.changed());
    return w.changed();
  }
};

TEST_F(FileWatch, TellsEachChangeOnce) {
  write("a", "1");
  file_watch w(folder / "a");
  EXPECT_FALSE(changes(w));
  write("a", "22");
  EXPECT_TRUE(changes(w));
  EXPECT_FALSE(changes(w));
}

TEST_F(FileWatch, WaitsWhileAFileIsBeingWritten) {
  write("a", "1");
  file_watch w(folder / "a");
  std::string text = "1";
  for (int i = 0; i < 5; ++i) {
    write("a", (text += "more").c_str());
    EXPECT_FALSE(w.changed());
    EXPECT_FALSE(w.changed());
  }
  EXPECT_TRUE(w.changed());
}

TEST_F(FileWatch, SeesALinkThatLeadsToAnotherFile) {
  fs::create_directories(folder / "old");
  fs::create_directories(folder / "new");
  write("old/a", "1");
  write("new/a", "2");
  fs::create_symlink("old", folder / "data");
  file_watch w(folder / "data" / "a");
  fs::create_symlink("new", folder / "next");
  fs::rename(folder / "next", folder / "data");
  EXPECT_TRUE(changes(w));
}

TEST_F(FileWatch, WaitsForAFileThatIsMissing) {
  write("a", "1");
  file_watch w(folder / "a");
  fs::rename(folder / "a", folder / "b");
  EXPECT_FALSE(changes(w));
  write("a", "22");
  EXPECT_TRUE(changes(w));
}

}  // namespace
}  // namespace dunlin
