// The tests of store leases catch the mutants of consensus/lease.

#include <gtest/gtest.h>

#include <string>

#include "consensus/lease/testing/lease_model.h"
#include "consensus/lease/testing/lease_rig.h"
#include "tests/mutants/switch.h"

namespace rasputin::consensus::lease {
namespace {

class LeaseMutantTest : public ::testing::TestWithParam<int> {};

TEST_P(LeaseMutantTest, IsCaughtByTheModel) {
  constexpr uint64_t kSeedsMax = 1000;
  for (uint64_t seed = 1; seed <= kSeedsMax; ++seed) {
    LeaseModelOptions options;
    options.seed = seed;
    const mutants::ScopedMutant switched_on(GetParam());
    const std::string violation = LeaseModel(options).Run().violation;
    if (violation.empty()) continue;
    RecordProperty("caught_by", violation);
    return;
  }
  FAIL() << "mutant " << GetParam() << " lived through " << kSeedsMax << " seeds";
}

INSTANTIATE_TEST_SUITE_P(All, LeaseMutantTest,
                         ::testing::Values(3, 4, 20, 21, 24, 27, 52, 57, 58, 60, 680, 681, 682));

// Mutant 56 (epochs per store) harms availability but not safety, so the model does not catch it.
TEST(LeaseMutant, EpochsPerStoreVoidOtherPairs) {
  const mutants::ScopedMutant switched_on(56);
  LeaseRig rig;
  rig.SetPeers({kPeer, kOther});
  rig.Support(kOther);
  const SupportRequest asked = rig.Take<SupportRequest>(kPeer).back();
  rig.Receive(kPeer, SupportReply{asked.epoch, asked.round, false, Epoch(50), Nonce(7)});
  EXPECT_FALSE(rig.Holds(kOther));
}

}  // namespace
}  // namespace rasputin::consensus::lease
