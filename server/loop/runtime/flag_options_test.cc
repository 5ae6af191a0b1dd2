// Tests the options that are converted or derived from the flags.

#include "server/loop/runtime/flag_options.h"

#include <chrono>

#include "gtest/gtest.h"
#include "server/front/routing/front_options.h"
#include "server/os/flags/flags.h"

namespace rasputin::server {
namespace {

using std::chrono::seconds;

TEST(FlagOptions, TheStoreAndItsGreetingsUseTheSameLease) {
  Flags flags;
  flags.lease_duration_ms = 7000;
  EXPECT_EQ(StoreOptionsOf(flags, 1).lease_duration, seconds(7));
  EXPECT_EQ(LeaseRulesOf(flags).lease_duration, seconds(7));
}

TEST(FlagOptions, ShortTimesAlsoShortenTheTimesThatPrecedeThem) {
  Flags flags;
  flags.store_dead_after_seconds = 1;
  flags.merge_age_seconds = 2;
  const FrontOptions front = FrontOptionsOf(flags, 1);
  EXPECT_EQ(front.placement_rules.store_suspect_after, seconds(1));
  EXPECT_EQ(front.autopilot.merge_rules.observed_min, seconds(2));
}

TEST(FlagOptions, ByDefaultNoLoadThresholdIsSetAndTheStoreIsScrubbed) {
  const auto split = StoreOptionsOf(Flags(), 1).split;
  EXPECT_EQ(split.requests_per_second, 0u);
  EXPECT_EQ(split.cpu_millicores, 0u);
  EXPECT_EQ(split.read_bytes_per_second, 0u);
  EXPECT_EQ(split.written_bytes_per_second, 0u);
  EXPECT_EQ(split.small_size_bytes, 0u);
  EXPECT_GT(Flags().scrub_bytes_per_second, 0u);
}

TEST(FlagOptions, AGivenLeaseDurationIsWaitedOut) {
  EXPECT_TRUE(StoreOptionsOf(*ParseFlags({}), 1).fast_failover);
  EXPECT_FALSE(StoreOptionsOf(*ParseFlags({"--lease-duration-ms=2000"}), 1).fast_failover);
}

TEST(FlagOptions, CopiesGetTheirCeiling) {
  EXPECT_EQ(StoreOptionsOf(Flags(), 1).snapshot_bytes_per_second_max,
            range::StoreOptions().snapshot_bytes_per_second_max);
  const Flags flags = *ParseFlags({"--copy-bytes-per-second-max=8MiB"});
  EXPECT_EQ(StoreOptionsOf(flags, 1).snapshot_bytes_per_second_max, 8u << 20);
}

TEST(FlagOptions, DiskSpaceIsThatOfTheStorageDirectory) {
  Flags flags;
  flags.storage_dir = ::testing::TempDir();
  EXPECT_GT(FrontOptionsOf(flags, 1).disk_space().capacity_bytes, 0u);
  flags.storage_dir += "/missing";
  EXPECT_EQ(FrontOptionsOf(flags, 1).disk_space().capacity_bytes, 0u);
}

}  // namespace
}  // namespace rasputin::server
