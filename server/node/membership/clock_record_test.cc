// Tests which time a store begins with, and when it may rewind.

#include "server/node/membership/clock_record.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <filesystem>
#include <fstream>

#include "consensus/log/testing/memory_directory.h"
#include "server/os/background/testing/manual_scheduler.h"

namespace rasputin::server {
namespace {

constexpr int64_t kDayUs = 86'400'000'000;
constexpr int64_t kNewYearUs = 1'893'456'000'000'000;  // 2030-01-01.

class ClockRecordTest : public testing::Test {
 protected:
  range::StoreOptions StartOnDay(int64_t day) {
    return ClockRecord(&flags_, &scheduler_, nullptr).Open({}, kNewYearUs + day * kDayUs, &log_);
  }

  Flags flags_;
  ManualScheduler scheduler_;
  consensus::log::MemoryDirectory log_;
};

TEST_F(ClockRecordTest, ALongerStopThanAllowedIsNotBelievedAtAnyStart) {
  EXPECT_EQ(StartOnDay(0).clock_start_us, 0);
  EXPECT_EQ(StartOnDay(7).clock_start_us, 0);
  EXPECT_EQ(StartOnDay(15).clock_start_us, kNewYearUs + 7 * kDayUs);
  EXPECT_EQ(StartOnDay(15).clock_start_us, kNewYearUs + 7 * kDayUs);
  EXPECT_EQ(StartOnDay(8).clock_start_us, 0);
}

TEST_F(ClockRecordTest, OnlyTheDateThatTheClockShowsConfirmsIt) {
  StartOnDay(0);
  flags_.confirm_date = "2030-01-31";
  EXPECT_EQ(StartOnDay(365).clock_start_us, kNewYearUs);
  EXPECT_EQ(StartOnDay(30).clock_start_us, 0);
  EXPECT_EQ(StartOnDay(365).clock_start_us, kNewYearUs + 30 * kDayUs) << "the flag was left";
}

TEST_F(ClockRecordTest, SettingAClockThatWasFarBehindIsNoJump) {
  StartOnDay(0);
  StartOnDay(-365);
  EXPECT_EQ(StartOnDay(1).clock_start_us, 0);
}

TEST_F(ClockRecordTest, AStoreThatANodeGainsBeginsWithTheTimeOfTheFirst) {
  StartOnDay(0);
  flags_.place.number = 2;
  flags_.place.node_dir = testing::TempDir() + "/first-store";
  std::filesystem::create_directories(flags_.place.node_dir + "/log");
  std::ofstream(flags_.place.node_dir + "/log/CLOCK") << *log_.ReadFile("CLOCK");
  ASSERT_TRUE(log_.Remove("CLOCK").ok());
  EXPECT_EQ(StartOnDay(365).clock_start_us, kNewYearUs);
}

TEST_F(ClockRecordTest, ARunningStoreKeepsItsRecordFresh) {
  ClockRecord record(&flags_, &scheduler_, [] { return kNewYearUs + 100 * kDayUs; });
  record.Open({}, kNewYearUs, &log_);
  record.Start();
  scheduler_.Advance(300000);
  EXPECT_EQ(StartOnDay(101).clock_start_us, 0);
}

TEST_F(ClockRecordTest, ARewindNeedsTheDate) {
  flags_.rewind_versions = true;
  EXPECT_FALSE(StartOnDay(0).rewinds_versions);
  flags_.confirm_date = "2030-01-01";
  EXPECT_FALSE(StartOnDay(-1).rewinds_versions);
  EXPECT_TRUE(StartOnDay(0).rewinds_versions);
}

}  // namespace
}  // namespace rasputin::server
