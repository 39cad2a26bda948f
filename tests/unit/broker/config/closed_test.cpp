// Only a written line opens a node: not a file that an editor, a full disk or a crash has cut off.
#include "broker/config/closed.hpp"

#include <algorithm>
#include <optional>

#include "broker/config/fill.hpp"
#include "broker/config/last_run.hpp"
#include "broker/config/yaml.hpp"
#include "tests/unit/broker/config/whole_sample.hpp"
#include "tests/unit/rules/temp_dir.hpp"

namespace dunlin::configuration {
namespace {

loaded_config good(const std::string& text) {
  auto c = parse_config(text, {.file = "f.yaml"});
  EXPECT_TRUE(c.ok()) << std::string(c.status().message());
  return c.ok() ? *c : loaded_config{};
}
size_t missing(const std::string& from, const std::string& to) {
  return opened_silently(closed_by(good(from)), good(to)).size();
}

// Without comments: a cut in one of them leaves what a cut before it leaves.
std::string code_of(const std::string& yaml) {
  std::string out;
  std::istringstream in(yaml);
  for (std::string line; std::getline(in, line);)
    if (const auto text = line.find_first_not_of(' '); text != line.npos && line[text] != '#')
      out += line.substr(0, line.find("  #")) + '\n';
  return out;
}

// What the file says, without the checks that need certificates and ports: they only refuse more.
std::optional<loaded_config> read(const std::string& text) {
  loaded_config c;
  faults wrong;
  origins where;
  const node tree = parse_yaml(text, "f.yaml", wrong);
  fill(tree, c.values, {where, wrong});
  if (!wrong.empty()) return {};
  for (const auto& [key, place] : where) c.origins[key] = place.to_string();
  return c;
}

TEST(Closed, AFileThatIsCutAnywhereOpensNothing) {
  const fakes::authority ca("closed-ca");
  std::string text = code_of(sample_with_every_example(ca));
  put_in(text, "anonymous: true", "anonymous: false");
  const closures before = closed_by(good(text));
  EXPECT_EQ(before,
            (closures{"access.anonymous", "access.roles", "access.users", "cluster.secret",
                      "http.keys", "listeners.tls.tls.client_certificate", "product.device_role"}));
  size_t accepted = 0;
  for (size_t size = 0; size < text.size(); ++size) {
    const auto cut = read(text.substr(0, size));
    if (!cut || !opened_silently(before, *cut).empty()) continue;
    ++accepted;
    closures now = closed_by(*cut);
    // Without topics, a device can do nothing.
    if (cut->values.product().topics().empty()) now.insert("product.device_role");
    EXPECT_TRUE(std::includes(now.begin(), now.end(), before.begin(), before.end()))
        << "cut after " << text.substr(size < 60 ? 0 : size - 60, std::min<size_t>(size, 60));
  }
  EXPECT_GT(accepted, 100u) << "what follows the last protection may be cut";
}

TEST(Closed, OnlyTheLineForExactlyThisProtectionOpensIt) {
  const std::string users = "access: {users: [{name: a, password: b}]}\n";
  EXPECT_EQ(missing(users, "access: {anonymous: true}"), 1u);
  EXPECT_EQ(missing(users, "access:\n  users:\n"), 1u) << "a list that says nothing";
  EXPECT_EQ(missing(users, "access: {users: []}"), 0u);
  EXPECT_EQ(missing(users, "access: {users: [{name: c, password: d}]}"), 0u);
  EXPECT_EQ(missing("access: {anonymous: false}", "access: {users: []}"), 1u);
  EXPECT_EQ(missing("access: {anonymous: false}", "access: {anonymous: true}"), 0u);
  const std::string keys = "http: {keys: [{name: a, secret: 0123456789abcdef}]}\n";
  EXPECT_EQ(missing(keys, "http: {enabled: true}"), 1u);
  EXPECT_EQ(missing(keys, "http: {keys: []}"), 0u);
  EXPECT_EQ(missing(keys + users, "log: {level: info}"), 2u);
}

TEST(Closed, AListenerThatDemandedCertificatesSaysWhenItDoesNot) {
  const fakes::authority ca("certificates-ca");
  const auto server = ca.issue("server");
  const std::string files = "certificate: " + server.certificate + ", key: " + server.key;
  const auto listener = [&](const std::string& name, const std::string& more) {
    return "{name: " + name + ", transport: tls, address: \"127.0.0.1:0\", tls: {" + files + more +
           "}}";
  };
  const std::string demands = ", client_certificate: required, ca: " + ca.file;
  const std::string open = listener("open", ", client_certificate: none");
  const std::string before = "listeners: [" + open + ", " + listener("b", demands) + "]";
  EXPECT_EQ(missing(before, "listeners: [" + open + ", " + listener("b", "") + "]"), 1u);
  EXPECT_EQ(missing(before, "listeners: [" + open + ", " +
                                listener("b", ", client_certificate: none") + "]"),
            0u);
  EXPECT_EQ(missing(before, "listeners: [{name: tcp, address: \"127.0.0.1:0\"}]"), 1u);
  EXPECT_EQ(missing(before,
                    "listeners: [{name: tcp, address: \"127.0.0.1:0\", tls: "
                    "{client_certificate: none}}]"),
            0u)
      << "the line is possible without TLS";
}

class LastRun : public testing::Test {
 protected:
  loaded_config load(const std::string& text) {
    std::ofstream(folder_ / "f.yaml") << text;
    auto c = load_config({.file = folder_ / "f.yaml"});
    EXPECT_TRUE(c.ok()) << std::string(c.status().message());
    return c.ok() ? *c : loaded_config{};
  }
  std::string data_dir(const std::string& name) {
    std::filesystem::create_directory(folder_ / name);
    return "node:\n  data_dir: " + folder_ / name + "\n";
  }
  static constexpr const char* users = "access: {users: [{name: a, password: b}]}\n";
  const rules::temp_dir folder_;
};

TEST_F(LastRun, ANodeThatWasClosedDoesNotStartOpen) {
  const std::string node = data_dir("data");
  const auto closed = load(node + users);
  EXPECT_TRUE(objections(closed).empty());
  note_run(closed.values.node().data_dir(), closed);
  EXPECT_TRUE(objections(closed).empty());
  EXPECT_EQ(objections(load(node)).size(), 1u);
  const auto open = load(node + "access: {users: []}\n");
  EXPECT_TRUE(objections(open).empty());
  note_run(open.values.node().data_dir(), open);
  EXPECT_TRUE(objections(load(node)).empty())
      << "the line may go when the node has started with it";
}

TEST_F(LastRun, TheNoteIsFoundWhenTheFileHasLostItsDataDirectory) {
  const auto closed = load(data_dir("data") + users);
  note_run(closed.values.node().data_dir(), closed);
  EXPECT_EQ(objections(load("node:\n  data_dir: " + folder_ / "da")).size(), 1u);
  EXPECT_EQ(objections(load("node:\n  name: n1\n")).size(), 1u);
  std::filesystem::remove_all(folder_ / "data");
  EXPECT_TRUE(objections(load("node:\n  name: n1\n")).empty()) << "a new node";
}

TEST_F(LastRun, DataOfANewerVersionAreLeftAlone) {
  const std::string node = data_dir("data");
  std::ofstream(folder_ / "data/format") << "999 9.0.0\n";
  const auto told = objections(load(node));
  ASSERT_EQ(told.size(), 1u);
  EXPECT_NE(told[0].find("f.yaml:2:13: node.data_dir: "), std::string::npos) << told[0];
  EXPECT_NE(told[0].find("written by dunlin 9.0.0 or later"), std::string::npos) << told[0];
}

}  // namespace
}  // namespace dunlin::configuration
