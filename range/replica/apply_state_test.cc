// Tests apply_state.h.

#include "range/replica/apply_state.h"

#include <gtest/gtest.h>

namespace rasputin::range {
namespace {

constexpr ApplyState::Name kAllStates[] = {ApplyState::kReady,      ApplyState::kAwaitsNeighbour,
                                           ApplyState::kSlicing,    ApplyState::kSlicingCommand,
                                           ApplyState::kAwaitsView, ApplyState::kBlocked,
                                           ApplyState::kHalted,     ApplyState::kAbsorbed};

TEST(ApplyState, NothingFollowsAHaltOrAnAbsorption) {
  for (const ApplyState::Name next : kAllStates) {
    EXPECT_FALSE(ApplyState::MayChange(ApplyState::kHalted, next)) << next;
    EXPECT_FALSE(ApplyState::MayChange(ApplyState::kAbsorbed, next)) << next;
  }
}

TEST(ApplyState, EveryOtherPauseCanEnd) {
  for (const ApplyState::Name pause : kAllStates) {
    if (pause == ApplyState::kHalted || pause == ApplyState::kAbsorbed) continue;
    ApplyState state;
    state.Enter(pause);
    EXPECT_EQ(state.MayTry(), pause != ApplyState::kAwaitsView && pause != ApplyState::kBlocked);
    state.Enter(ApplyState::kReady);
    EXPECT_TRUE(state.MayTry());
  }
}

TEST(ApplyStateDeathTest, AHalfAppliedRangeIsNotAbsorbed) {
  ApplyState state;
  state.Enter(ApplyState::kSlicing);
  EXPECT_DEATH(state.Enter(ApplyState::kAbsorbed), "is slicing cannot become absorbed");
}

}  // namespace
}  // namespace rasputin::range
