#include <absl/strings/str_replace.h>
#include <gtest/gtest.h>

#include <set>

#include "tests/history/check.hpp"

namespace dunlin::history {
namespace {

constexpr const char* correct_commands = R"(
  0 rule r
  1 submit d message=a
  2 record d message=a kind=queued created=1 expires=50 new
  3 submit d message=b
  4 deliver d#1 message=a
  5 complete d#1 message=a
  6 deliver d#1 message=b
  7 receipt d message=a group=r kind=acknowledged created=1 expires=50 sent=3 attempts=2 digest=1
  8 record d message=a kind=acknowledged created=1 expires=50 sent=3 attempts=2 digest=1
  61 receipt d message=b group=r kind=unconfirmed attempts=1 created=1 expires=60 sent=5 finished=60
  70 end)";

// The kinds of violations after this change of the correct history.
std::string violations_with(const char* old_text, const char* new_text) {
  const auto all = parse(absl::StrReplaceAll(correct_commands, {{old_text, new_text}}));
  std::set<std::string_view> kinds;
  for (const finding& f : check(all.value(), mode::commands).findings)
    kinds.insert(name_of(f.what));
  std::string text;
  for (const std::string_view kind : kinds) text += kind;
  return text;
}

TEST(CommandRules, AcceptACorrectHistory) {
  EXPECT_EQ(violations_with("70 end", "69 submit d message=never_stored"), "");
}

TEST(CommandRules, NeedAFinalStateInTime) {
  EXPECT_EQ(violations_with("receipt d message=b group=r kind=unconfirmed",
                            "record d message=b kind=sent"),
            "no_final_state");
  EXPECT_EQ(violations_with("finished=60", "finished=99000"), "no_final_state");
  EXPECT_EQ(violations_with("finished=60", "finished=99000\n62 fault n1\n98000 heal n1"), "");
}

TEST(CommandRules, NeedTheSameReceiptEverywhere) {
  EXPECT_EQ(violations_with("70 end", "70 rule other"), "missing_receipt");
  EXPECT_EQ(violations_with("digest=1\n  8", "digest=2\n  8"), "differing_receipt");
  EXPECT_EQ(violations_with("message=a kind=acknowledged", "message=a kind=sent"),
            "differing_receipt");
}

TEST(CommandRules, CompareReceiptsWithWhatTheClientDid) {
  EXPECT_EQ(violations_with("unconfirmed attempts=1", "expired"), "false_receipt");
  EXPECT_EQ(violations_with("unconfirmed", "cancelled"), "false_receipt");
  EXPECT_EQ(violations_with("complete", "refuse"), "false_receipt");
  EXPECT_EQ(violations_with("6 deliver d#1", "6 deliver other#1"), "unexpected_message");
}

TEST(CommandRules, ForbidLateAttemptsReorderingAndASecondCreation) {
  EXPECT_EQ(violations_with("sent=5", "sent=60"), "late_attempt");
  EXPECT_EQ(violations_with("70 end", "70 deliver d#2 message=a"), "out_of_order");
  EXPECT_EQ(violations_with("8 record d", "8 record d new"), "repetition_applied");
  EXPECT_EQ(violations_with("expires=50 new", "expires=49 new"), "repetition_applied");
}

}  // namespace
}  // namespace dunlin::history
