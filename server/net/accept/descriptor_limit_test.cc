// What is left for the store, whatever the limit and whatever the flag.

#include "server/net/accept/descriptor_limit.h"

#include <sys/resource.h>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "server/net/accept/places.h"

namespace rasputin::server {
namespace {

using ::testing::HasSubstr;

// With those that were ended and are not closed yet.
uint64_t TakenAtMost(const ConnectionShares& shares) {
  return shares.clients + Places::EndingMax(shares.clients) + shares.peers +
         Places::EndingMax(shares.peers);
}

TEST(DescriptorLimit, ConnectionsNeverTakeWhatTheStoreNeeds) {
  for (const uint64_t descriptors : {1024u, 1025u, 2048u, 4096u, 20000u, 1048576u}) {
    for (const uint64_t wanted : {16u, 16384u, 1000000u}) {
      const ConnectionShares shares = ShareDescriptors(descriptors, wanted);
      EXPECT_LE(TakenAtMost(shares) + 700, descriptors) << descriptors << " " << wanted;
      const uint64_t tables = OpenTablesMax(descriptors);
      EXPECT_GE(tables, 256u);
      EXPECT_LE(TakenAtMost(shares) + shares.http + 2 * tables + 124, descriptors) << descriptors;
      EXPECT_GE(shares.http, 64u);
      EXPECT_LE(shares.clients, wanted);
      EXPECT_GE(shares.peers, 60u);
    }
  }
}

TEST(DescriptorLimit, TheDefaultFitsWhereTheLimitIsTwentyThousand) {
  EXPECT_EQ(ShareDescriptors(20000, 16384).clients, 16384u);
  EXPECT_EQ(DescribeShortage(20000, 16384), "");
}

TEST(DescriptorLimit, ALowLimitIsSharedAndNamed) {
  for (const uint64_t descriptors : {64u, 256u, 1023u}) {
    const ConnectionShares shares = ShareDescriptors(descriptors, 16384);
    EXPECT_GT(shares.clients, 0u);
    EXPECT_GT(shares.peers, 0u);
    EXPECT_LE(TakenAtMost(shares), descriptors / 2) << descriptors;
  }
  EXPECT_THAT(DescribeShortage(1024, 16384), HasSubstr("--connections-max"));
}

TEST(DescriptorLimit, TheSoftLimitIsRaisedToTheHardOne) {
  rlimit before{};
  ASSERT_EQ(getrlimit(RLIMIT_NOFILE, &before), 0);
  rlimit low = before;
  low.rlim_cur = 100;
  ASSERT_EQ(setrlimit(RLIMIT_NOFILE, &low), 0);
  EXPECT_EQ(RaiseDescriptorLimit(), before.rlim_max);
  rlimit after{};
  ASSERT_EQ(getrlimit(RLIMIT_NOFILE, &after), 0);
  EXPECT_EQ(after.rlim_cur, before.rlim_max);
}

}  // namespace
}  // namespace rasputin::server
