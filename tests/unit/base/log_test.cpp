#include "base/log.hpp"

#include <gtest/gtest.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <sstream>
#include <string>
#include <string_view>
#include <thread>

#include "base/log_render.hpp"
#include "base/log_writer.hpp"
#include "tests/fakes/log_lines.hpp"

namespace dunlin::log {
namespace {

std::string text(fields f) { return render(format::text, level::info, "event", f); }
std::string json(fields f) { return render(format::json, level::warn, "event", f); }

TEST(LogText, PlainValuesStandAsTheyAre) {
  EXPECT_EQ(text({{"client_id", "c1"}, {"address", "127.0.0.1:5555"}, {"n", 7}, {"ok", true}}),
            "info event client_id=c1 address=127.0.0.1:5555 n=7 ok=true");
}
TEST(LogText, ValuesThatCouldBeMisreadAreQuoted) {
  EXPECT_EQ(text({{"a", "two words"}, {"b", "x=y"}, {"c", ""}, {"d", "say \"hi\""}, {"e", "a\\b"}}),
            R"(info event a="two words" b="x=y" c="" d="say \"hi\"" e="a\\b")");
}
TEST(LogText, APeerCannotForgeALine) {
  EXPECT_EQ(text({{"id", "x\n2026 error forged\r\t"}}),
            R"(info event id="x\n2026 error forged\r\t")");
  EXPECT_EQ(text({{"id", std::string("\x1b[2J\0", 5)}}), R"(info event id="\x1b[2J\x00")");
  EXPECT_EQ(text({{"id", "\xC2\x9B"}}), R"(info event id="\xc2\x9b")");  // a C1 control
  EXPECT_EQ(text({{"id", "a\u202Eb"}}), R"(info event id="a\xe2\x80\xaeb")") << "right to left";
}
TEST(LogText, BytesThatAreNotUtf8AreShownAsHex) {
  EXPECT_EQ(text({{"id", "é\xFF"}}), "info event id=\"é\\xff\"");
}
TEST(LogJson, NumbersAndTruthValuesAreNotQuoted) {
  EXPECT_EQ(json({{"n", -7}, {"ok", false}, {"s", "7"}}),
            R"("level":"warn","event":"event","n":-7,"ok":false,"s":"7")");
}
TEST(LogJson, EscapesWhatJsonForbids) {
  EXPECT_EQ(json({{"s", "a\"b\\c\nd\x01"}}),
            R"("level":"warn","event":"event","s":"a\"b\\c\nd\u0001")");
  EXPECT_EQ(json({{"s", "é\xFF"}}), "\"level\":\"warn\",\"event\":\"event\",\"s\":\"é\\ufffd\"");
}
TEST(Log, WritesOneLineWithItsTimeAndOnlyFromTheLowestLevelOn) {
  configure(level::warn, format::text);
  fakes::log_lines lines;
  info("unseen");
  error("seen", {{"k", "v"}});
  std::string out = lines.end();
  EXPECT_FALSE(enabled(level::info));
  ASSERT_EQ(out.size(), std::string("2026-01-02T03:04:05.678Z error seen k=v\n").size()) << out;
  EXPECT_EQ(out.substr(23), "Z error seen k=v\n");
  EXPECT_EQ(out[10], 'T');

  configure(level::off, format::json);
  fakes::log_lines more;
  error("unseen");
  configure(level::debug, format::json);
  debug("seen", {{"n", 1}});
  out = more.end();
  EXPECT_EQ(out.substr(0, 9), "{\"time\":\"");
  EXPECT_EQ(out.substr(33), R"(","level":"debug","event":"seen","n":1})"
                            "\n");
}

TEST(LogText, LongValuesAreShortened) {
  EXPECT_EQ(text({{"id", std::string(60'000, 'x')}}),
            "info event id=\"" + std::string(value_bytes_max, 'x') + "... (60000 bytes)\"");
}

// Points standard error at a pipe that nobody reads, as long as it exists.
class stalled_log {
 public:
  stalled_log() : before_(::dup(STDERR_FILENO)) {
    flush();
    EXPECT_EQ(::pipe(ends_), 0);
    ::dup2(ends_[1], STDERR_FILENO);
    ::close(ends_[1]);
  }
  // Reads until `last` has come.
  std::string read_until(std::string_view last) {
    std::string all;
    char some[65'536];
    while (all.find(last) == std::string::npos)
      all.append(some,
                 static_cast<size_t>(std::max<ssize_t>(::read(ends_[0], some, sizeof some), 0)));
    return all;
  }
  ~stalled_log() {
    flush();
    ::dup2(before_, STDERR_FILENO);
    ::close(before_);
    ::close(ends_[0]);
  }

 private:
  int before_;
  int ends_[2] = {};
};

TEST(Log, NobodyWaitsForALogThatIsNotRead) {
  configure(level::info, format::text);
  stalled_log log;
  const uint64_t before = dropped();
  for (size_t i = 0; i < 4 * lines_max; ++i) info("connected", {{"client_id", i}});
  EXPECT_GT(dropped(), before);
  EXPECT_NE(log.read_until(" lines_dropped ").find("client_id=0\n"), std::string::npos);
}
TEST(Log, RepeatedWarningsAreSummedUp) {
  configure(level::info, format::text);
  fakes::log_lines lines;
  for (size_t i = 0; i < each_per_s + 30; ++i) warn("refused", {{"n", i}});
  info("other");
  std::this_thread::sleep_for(std::chrono::milliseconds(1100));
  size_t written = 0, left_out = 0;
  bool other = false;
  std::istringstream out(lines.end());
  constexpr std::string_view summary = "lines_left_out of=refused lines=";
  for (std::string line; std::getline(out, line);) {
    if (const size_t at = line.find(summary); at != line.npos)
      left_out += std::stoul(line.substr(at + summary.size()));
    written += line.find("warn refused n=") != line.npos;
    other |= line.ends_with("info other");
  }
  // A second may end between the first line and the last one.
  EXPECT_GE(written, each_per_s);
  EXPECT_LE(written, 2 * each_per_s);
  EXPECT_EQ(written + left_out, each_per_s + 30);
  EXPECT_TRUE(other);
}

}  // namespace
}  // namespace dunlin::log
