// Tests which replica a store without one asks for a stale read.

#include "server/front/routing/node_stores.h"

#include <string>
#include <vector>

#include "gtest/gtest.h"

namespace rasputin::server {
namespace {

// Each place is a region and a zone. The stores 1 to 3 hold the range, and store 4 asks.
uint64_t NearerAmong(const std::vector<std::string>& places, uint64_t leader,
                     type::v1::ReplicaRole role = type::v1::REPLICA_ROLE_VOTER) {
  api::Router router;
  type::v1::RangeDescriptor range;
  for (size_t i = 0; i < places.size(); ++i) {
    type::v1::StoreDescriptor store;
    store.set_store_id(i + 1);
    if (!places[i].empty()) {
      (*store.mutable_locality())["region"] = places[i].substr(0, 1);
      (*store.mutable_locality())["zone"] = places[i].substr(1);
    }
    router.LearnStore(store);
    if (i == 3) continue;
    type::v1::ReplicaDescriptor* replica = range.add_replicas();
    replica->set_store_id(i + 1);
    replica->set_role(role);
  }
  return NearerVoter(router, range, consensus::StoreId(4), consensus::StoreId(leader)).value();
}

TEST(NearerVoter, SharesTheZoneOrElseTheRegion) {
  EXPECT_EQ(NearerAmong({"xa", "ya", "yb", "yb"}, 1), 3u);
  EXPECT_EQ(NearerAmong({"xa", "ya", "zb", "yb"}, 1), 2u);
  EXPECT_EQ(NearerAmong({"xa", "xb", "xc", "xc"}, 0), 3u);
}

TEST(NearerVoter, IsNoLearnerAndLosesToALeaderThatIsAsNear) {
  EXPECT_EQ(NearerAmong({"xa", "xb", "xc", "xc"}, 1, type::v1::REPLICA_ROLE_LEARNER), 0u);
  EXPECT_EQ(NearerAmong({"xa", "xa", "xb", "xa"}, 1), 0u);
  EXPECT_EQ(NearerAmong({"xa", "xb", "xc", "xd"}, 1), 0u);
  for (const uint64_t leader : {0, 1}) EXPECT_EQ(NearerAmong({"", "", "", ""}, leader), 0u);
}

}  // namespace
}  // namespace rasputin::server
