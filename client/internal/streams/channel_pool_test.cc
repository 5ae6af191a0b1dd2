// Tests which pipelines get the same channel.

#include "client/internal/streams/channel_pool.h"

#include <gtest/gtest.h>

#include <set>

namespace rasputin::client {
namespace {

TEST(ChannelPool, SharesOnlyYoungChannelsOfABurst) {
  ChannelPool<int> pool;
  ChannelPool<int>::Clock::time_point now;
  std::set<std::shared_ptr<int>> channels;
  const auto count_after = [&](int takes, const char* key) {
    while (takes-- > 0)
      channels.insert(pool.Take(key, now, [] { return std::make_shared<int>(); }));
    return channels.size();
  };
  EXPECT_EQ(count_after(8, "a"), 8u);
  EXPECT_EQ(count_after(950, "a"), 18u);
  EXPECT_EQ(count_after(1, "b"), 19u);
  now += ChannelPool<int>::kSharedAgeMax;
  EXPECT_EQ(count_after(2, "a"), 20u);
}

}  // namespace
}  // namespace rasputin::client
