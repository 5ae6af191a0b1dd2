// Checks that a count is found only where it holds.

#include "server/front/services/etcd/keys/remembered_counts.h"

#include <gtest/gtest.h>

#include "server/front/services/etcd/link/keyspaces.h"

namespace rasputin::server {
namespace {

TEST(RememberedCounts, HoldOnlyForTheirKeyspaceRevisionAndEnd) {
  RememberedCounts counts;
  counts.Add(3, 7, IntervalOfKeys("b", "x"), 10);
  counts.Add(3, 7, IntervalOfKeys("f", "x"), 4);
  EXPECT_EQ(counts.Find(3, 7, IntervalOfKeys("e", "x")).value().keys, 10u);
  EXPECT_EQ(counts.Find(3, 7, IntervalOfKeys("f", "x")).value().keys, 4u);
  EXPECT_FALSE(counts.Find(3, 7, IntervalOfKeys("a", "x")));
  EXPECT_FALSE(counts.Find(3, 7, IntervalOfKeys("y", "x")));
  EXPECT_FALSE(counts.Find(3, 7, IntervalOfKeys("f", "y")));
  EXPECT_FALSE(counts.Find(3, 8, IntervalOfKeys("f", "x")));
  EXPECT_FALSE(counts.Find(4, 7, IntervalOfKeys("f", "x")));
}

TEST(RememberedCounts, ForgetTheOldest) {
  RememberedCounts counts;
  const auto keys = IntervalOfKeys("a", "b");
  for (uint64_t i = 0; i <= RememberedCounts::kEntriesMax; ++i) counts.Add(3, 1 + i, keys, i);
  EXPECT_FALSE(counts.Find(3, 1, keys));
  EXPECT_TRUE(counts.Find(3, 2, keys));
}

}  // namespace
}  // namespace rasputin::server
