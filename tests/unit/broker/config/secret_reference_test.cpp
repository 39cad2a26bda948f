// What a secret key refuses, and the real secrets that it must not mistake for that.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "broker/config/config.hpp"
#include "broker/config/fill.hpp"
#include "broker/config/yaml.hpp"

namespace dunlin {
namespace {

// The faults of single keys.
std::string faults_of_keys(const std::string& text) {
  configuration::faults wrong;
  configuration::origins where;
  config values;
  const auto tree = configuration::parse_yaml(text, "f.yaml", wrong);
  if (wrong.empty()) configuration::fill(tree, values, {where, wrong});
  return std::string(wrong.status().message());
}
std::string faults_of_password(const std::string& value) {
  return faults_of_keys("access:\n  users:\n    - name: a\n      password: " + value + '\n');
}

// For each secret key, a configuration that gives it `value`.
std::vector<std::string> with_each_secret(const google::protobuf::Descriptor& section,
                                          const std::string& value) {
  std::vector<std::string> all;
  for (int i = 0; i < section.field_count(); ++i) {
    const auto& f = *section.field(i);
    std::vector<std::string> inner;
    if (f.message_type()) inner = with_each_secret(*f.message_type(), value);
    if (f.options().GetExtension(proto::secret)) inner = {value};
    for (const std::string& one : inner)
      all.push_back('{' + f.name() + ": " + (f.is_repeated() ? '[' + one + ']' : one) + '}');
  }
  return all;
}

TEST(SecretReference, EverySecretKeyRefusesEachKind) {
  for (const char* value : {"$KEY", "'{{ key }}'", "!env KEY", "SECRET"}) {
    const auto all = with_each_secret(*config::descriptor(), value);
    EXPECT_GE(all.size(), 20u);
    for (const std::string& text : all)
      EXPECT_TRUE(faults_of_keys(text).contains("Hint: ")) << text;
  }
  for (const std::string& text : with_each_secret(*config::descriptor(), "a-real-one"))
    EXPECT_EQ(faults_of_keys(text), "") << text;
}

TEST(SecretReference, VariablesAndTemplatesAreRefusedWithoutBeingQuoted) {
  for (const char* value : {"${KEY}",
                            "${k}",
                            "${KEY:-fallback}",
                            "${env:KEY}",
                            "a-${KEY}-b",
                            "${{ secrets.KEY }}",
                            "$KEY",
                            "$db_key",
                            "$password",
                            "$env:Key",
                            "$(KEY)",
                            "$(cat /run/key)",
                            "%KEY%",
                            "%{key}",
                            "#{Key}",
                            "$__file{/run/key}",
                            "{{ .Values.key }}",
                            "a{{key}}",
                            "<%= key %>",
                            "<your key>",
                            "env:KEY",
                            "file:///run/key",
                            "vault:secret/mqtt#key",
                            "ENC[AES256_GCM,data:x]",
                            "!env KEY"}) {
    const std::string told = faults_of_password('\'' + std::string(value) + '\'');
    EXPECT_TRUE(told.contains("access.users.0.password: has a variable or a template")) << value;
    EXPECT_TRUE(told.contains("DUNLIN_ACCESS_USERS_0_PASSWORD")) << told;
    EXPECT_FALSE(told.contains(value)) << told;
  }
}

TEST(SecretReference, TagsAndPlaceholdersAreRefused) {
  for (const char* value : {"!secret mqtt", "!vault 'x'", "!!binary YQ==", "!unquoted"})
    EXPECT_TRUE(faults_of_password(value).contains("has a YAML tag")) << value;
  for (const char* value : {"'...'", "3f9c...", "SECRET", "PASSWORD", "REPLACE-this"})
    EXPECT_TRUE(faults_of_password(value).contains("placeholder of an example")) << value;
}

TEST(SecretReference, AReferenceThatBreaksTheYamlGetsTheHint) {
  for (const char* text : {"cluster: {secret: ${KEY}}", "cluster:\n  secret: {{ key }}\n"})
    EXPECT_TRUE(faults_of_keys(text).contains("expands no variables")) << faults_of_keys(text);
}

TEST(SecretReference, RealSecretsAndHashesPass) {
  for (const char* value : {"pa$$w0rd",
                            "$uperman",
                            "$ecret1",
                            "a$BC",
                            "100%",
                            "%a%",
                            "5%OFF%",
                            "{abc}",
                            "x${y",
                            "a${b}c",
                            "}{{",
                            "a<b>c",
                            "!bang",
                            "secret",
                            "my SECRET",
                            "wait for it...",
                            "$7$101$c2FsdA==$AB/CD==",
                            "$2b$10$N9qo8uLOickgx2ZMRZoMye",
                            "$y$j9T$AB$CD",
                            "SCRAM-SHA-256$4096:c2FsdA==$AB/c=:DE="})
    EXPECT_EQ(faults_of_password('\'' + std::string(value) + '\''), "") << value;
  EXPECT_EQ(faults_of_password("!!str 1234"), "");
}

TEST(SecretReference, UrlsHeadersAndPropertiesAreCheckedInParts) {
  const auto url = [](const std::string& u) {
    return faults_of_keys("store: {postgresql: {url: \"" + u + "\"}}");
  };
  const auto header = [](const std::string& h) {
    return faults_of_keys("access: {http: {headers: [\"" + h + "\"]}}");
  };
  for (const char* u : {"postgresql://a:${PW}@db/d", "postgresql://a:$PW@db/d",
                        "postgresql://a:PASSWORD@db/d", "host=db password='$PW' user=a"})
    EXPECT_NE(url(u), "") << u;
  for (const char* u : {"postgresql://a:p%C3%A4$X@db/d", "postgresql://vault:pw@db/d"})
    EXPECT_EQ(url(u), "") << u;
  for (const char* h : {"Authorization: Bearer $TOKEN", "Authorization: Bearer SECRET", "K: ${K}"})
    EXPECT_TRUE(header(h).contains("access.http.headers.0")) << h;
  for (const char* h : {"SECRET: 0a1b", "env: production", "Authorization: Basic YTpi/A=="})
    EXPECT_EQ(header(h), "") << h;
  EXPECT_NE(faults_of_keys("connectors: [{kafka: {properties: [ssl.key.password=$PW]}}]"), "");
}

TEST(SecretReference, OverridesAreCheckedAndCanSupplyTheSecret) {
  const std::string file = "access: {users: [{name: a, password: '${PW}'}]}";
  const auto with_variable = [&](const char* name, const char* value) {
    return parse_config(file, {.file = "f.yaml", .environment = {{name, value}}}).ok();
  };
  EXPECT_TRUE(with_variable("DUNLIN_ACCESS_USERS_0_PASSWORD", "real"));
  EXPECT_FALSE(with_variable("DUNLIN_ACCESS_USERS_0_PASSWORD", "$(PW)"));
  EXPECT_FALSE(with_variable("DUNLIN_ACCESS_USERS", "[{name: a, password: !env PW}]"));
  EXPECT_TRUE(parse_config(file, {.settings = {"access.users.a.password=real"}}).ok());
  EXPECT_FALSE(parse_config(file, {.settings = {"access.users.a.password=$PW"}}).ok());
}

}  // namespace
}  // namespace dunlin
