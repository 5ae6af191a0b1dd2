// Tests the pace of scrubbing and what ends it.

#include "server/node/repair/scrubber.h"

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "server/os/background/testing/manual_scheduler.h"
#include "server/telemetry/metrics/metrics.h"

namespace rasputin::server {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

// The engine has one table of 3,000 bytes and 500 in blob files. The rate is 1,000 bytes a second.
class ScrubberTest : public ::testing::Test {
 protected:
  Scrubber::Ports Ports() {
    Scrubber::Ports ports;
    ports.verify_next_table = [this](std::string* last) -> absl::StatusOr<uint64_t> {
      read_at_ms_.push_back(scheduler_.elapsed().count());
      if (!error_.ok()) return error_;
      *last = last->empty() ? "table" : "";
      return last->empty() ? 0 : 3000;
    };
    ports.verify_next_values = [this](std::string*) -> absl::StatusOr<uint64_t> {
      read_at_ms_.push_back(scheduler_.elapsed().count());
      return 500;
    };
    ports.fatal = [this](const absl::Status& error) { fatal_ = error; };
    return ports;
  }

  ManualScheduler scheduler_;
  std::vector<int64_t> read_at_ms_;
  absl::Status error_;
  absl::Status fatal_;
  Scrubber scrubber_{1000, &scheduler_, Ports()};
};

TEST_F(ScrubberTest, KeepsToItsRateAndPausesBetweenPasses) {
  MetricsRegistry registry;
  scrubber_.AddMetrics(&registry);
  scrubber_.Start();
  scheduler_.Advance(606'000);
  EXPECT_THAT(read_at_ms_, ElementsAre(2000, 5100, 5200, 605'200));
  EXPECT_THAT(registry.Render(), HasSubstr("rasputin_scrubbed_bytes_total 6500\n"));
}

TEST_F(ScrubberTest, OnlyDamageEndsTheProcess) {
  error_ = absl::UnavailableError("too many open files");
  scrubber_.Start();
  scheduler_.Advance(2000);
  EXPECT_TRUE(fatal_.ok());
  error_ = absl::DataLossError("bad block");
  scheduler_.Advance(600'100);
  EXPECT_EQ(fatal_, error_);
  EXPECT_TRUE(scheduler_.idle());
}

TEST_F(ScrubberTest, ReadsNothingAfterStopOrAtRateZero) {
  Scrubber disabled(0, &scheduler_, Ports());
  disabled.Start();
  scrubber_.Start();
  scrubber_.Stop();
  scheduler_.Advance(600'000);
  EXPECT_THAT(read_at_ms_, IsEmpty());
}

}  // namespace
}  // namespace rasputin::server
