#include "storage/data_format.hpp"

#include <gtest/gtest.h>

#include <fstream>
#include <string>

#include "tests/unit/rules/temp_dir.hpp"

namespace dunlin::storage {
namespace {

TEST(DataFormat, OwnAndOlderDataAreOpened) {
  const rules::temp_dir folder;
  EXPECT_TRUE(check_format(folder.path()).ok()) << "of version 0.2, which has no such file";
  std::ofstream(folder / "format") << format_line;
  EXPECT_TRUE(check_format(folder.path()).ok());
}

TEST(DataFormat, DataOfANewerVersionNeedThatVersion) {
  const rules::temp_dir folder;
  std::ofstream(folder / "format") << data_format + 1 << " 7.8.9 and more\n";
  const auto s = check_format(folder.path());
  EXPECT_NE(std::string(s.message()).find("dunlin 7.8.9 or later"), std::string::npos) << s;
}

TEST(DataFormat, ADamagedNumberIsNotGuessed) {
  const rules::temp_dir folder;
  for (const char* damaged : {"", "\n", "x 0.3.0\n", "1", "-1 0.3.0\n"}) {
    std::ofstream(folder / "format") << damaged;
    EXPECT_FALSE(check_format(folder.path()).ok()) << damaged;
  }
}

}  // namespace
}  // namespace dunlin::storage
