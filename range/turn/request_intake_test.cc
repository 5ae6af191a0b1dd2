// Tests request_intake.h without a Store around it.

#include "range/turn/request_intake.h"

#include <gtest/gtest.h>

#include <vector>

#include "range/replica/replica.h"
#include "range/testing/replica_bench.h"

namespace rasputin::range {
namespace {

class RequestIntakeTest : public ReplicaBench {
 protected:
  WritePacer pacer;
  RequestIntake intake{this, &versions, &pacer, &replicas, &outbox};
};

TEST_F(RequestIntakeTest, RefusesAWrongRangeKeyOrGeneration) {
  intake.Submit(now, GetRequest("b"));
  AddLoneLeader();
  intake.Submit(now, GetRequest("x"));
  Request stale = GetRequest("b");
  stale.generation = Generation(2);
  intake.Submit(now, stale);
  EXPECT_EQ(TakeOutcomes(), (std::vector<Outcome>{Outcome::kRangeMismatch, Outcome::kRangeMismatch,
                                                  Outcome::kRangeMismatch}));
  EXPECT_TRUE(absl::IsAborted(intake.ChangeReplicas(now, RangeId(5), Generation(2), {}, this)));
}

TEST_F(RequestIntakeTest, AStallRefusesWritesButNotReads) {
  const Replica* leader = AddLoneLeader();
  pacer.OnRefused(now.boot);
  intake.Submit(now, SetRequest("b"));
  intake.Submit(now, GetRequest("b"));
  EXPECT_EQ(TakeOutcomes(), (std::vector<Outcome>{Outcome::kOverloaded}));
  EXPECT_TRUE(leader->reader().HasReads());
}

}  // namespace
}  // namespace rasputin::range
