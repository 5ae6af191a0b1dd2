// Tests when a failure is put down to a lost majority, and what its message says.

#include "server/front/routing/majority_check.h"

#include <string>

#include "api/route/full_key.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "server/front/routing/testing/routing_bench.h"

namespace rasputin::server {
namespace {

// Store 1 asks. Range 7 has its replicas on the stores 1 to 3, and all of them were heard lately.
class MajorityCheckTest : public ::testing::Test, protected RoutingBench {
 protected:
  MajorityCheckTest() {
    store.health = &health_;
    for (const uint64_t id : {2, 3}) {
      health_.peers[StoreId(id)] = {};
      List(id, "node" + std::to_string(id) + ":8880");
    }
  }

  void List(uint64_t id, const std::string& address) {
    type::v1::StoreDescriptor listed;
    listed.set_store_id(id);
    listed.set_client_address(address);
    router.LearnStore(listed);
  }
  void Silence(uint64_t id) { reach.OnSilent(now.boot, StoreId(id)); }
  void LearnNextGeneration() {
    descriptor.set_generation(descriptor.generation() + 1);
    router.Learn(descriptor);
  }
  RangeAnswer Explained(range::Outcome outcome = range::Outcome::kNotLeader,
                        api::Reason reason = api::Reason::kNone) {
    RangeAnswer answer = RefusedAnswer(outcome, "as before", reason);
    answer.range = RangeId(kRangeId);
    MajorityCheck(self, &router, &store, &reach).Explain(now, &answer);
    EXPECT_EQ(answer.outcome(), outcome);
    return answer;
  }
  bool IsLost() { return Explained().response.reason == api::Reason::kNoMajority; }

  range::Health health_;
};

TEST_F(MajorityCheckTest, NamesTheMissingStoresOnlyIfTheOthersAreTooFew) {
  Silence(3);
  EXPECT_EQ(Explained().response.message, "as before") << "an election is under way";
  Silence(2);
  EXPECT_EQ(Explained().response.message,
            "no majority of range 7 answers this node, because stores 2 and 3 are missing "
            "(node2:8880, node3:8880): it needs a majority of its stores up and connected");
  store.supporting = {StoreId(2)};
  EXPECT_FALSE(IsLost()) << "a store that is slow to answer requests still votes";
}

TEST_F(MajorityCheckTest, AMemberMissesWhomItDoesNotHearButNotThoseWhoOnlyGiveNoSupport) {
  EXPECT_FALSE(IsLost());
  health_.peers.clear();
  EXPECT_TRUE(IsLost());
}

TEST_F(MajorityCheckTest, AStoreWithoutAReplicaMissesOnlyThoseThatItHasAskedInVain) {
  health_.peers.clear();
  descriptor.mutable_replicas(0)->set_store_id(4);
  LearnNextGeneration();
  Silence(4);
  EXPECT_FALSE(IsLost());
  Silence(3);
  EXPECT_THAT(Explained().response.message,
              ::testing::HasSubstr("stores 3 and 4 are missing (node3:8880, address unknown)"));
}

TEST_F(MajorityCheckTest, CountsOldAndNewVotersApartAndNoLearners) {
  auto* const added = descriptor.add_replicas();
  added->set_store_id(4);
  added->set_role(type::v1::REPLICA_ROLE_LEARNER);
  LearnNextGeneration();
  Silence(2);
  Silence(4);
  EXPECT_FALSE(IsLost());
  added->set_role(type::v1::REPLICA_ROLE_INCOMING);
  descriptor.mutable_replicas(1)->set_role(type::v1::REPLICA_ROLE_OUTGOING);
  LearnNextGeneration();
  EXPECT_FALSE(IsLost()) << "each side lacks one of three";
  descriptor.mutable_replicas(1)->set_role(type::v1::REPLICA_ROLE_VOTER);
  descriptor.mutable_replicas(2)->set_role(type::v1::REPLICA_ROLE_OUTGOING);
  LearnNextGeneration();
  EXPECT_TRUE(IsLost());
}

TEST_F(MajorityCheckTest, KeepsOtherCausesAndTheDoubtOfAnUnknownOutcome) {
  health_.peers.clear();
  EXPECT_EQ(Explained(range::Outcome::kOverloaded).response.message, "as before");
  EXPECT_EQ(Explained(range::Outcome::kNotLeader, api::Reason::kHalted).response.message,
            "as before");
  RangeAnswer unknown = Explained(range::Outcome::kOutcomeUnknown);
  EXPECT_THAT(unknown.response.message,
              ::testing::EndsWith("connected; the request may or may not have been executed"));
  Restate(range::Outcome::kNotLeader, "try again", &unknown.response);
  EXPECT_THAT(unknown.response.message, ::testing::EndsWith("up and connected; try again"));
}

TEST_F(MajorityCheckTest, BlamesTheDirectoryForARangeThatWasNotFoundAndBoundsItsMessage) {
  health_.peers.clear();
  router.Forget(kRangeId);
  descriptor.set_range_id(api::kMetaRangeId);
  LearnNextGeneration();
  List(2, std::string(1000, 'x'));
  EXPECT_THAT(Explained().response.message,
              ::testing::StartsWith("no majority of the directory (range 1) answers this node, "
                                    "because stores 2 and 3 are missing: "));
}

}  // namespace
}  // namespace rasputin::server
