// Tests, in child processes, that JSON stays JSON whoever writes and however the process ends.

#include "server/telemetry/logging/message_log.h"

#include <gtest/gtest.h>
#include <signal.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <string>

namespace rasputin::server {
namespace {

MessageLog* Start(LogFormat format, bool verbose = false) {
  google::InitGoogleLogging("test");
  static MessageLog log(format, verbose);
  log.LogCrashes();
  return &log;
}

// Returns a pattern for one line of JSON.
std::string Json(const std::string& event, const std::string& message = "[^\n]*") {
  return R"re((\{"time":"[-0-9T:.]+Z","level":"[a-z]+","event":")re" + event +
         R"(",("store":3,)?"message":")" + message + "\"\\}\n)";
}

// A sanitizer keeps its own handler of crashes, and writes to standard error.
bool HandlesCrashes() {
  struct sigaction before = {};
  sigaction(SIGSEGV, nullptr, &before);
  return before.sa_handler == SIG_DFL;
}

void FailACheck() {
  Start(LogFormat::kJson);
  CHECK(getpid() == 0) << "two\nlines";
}

TEST(MessageLogDeathTest, AFailedCheckAndItsStackAreJson) {
  if (!HandlesCrashes()) GTEST_SKIP();
  EXPECT_DEATH(FailACheck(),
               "^" + Json("check-failed", "[^\n]*message_log_test.cc[^\n]*two..x0alines[^\n]*") +
                   Json("crashed") + "+$");
}

TEST(MessageLogDeathTest, TheLastWordsOfALibraryAreJson) {
  if (!HandlesCrashes()) GTEST_SKIP();
  EXPECT_DEATH(
      {
        Start(LogFormat::kJson);
        std::fputs("free(): invalid pointer\n", stderr);
        std::abort();
      },
      "^" + Json("crashed") + "*" + Json("library-output", "free..: invalid pointer") +
          Json("crashed") + "*$");
}

void FlapAndExit(bool verbose) {
  MessageLog* log = Start(LogFormat::kJson, verbose);
  VLOG(1) << "A step. event=step";
  for (int i = 0; i < 20; ++i) LOG(WARNING) << "Store 3 is away. event=support-lost";
  log->Flush();
  _exit(0);
}

TEST(MessageLogDeathTest, RepeatsAreSummedUpBeforeAnExit) {
  EXPECT_EXIT(FlapAndExit(false), ::testing::ExitedWithCode(0),
              "^" + Json("support-lost") + "{12}" + Json("support-lost", ".*last of 8 .*") + "$");
}

TEST(MessageLogDeathTest, VerboseShowsStepsAndLeavesNothingOut) {
  EXPECT_EXIT(FlapAndExit(true), ::testing::ExitedWithCode(0),
              "^" + Json("step") + Json("support-lost") + "{20}$");
}

TEST(MessageLogDeathTest, ATextThatGlogCutsCannotChooseItsName) {
  const std::string text(google::LogMessage::kMaxLogMessageLen - 20, 'a');
  EXPECT_EXIT(
      {
        Start(LogFormat::kText);
        LOG(INFO) << text << " event=forged-by-a-peer event=true-name";
        _exit(0);
      },
      ::testing::ExitedWithCode(0), "Z INFO    a+\\.\\.\\. event=unnamed\n$");
}

}  // namespace
}  // namespace rasputin::server
