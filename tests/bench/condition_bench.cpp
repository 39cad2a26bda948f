// What a rule's condition costs, as a multiple of parsing the payload with Boost.JSON alone. The
// goal is at most 1.5. Boost.JSON runs at its best here, with a monotonic buffer on the stack.
//   bazel run //tests/bench:condition_bench
#include <algorithm>
#include <array>
#include <boost/json/monotonic_resource.hpp>
#include <boost/json/parse.hpp>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <vector>

#include "rules/condition.hpp"

namespace dunlin::rules {
namespace {

struct scenario {
  const char* name;
  std::string pattern, payload;
};

std::vector<scenario> scenarios() {
  const std::string hot = R"({"temp": [{"numeric": [">", 80]}]})";
  const std::string boiler = R"({"temp": [{"numeric": [">", 80]}], "site": {"kind": ["boiler"]}})";
  const std::string mixed =
      R"({"id": [{"prefix": "dev-"}], "state": [{"anything-but": ["idle", "off"]}], )"
      R"("temp": [{"numeric": [">", 80, "<", 200]}], "site": {"name": [{"contains": "hall"}]}})";
  const std::string fields =
      R"("id":"dev-004711","time":1767225600123,"temp":85.5,"humidity":40.2,"state":"alarm",)"
      R"("battery":97,"tags":["a","b"],"site":{"kind":"boiler","name":"north hall 7","floor":3})";
  const auto with_samples = [&](int count) {
    std::string all = '{' + fields + R"(,"samples":[)";
    for (int i = 0; i < count; ++i) all += R"({"t":)" + std::to_string(i) + R"(,"v":21.5},)";
    return all + "null]}";
  };
  return {
      {"one field", hot, R"({"temp":85.5})"},
      {"report", boiler, '{' + fields + '}'},
      {"report, four keys", mixed, '{' + fields + '}'},
      {"100 samples", boiler, with_samples(100)},
      {"3,000 samples", boiler, with_samples(3000)},
      {"long string", boiler, '{' + fields + R"(,"image":")" + std::string(100'000, 'x') + "\"}"}};
}

template <class F>
double nanoseconds_each(size_t calls, const F& succeeds) {
  const auto start = std::chrono::steady_clock::now();
  for (size_t i = 0; i < calls; ++i)
    if (!succeeds()) std::abort();
  const std::chrono::duration<double, std::nano> took = std::chrono::steady_clock::now() - start;
  return took.count() / static_cast<double>(calls);
}

// The two alternate, and the best round of each counts, so that other processes hardly matter.
void measure(const scenario& s) {
  constexpr int rounds = 100;
  const size_t calls = 200'000 / (s.payload.size() + 50) + 1;
  const auto pattern = condition::parse(s.pattern).value();
  json_payload payload;
  const auto parse = [&] {
    std::array<unsigned char, 4096> buffer;
    boost::json::monotonic_resource memory(buffer.data(), buffer.size());
    boost::system::error_code fault;
    return boost::json::parse(s.payload, fault, &memory).is_object();
  };
  const auto match = [&] {
    payload.read(s.payload);
    return !pattern->test(payload);
  };
  double parse_ns = 1e18, match_ns = 1e18;
  for (int round = 0; round < rounds; ++round) {
    parse_ns = std::min(parse_ns, nanoseconds_each(calls, parse));
    match_ns = std::min(match_ns, nanoseconds_each(calls, match));
  }
  std::printf("%-18s %7zu %10.0f %14.0f %6.2f\n", s.name, s.payload.size(), parse_ns, match_ns,
              match_ns / parse_ns);
}

}  // namespace
}  // namespace dunlin::rules

int main() {
  std::printf("%-18s %7s %10s %14s %6s\n", "payload", "bytes", "parse ns", "condition ns", "ratio");
  for (const auto& s : dunlin::rules::scenarios()) dunlin::rules::measure(s);
}
