// The sample configuration with every example in force: what a user gets who removes the "# " in
// front of each of them, and makes the files and secrets that they name.
#pragma once

#include <gtest/gtest.h>

#include <fstream>
#include <regex>
#include <string>
#include <utility>
#include <vector>

#include "tests/fakes/authority.hpp"

namespace dunlin {

// A line that begins with a key, with an entry of a list or with a comment of its own is an
// example. The other comments are prose.
inline std::string without_comment_signs(std::istream& sample, int& examples) {
  static const std::regex example("( *)# ( *(- .*|[a-z_0-9]+:( .*)?|#.*))");
  std::string all, line;
  while (std::getline(sample, line)) {
    std::smatch m;
    const bool is_example = std::regex_match(line, m, example);
    examples += is_example;
    all += (is_example ? m.str(1) + m.str(2) : line) + "\n";
  }
  return all;
}

inline void put_in(std::string& text, const std::string& example, const std::string& real) {
  size_t at = text.find(example);
  ASSERT_NE(at, std::string::npos) << example;
  for (; at != std::string::npos; at = text.find(example, at + real.size()))
    text.replace(at, example.size(), real);
}

inline std::string secret_file() {
  const std::string path = testing::TempDir() + "/shop.secret";
  std::ofstream(path) << "0123456789ABCDEF\n";
  return path;
}

// The files belong to `ca`.
inline std::string sample_with_every_example(const fakes::authority& ca) {
  std::ifstream sample("tools/dunlin.sample.yaml");
  int examples = 0;
  std::string text = without_comment_signs(sample, examples);
  EXPECT_GT(examples, 100);
  // As the sample says, commands exclude its example of a cluster without a database.
  put_in(text, "commands:\n  enabled: true", "commands:\n  enabled: false");

  const auto server = ca.issue("server"), other = ca.issue("other"), node = ca.issue("node");
  for (const auto& [example, real] : std::vector<std::pair<std::string, std::string>>{
           {" server.pem", " " + server.certificate},
           {" server.key", " " + server.key},
           {" other.pem", " " + other.certificate},
           {" other.key", " " + other.key},
           {" node.pem", " " + node.certificate},
           {" node.key", " " + node.key},
           {" nodes-ca.pem", " " + ca.file},
           {" clients-ca.pem", " " + ca.file},
           {" rocketmq-ca.pem", " " + ca.file},
           {" rocketmq.pem", " " + node.certificate},
           {" rocketmq.key", " " + node.key},
           {" shop.secret", " " + secret_file()},
           {" revoked.pem", " " + ca.revocations()},
           {"\"...\"", "a-secret-of-the-test"},
           {"REPLACE-this-by-a-random-secret", "0123456789abcdef"},
           {"REPLACE-this-by-another-random-secret", "fedcba9876543210"},
           {"$4096:...",
            "$4096:c2FsdHNhbHRzYWx0$" + std::string(43, 'A') + "=:" + std::string(43, 'A') + "="}})
    put_in(text, example, real);
  return text;
}

}  // namespace dunlin
