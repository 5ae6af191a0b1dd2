// Tests which node reports what of a keyspace.

#include "server/telemetry/metrics/keyspace_uses.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "api/messages/message_text.h"

namespace rasputin::server {
namespace {

KeyspaceUses UsesAtNode(bool leads, uint64_t watches, uint64_t watch_lag) {
  KeyspaceReport report{/*keyspace=*/7, {}, watches, watch_lag};
  report.state.set_revision(40);
  report.state.set_bytes(leads ? 1000 : 5000);
  report.state.set_live_bytes(300);
  range::Census census;
  if (leads) census.collections[7].ranges = 1;
  return DescribeKeyspaceUses({report}, census);
}

TEST(KeyspaceUses, OnlyTheLeaderHasMetricsOfTheState) {
  EXPECT_THAT(RenderKeyspaceUses(UsesAtNode(true, 0, 0)),
              testing::HasSubstr(" gauge\nrasputin_etcd_old_bytes{collection=\"7\"} 700\n"));
  const std::string follower = RenderKeyspaceUses(UsesAtNode(false, 2, 0));
  EXPECT_THAT(follower, testing::HasSubstr("rasputin_etcd_watches{collection=\"7\"} 2\n"));
  EXPECT_THAT(follower, testing::Not(testing::HasSubstr("_bytes")));
  EXPECT_EQ(RenderKeyspaceUses({}), "");
}

TEST(KeyspaceUses, TheSumHasTheLeadersStateAndAllWatches) {
  admin::v1::KeyspaceUse sum;
  AddKeyspaceUse(UsesAtNode(false, 1, 9).at(7), &sum);
  AddKeyspaceUse(UsesAtNode(true, 2, 0).at(7), &sum);
  AddKeyspaceUse(UsesAtNode(false, 4, 3).at(7), &sum);
  EXPECT_EQ(api::MessageText(sum),
            "revision: 40 live_bytes: 300 old_bytes: 700 watches: 7 watch_lag: 9");
}

}  // namespace
}  // namespace rasputin::server
