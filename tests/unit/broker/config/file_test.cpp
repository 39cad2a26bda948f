// Configuration files that are damaged, empty, of another broker, or not what a parser expects.
#include <gtest/gtest.h>

#include <fstream>

#include "broker/config/config.hpp"
#include "tests/unit/rules/temp_dir.hpp"

namespace dunlin {
namespace {

class ConfigFolder : public testing::Test {
 protected:
  // What a command is told about this file, without its path.
  std::string told(const std::string& text) {
    const std::string path = write("f.yaml", text);
    const auto c = load_config({.file = path});
    const std::string all = c.ok() ? "ok" : std::string(c.status().message());
    return all.starts_with(path) ? all.substr(path.size()) : all;
  }
  std::string write(const std::string& name, const std::string& text) {
    std::ofstream(folder_ / name, std::ios::binary) << text;
    return folder_ / name;
  }
  salvaged_config salvage(const std::string& text) {
    const auto c = salvage_config({.file = write("f.yaml", text)});
    EXPECT_TRUE(c.ok()) << std::string(c.status().message());
    return c.ok() ? *c : salvaged_config{};
  }
  const rules::temp_dir folder_;
};

TEST_F(ConfigFolder, AFileThatSetsNothingIsRefused) {
  for (const char* nothing :
       {"", "\n", "# node: {name: a}\n", "node:\n", "node:\nhttp:\n  # a: b\n"})
    EXPECT_TRUE(told(nothing).starts_with(": sets nothing. Hint: is it complete?")) << nothing;
  EXPECT_EQ(told("{}"), "ok");
  EXPECT_EQ(told("rules: []"), "ok");
}

TEST_F(ConfigFolder, TheCauseIsNamedWhereYamlOnlyStumbles) {
  EXPECT_EQ(told("# a\rnode:\r  name: a\r").substr(0, 29), ": its lines end with CR alone");
  EXPECT_EQ(told("\n```yaml\nnode: {name: a}\n```\n").substr(0, 24), ":2: is the fence of a co");
  EXPECT_EQ(told("node:\n\tname: n1\n"),
            ":2:6: this line begins with a tab. Hint: YAML requires spaces: replace the tabs");
  for (const char* odd :
       {"node:\n\u00A0 name: n1\n", "node:\n  name:\u00A0n1\n", "node:\u00A0{name: n1}\n"})
    EXPECT_NE(told(odd).find("contains a no-break space where"), std::string::npos) << told(odd);
  EXPECT_EQ(told("guard: {bans: [{client_id: a, reason: \"a\u00A0b: c\"}]}"), "ok");
  EXPECT_EQ(told("{\n\t\"node\": {\n\t\t\"name\": \"a\"\n\t}\n}\n"), "ok") << "JSON with tabs";
  EXPECT_EQ(told(std::string("n\0o\0d\0e\0", 8)).substr(0, 19), ": is not UTF-8 text");
  EXPECT_EQ(told("\xEF\xBB\xBFnode: {name: a}\r\nhttp: {enabled: true}\r\n"), "ok");
}

TEST_F(ConfigFolder, TheConfigurationOfAnotherBrokerIsRecognised) {
  for (const char* text :
       {"# Place your local configuration\n\npid_file /run/m.pid\npersistence true\n",
        "listener 1883\nallow_anonymous true\n"})
    EXPECT_TRUE(told(text).starts_with(": is the configuration of Mosquitto.")) << told(text);
  for (const char* text : {"## NOTE:\nnode {\n  name = \"emqx@127.0.0.1\"\n}\n",
                           "node.name = emqx@127.0.0.1\n", "allow_anonymous = off\n"})
    EXPECT_TRUE(told(text).starts_with(": is the configuration of EMQX")) << told(text);
}

TEST_F(ConfigFolder, PathsOfFilesCountFromTheConfiguration) {
  write("secret", "0123456789abcdef");
  const std::string key = "http: {keys: [{name: a, secret_file: ";
  EXPECT_EQ(told(key + "secret}]}"), "ok");
  EXPECT_NE(told(key + "missing}]}").find("cannot be read"), std::string::npos);
  // The value may be a secret that was written there by mistake.
  EXPECT_EQ(told(key + "hunter2}]}").find("hunter2"), std::string::npos);
  std::ofstream("beside_the_program") << "0123456789abcdef";
  EXPECT_NE(told(key + "beside_the_program}]}").find("cannot be read"), std::string::npos);
}

TEST_F(ConfigFolder, ADamagedFileStillNamesTheNode) {
  const std::string http = "http:\n  address: \"127.0.0.1:81\"\n";
  for (const std::string& damaged :
       {"nodes: {name: a}\n" + http, "node: {name: a\n" + http, http + "node: {name: a\n",
        "node:\n name: a\n  b: c\n" + http + "log: {level: x}\n"}) {
    EXPECT_NE(told(damaged), "ok") << damaged;
    const auto c = salvage(damaged);
    EXPECT_EQ(c.values.http().address(), "127.0.0.1:81") << damaged;
    EXPECT_TRUE(c.knows_address);
  }
  EXPECT_TRUE(salvage("").knows_address) << "the default";
  EXPECT_TRUE(salvage("listeners: [").knows_address);
  EXPECT_FALSE(salvage("{\"http\": {\"address\": \"a:1\"}, \"log\": {]").knows_address);
  EXPECT_FALSE(salvage_config({.file = folder_ / "f.yaml", .settings = {"http.adress=x"}}).ok())
      << "it might name another node";
}

}  // namespace
}  // namespace dunlin
