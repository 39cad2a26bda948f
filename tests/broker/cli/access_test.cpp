// The table of docs/security/access-control.md is what `dunlin access test` says of the
// configuration on that page.
#include <gtest/gtest.h>

#include <cstdlib>
#include <fstream>
#include <sstream>
#include <string>
#include <vector>

#include "broker/cli/cli.hpp"

namespace dunlin {
namespace {

std::string page() {
  std::ifstream in("docs/security/access-control.md");
  std::stringstream text;
  text << in.rdbuf();
  return text.str();
}

// The cells of a row, without the marks around code.
std::vector<std::string> cells(const std::string& row) {
  std::vector<std::string> out;
  std::istringstream in(row.substr(1));
  for (std::string cell; std::getline(in, cell, '|');) {
    std::string text;
    for (const char c : cell)
      if (c != '`') text += c;
    const size_t first = text.find_first_not_of(' ');
    out.push_back(first == std::string::npos
                      ? ""
                      : text.substr(first, text.find_last_not_of(' ') - first + 1));
  }
  return out;
}

int ask(std::vector<std::string> words) {
  std::vector<char*> argv;
  for (auto& w : words) argv.push_back(w.data());
  return run_cli(static_cast<int>(argv.size()), argv.data(),
                 [](const loaded_config&) { return 2; });
}

TEST(AccessTest, SaysWhatTheGuideSays) {
  const std::string text = page();
  const size_t begin = text.find("```yaml\n") + 8;
  const std::string file = std::string(std::getenv("TEST_TMPDIR")) + "/access.yaml";
  std::ofstream(file) << text.substr(begin, text.find("```", begin) - begin);
  std::istringstream lines(text.substr(text.find("| user | client ID |")));
  std::string line;
  std::getline(lines, line);
  std::getline(lines, line);  // the rule below the heads
  int rows = 0;
  for (; std::getline(lines, line) && line.starts_with("|"); ++rows) {
    const auto row = cells(line);
    ASSERT_EQ(row.size(), 5u) << line;
    std::vector<std::string> words{"dunlin", "access", "test", "--config", file, row[0], row[1]};
    words.emplace_back("--offline");
    std::istringstream act(row[2]);
    for (std::string word; act >> word;) words.push_back(word);
    if (!row[3].empty()) words.push_back(row[3]);
    testing::internal::CaptureStdout();
    const int code = ask(words);
    const std::string said = testing::internal::GetCapturedStdout();
    EXPECT_EQ(code, row[4] == "allowed" ? 0 : 1) << line << '\n' << said;
    EXPECT_TRUE(said.starts_with(row[4] + ": ")) << line << '\n' << said;
  }
  EXPECT_GE(rows, 20);
}

}  // namespace
}  // namespace dunlin
