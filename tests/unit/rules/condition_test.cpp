#include "rules/condition.hpp"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace dunlin::rules {
namespace {

// "match", or the name of the reason.
std::string outcome(std::string_view pattern, std::string_view text) {
  const auto parsed = condition::parse(pattern);
  if (!parsed.ok()) return std::string(parsed.status().message());
  json_payload payload;
  payload.read(text);
  const auto reason = (*parsed)->test(payload);
  return reason ? name(*reason) : "match";
}

std::string explanation(std::string_view pattern, std::string_view text) {
  json_payload payload;
  payload.read(text);
  return (*condition::parse(pattern))->explain(payload);
}

std::string error_of(std::string_view pattern) {
  return std::string(condition::parse(pattern).status().message());
}

std::string repeated(const std::string& part, size_t count, const std::string& between = "") {
  std::string all = part;
  while (--count > 0) all += between + part;
  return all;
}

TEST(Condition, EachEntryMatchesTheseValues) {
  struct row {
    std::string entry;
    std::vector<std::string> matching, others;
  };
  const std::vector<row> rows{
      {R"("a")", {R"("a")", R"("\u0061")", R"([1, "a"])"}, {R"("A")", R"("ab")", "null", "[]"}},
      {R"("")", {R"("")"}, {"null", "0", "false"}},
      {"300", {"300", "300.0", "3e2"}, {R"("300")", "301", "-300"}},
      {"0", {"0", "-0", "0.0"}, {"false", "null"}},
      {"21.7", {"21.7", "21.700000"}, {"21.71"}},
      {"9007199254740993", {"9007199254740993"}, {"9007199254740992"}},
      {"18446744073709551615", {"18446744073709551615"}, {"18446744073709551614", "-1"}},
      {"true", {"true"}, {"false", "1", R"("true")"}},
      {"null", {"null", "[null]"}, {"0", R"("")", "{}", "[]"}},
      {R"({"prefix": "ab"})", {R"("ab")", R"("abc")"}, {R"("a")", R"("Abc")", R"("cab")"}},
      {R"({"prefix": "1"})", {R"("12")"}, {"12"}},
      {R"({"suffix": ".jpg"})", {R"("a.jpg")"}, {R"("a.jpg ")", R"("jpg")"}},
      {R"({"contains": "温度"})", {R"("a温度b")", R"("\u0000温度")"}, {R"("温")", "{}"}},
      {R"({"contains": ""})", {R"("")"}, {"null"}},
      {R"({"numeric": [">", 80]})", {"80.5", "1e400", "[1, 81]"}, {"80", R"("81")", "true"}},
      {R"({"numeric": [">", 0, "<=", 5]})", {"0.1", "5"}, {"0", "5.1", "[0, 6]"}},
      {R"({"numeric": [">=", -1, "<", 1]})", {"-1", "0"}, {"1", "-1.5"}},
      {R"({"numeric": ["=", 2.0]})", {"2"}, {"3"}},
      {R"({"anything-but": "a"})",
       {R"("b")", "1", "null", R"(["a", "b"])"},
       {R"("a")", "{}", "[]"}},
      {R"({"anything-but": [1, null]})", {"2", R"("1")"}, {"1.0", "null", "[1, null]"}},
      {R"({"anything-but": {"prefix": "in"}})", {R"("out")", "1"}, {R"("init")"}},
      {R"({"cidr": "10.0.0.0/24"})",
       {R"("10.0.0.255")"},
       {R"("10.0.1.0")", R"("10.0.0.1:80")", R"("10.0.0.1\u0000")", "167772161"}},
      {R"({"cidr": "2001:db8::/32"})", {R"("2001:DB8::1")"}, {R"("2001:db9::1")", R"("10.0.0.1")"}},
      {R"({"exists": true})", {"null", "{}", "[]", "[[1]]", "false"}, {}},
      {R"({"exists": false})", {}, {"null", "{}", "[]"}},
      {"1", {"[2, 1]"}, {"[[1]]", "[1, {}]", R"({"v": 1})"}},
  };
  for (const row& r : rows) {
    const std::string pattern = R"({"v": [)" + r.entry + "]}";
    SCOPED_TRACE(pattern);
    for (const auto& v : r.matching) EXPECT_EQ(outcome(pattern, "{\"v\":" + v + '}'), "match") << v;
    for (const auto& v : r.others)
      EXPECT_EQ(outcome(pattern, "{\"v\":" + v + '}'), "no_match") << v;
    EXPECT_EQ(outcome(pattern, "{}"), r.entry == R"({"exists": false})" ? "match" : "no_match");
  }
}

TEST(Condition, AllKeysMustMatchEachByAnyEntry) {
  constexpr auto pattern = R"({"a": [1, {"exists": false}], "b": {"c": ["x", "y"]}})";
  EXPECT_EQ(outcome(pattern, R"({"a": 1, "b": {"c": "y", "d": 0}})"), "match");
  EXPECT_EQ(outcome(pattern, R"({"b": {"c": "x"}})"), "match");
  EXPECT_EQ(outcome(pattern, R"({"a": 2, "b": {"c": "x"}})"), "no_match");
  EXPECT_EQ(outcome(pattern, R"({"a": 1, "b": {"c": "z"}})"), "no_match");
}

TEST(Condition, DescendsOnlyIntoObjectsAndTakesDotsLiterally) {
  EXPECT_EQ(outcome(R"({"a": {"b": [1]}})", R"({"a": [{"b": 1}]})"), "no_match");
  EXPECT_EQ(outcome(R"({"a": {"b": [1]}})", R"({"a.b": 1})"), "no_match");
  EXPECT_EQ(outcome(R"({"a.b": [1]})", R"({"a": {"b": 1}})"), "no_match");
  EXPECT_EQ(outcome(R"({"a.b": [1]})", R"({"a.b": 1})"), "match");
  for (const auto* text : {"{}", R"({"a": 1})", R"({"a": [{"b": 1}]})"})
    EXPECT_EQ(outcome(R"({"a": {"b": [{"exists": false}]}})", text), "match") << text;
}

TEST(Condition, FieldsMayHaveTheNamesOfOperators) {
  EXPECT_EQ(outcome(R"({"a": {"prefix": ["x"], "numeric": [1, 2]}})",
                    R"({"a": {"prefix": "x", "numeric": 2}})"),
            "match");
}

TEST(Condition, AcceptsAByteOrderMarkAndTrailingNuls) {
  const std::string text = R"({"a": 1})", mark = "\xEF\xBB\xBF", nul(1, '\0');
  const std::string both = mark + text + "\r\n" + nul + nul;
  for (const auto& padded : {mark + text, text + nul, both})
    EXPECT_EQ(outcome(R"({"a": [1]})", padded), "match");
  for (const auto& wrong : {text + mark, nul + text, text + nul + 'x', mark, nul})
    EXPECT_EQ(outcome(R"({"a": [1]})", wrong), "not_json");
}

TEST(Condition, ReadsPythonsNonNumbersAsNull) {
  const std::string text = R"({"a": 1, "b": NaN, "c": [-Infinity, Infinity], "d": "\\\"NaN"})";
  EXPECT_EQ(outcome(R"({"a": [1], "b": [null], "d": ["\\\"NaN"]})", text), "match");
  EXPECT_EQ(outcome(R"({"a": [1]})", R"({"a": 1, "b": NaNa})"), "not_json");
}

constexpr auto any_object = R"({"z": [{"exists": false}]})";

TEST(Condition, OnlyAnObjectCanMatch) {
  for (const auto* text : {"", "21", "[{}]", "null", "{", "{}{}", "{'a': 1}", "{\"a\": \"\xFF\"}"})
    EXPECT_EQ(outcome(any_object, text), "not_json") << text;
}

TEST(Condition, APayloadAtALimitIsEvaluatedAndOneBeyondItIsNot) {
  const auto of_bytes = [](size_t n) { return R"({"a":")" + std::string(n - 8, 'x') + "\"}"; };
  const auto of_values = [](size_t n) { return R"({"":[)" + repeated("0", n - 2, ",") + "]}"; };
  const auto of_depth = [](size_t n) { return repeated(R"({"a":)", n) + '1' + repeated("}", n); };
  EXPECT_EQ(outcome(any_object, of_bytes(256 << 10)), "match");
  EXPECT_EQ(outcome(any_object, of_values(10'000)), "match");
  EXPECT_EQ(outcome(any_object, of_depth(32)), "match");
  for (const auto& [text, why] :
       {std::pair{of_bytes((256 << 10) + 1), "the payload is larger than 262144 bytes"},
        std::pair{of_values(10'001), "the payload has more than 10000 values"},
        std::pair{of_depth(33), "the payload is nested deeper than 32 levels"}}) {
    EXPECT_EQ(outcome(any_object, text), "too_large");
    EXPECT_EQ(explanation(any_object, text), why);
  }
}

// A monotonic_resource that is only released doubles the size of its next block each time.
TEST(JsonPayload, ReadsAnyNumberOfLargePayloads) {
  const std::string text = R"({"a":")" + std::string(10'000, 'x') + "\"}";
  json_payload payload;
  for (int i = 0; i < 100; ++i) {
    payload.read(text);
    ASSERT_FALSE(payload.fault());
  }
  payload.clear();
  EXPECT_EQ(payload.fault(), filter_reason::not_json);
}

TEST(Condition, ExplainsTheFirstFieldThatDoesNotMatch) {
  constexpr auto pattern = R"({"temp": [{"numeric": [">", 80]}], "site": {"a.b": [1]}})";
  EXPECT_EQ(explanation(pattern, R"({"temp": 75.5})"), "temp is 75.5");
  EXPECT_EQ(explanation(pattern, R"({"temp": "8\n5"})"), R"(temp is the string "8\n5")");
  EXPECT_EQ(explanation(pattern, R"({"temp": {}})"), "temp is an object");
  EXPECT_EQ(explanation(pattern, R"({"temp": 85})"), R"(site."a.b" is missing)");
  EXPECT_EQ(explanation(pattern, R"({"temp": 85, "site": {"a.b": 1}})"), "");
  EXPECT_EQ(explanation(pattern, "85"), "the payload is not a JSON object");
  EXPECT_EQ(explanation(pattern, "hot"), "the payload is not valid JSON: syntax error");
}

TEST(Condition, AnErrorNamesItsPlace) {
  const std::vector<std::pair<std::string, std::string>> rows{
      {"", "is not valid JSON at byte 1"},
      {R"({"a": [1,]})", "is not valid JSON at byte 10"},
      {"[1]", "must be a JSON object"},
      {"{}", "is an empty object"},
      {R"({"a": {"b": {}}})", "a.b is an empty object"},
      {R"({"a b": []})", R"("a b" is an empty list)"},
      {R"({"a": 1})", "a must be a list or an object"},
      {R"({"a": [1], "b": {"a": [":"]}, "a": [2]})", "repeats a key at byte 31"},
      {R"({"a": {"numeric": [">", 1]}})", "a has an operator outside a list"},
      {R"({"a": {"anything-but": [1]}})", "a has an operator outside a list"},
      {R"({"a": {"prefix": "x"}})", "a has an operator outside a list"},
      {R"({"a": [1, [2]]})", "a[1] must be a string, a number"},
      {R"({"a": [1e999]})", "a[0] is out of range"},
      {R"({"a": [{}]})", "a[0] must have exactly one operator"},
      {R"({"a": [{"prefix": "a", "suffix": "b"}]})", "a[0] must have exactly one operator"},
      {R"({"a": {"b": [1, {"regex": "x"}]}})", "a.b[1].regex is not an operator"},
      {R"({"a": [{"suffix": 1}]})", "a[0].suffix must be a string"},
      {R"({"a": [{"exists": "true"}]})", "a[0].exists must be true or false"},
      {R"({"a": [{"cidr": "10.0.0.0/33"}]})", "a[0].cidr is not an IP network"},
      {R"({"a": [{"numeric": [">"]}]})", "a[0].numeric must be a list of one or two"},
      {R"({"a": [{"numeric": [">", 1, "!=", 2]}]})", "a[0].numeric[2] must be \"<\""},
      {R"({"a": [{"numeric": [">", "1"]}]})", "a[0].numeric[1] must be a number"},
      {R"({"a": [{"anything-but": []}]})", "a[0].anything-but is an empty list"},
      {R"({"a": [{"anything-but": [1, {}]}]})", "a[0].anything-but[1] must be a string"},
      {R"({"a": [{"anything-but": {"suffix": "x"}}]})", "a[0].anything-but must be a value"},
      {R"({"a": [{"anything-but": {"prefix": 1}}]})", "a[0].anything-but.prefix must be a string"},
  };
  for (const auto& [pattern, error] : rows)
    EXPECT_EQ(error_of(pattern).substr(0, error.size()), error) << pattern;
}

TEST(Condition, APatternHasLimits) {
  const auto of_bytes = [](size_t n) { return R"({"a":[")" + std::string(n - 10, 'x') + "\"]}"; };
  const auto of_entries = [](size_t n) {
    return R"({"a":[)" + repeated("1", 32, ",") + R"(],"b":[{"anything-but":[)" +
           repeated("1", n - 32, ",") + "]}]}";
  };
  EXPECT_EQ(error_of(of_bytes(4096)), "");
  EXPECT_TRUE(error_of(of_bytes(4097)).starts_with("is larger than 4096 bytes"));
  EXPECT_EQ(error_of(of_entries(64)), "");
  EXPECT_TRUE(
      error_of(of_entries(65)).starts_with("b[0].anything-but[32] exceeds the limit of 64"));
}

}  // namespace
}  // namespace dunlin::rules
