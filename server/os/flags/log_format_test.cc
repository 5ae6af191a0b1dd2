// Tests that the format of the log is found among wrong flags.

#include "server/os/flags/log_format.h"

#include <gtest/gtest.h>

#include <fstream>
#include <string>

namespace rasputin::server {
namespace {

TEST(AsksForJsonLog, ReadsTheCommandLineDespiteOtherMistakes) {
  EXPECT_TRUE(AsksForJsonLog({"--wrong", "--log-format=json"}));
  EXPECT_TRUE(AsksForJsonLog({"--log_format", "JSON", "--cli-port=x"}));
  EXPECT_FALSE(AsksForJsonLog({"--log-format=yaml"}));
  EXPECT_FALSE(AsksForJsonLog({"--config=/nonexistent", "--log-format"}));
}

TEST(AsksForJsonLog, ReadsTheFileButTheCommandLineWins) {
  const std::string path = ::testing::TempDir() + "/log_format.conf";
  std::ofstream(path) << "wrong = 1\nlog-format = \"json\"  # For the shipper.\n";
  EXPECT_TRUE(AsksForJsonLog({"--config", path}));
  EXPECT_FALSE(AsksForJsonLog({"--log-format=text", "--config=" + path}));
}

}  // namespace
}  // namespace rasputin::server
