// The list of problems as people see it.

#include "client/cli/commands/monitoring/problem_text.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "client/cli/context/copied_flags.h"

namespace rasputin::client {
namespace {

TEST(ProblemsText, AddsTheFlagsOnlyToAPlainCommandOfThisProgram) {
  admin::v1::ListProblemsResponse list;
  for (const char* command : {"rasputin plan", "df -h", "rasputin plan | less", ""}) {
    admin::v1::Problem* problem = list.add_problems();
    problem->set_id("id");
    problem->set_text("Text.");
    problem->set_command(command);
  }
  list.mutable_problems(0)->set_severity(admin::v1::SEVERITY_CRITICAL);
  list.mutable_problems(0)->set_advice("Advice.");
  EXPECT_EQ(ProblemsText(list, " --endpoints a:1"),
            "CRITICAL id\n  Text.\n  Advice.\n      rasputin plan --endpoints a:1\n\n"
            "WARNING id\n  Text.\n      df -h\n\n"
            "WARNING id\n  Text.\n      rasputin plan | less\n\n"
            "WARNING id\n  Text.\n\n");
  EXPECT_EQ(ProblemCountText(list), "4 problems, 1 of them critical");
}

TEST(Printable, KeepsLettersAndDropsControls) {
  EXPECT_EQ(Printable("\x1b[2J\r\xC2\x9B'\xC2\xA9\xC2"), " [2J  '\xC2\xA9\xC2");
}

TEST(ShellWord, QuotesWhatAShellWouldChange) {
  EXPECT_EQ(ShellWord("a:1,b:2"), "a:1,b:2");
  EXPECT_EQ(ShellWord("[::1]:1"), "'[::1]:1'");
  EXPECT_EQ(ShellWord("it's"), "'it'\\''s'");
}

}  // namespace
}  // namespace rasputin::client
