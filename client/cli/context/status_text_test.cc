// The words of the status line.

#include "client/cli/context/status_text.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace rasputin::client {
namespace {

TEST(StatusText, SaysWhatACommandWaitsForAndForHowLong) {
  EXPECT_EQ(StatusText({3, "kv get", "", "a leader of range 7", {}}, 80),
            "[3 s] kv get: waiting for a leader of range 7");
  EXPECT_EQ(StatusText({1, "certs create", "", "", {}}, 80), "[1 s] certs create: working");
  EXPECT_EQ(StatusText({180, "bench", "making 9 ranges", "", {}}, 80), "[3 min] making 9 ranges");
}

TEST(StatusText, ShowsAmountAndRateAndAPercentageOnlyIfThatIsKnown) {
  StatusFacts facts = {2, "kv import", "", "x", AmountFacts{"rows read", false, 5000, 0, {}, 2}};
  EXPECT_EQ(StatusText(facts, 80), "[2 s] 5,000 rows read, 2,500/s");
  facts.amount->share = 0.999;
  EXPECT_EQ(StatusText(facts, 80), "[2 s] 5,000 rows read, 2,500/s, 99%");
  facts.amount = AmountFacts{"sent", true, 1 << 20, 4 << 20, {}, 2, /*stalled=*/true};
  EXPECT_EQ(StatusText(facts, 80),
            "[2 s] 1.0 MiB of 4.0 MiB sent, 512.0 KiB/s, 25%; waiting for x");
  facts.amount->done = 8 << 20;
  EXPECT_THAT(StatusText(facts, 80), testing::HasSubstr(" 100%"));
}

TEST(StatusText, CountsOneThingInTheSingular) {
  const auto text = [](const char* what, uint64_t done, uint64_t total) {
    return StatusText({2, "", "", "", AmountFacts{what, false, done, total, {}, 2}}, 80);
  };
  EXPECT_THAT(text("ranges done", 0, 1), testing::HasSubstr("0 of 1 range done"));
  EXPECT_THAT(text("ranges done", 1, 2), testing::HasSubstr("1 of 2 ranges done"));
  EXPECT_THAT(text("series deleted", 1, 0), testing::HasSubstr("1 series deleted"));
  EXPECT_THAT(text("rows and changes checked", 1, 0), testing::HasSubstr("1 row or change"));
}

TEST(StatusText, NeitherWrapsNorSteersTheTerminal) {
  EXPECT_EQ(StatusText({1, "", "a\n\x1b[2J\xC3\xA4 and more", "", {}}, 14), "[1 s] a??[2J??");
  EXPECT_EQ(StatusText({1, "top", "", "", {}}, 0), "");
}

}  // namespace
}  // namespace rasputin::client
