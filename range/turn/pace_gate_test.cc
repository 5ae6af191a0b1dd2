// Tests pace_gate.h without a Store around it.

#include "range/turn/pace_gate.h"

#include <gtest/gtest.h>

#include <chrono>
#include <string>
#include <utility>

#include "range/replica/replica.h"
#include "range/testing/replica_bench.h"
#include "range/testing/test_cluster.h"
#include "range/types/descriptor.h"

namespace rasputin::range {
namespace {

// Ranges 5 and 6 belong to two collections. The rate is 2 MiB a second.
class PaceGateTest : public ReplicaBench {
 protected:
  PaceGateTest() {
    RangeDescriptor descriptor = Range(6, "m", "z", {1});
    descriptor.set_collection_id(7);
    descriptor.set_start_key(CollectionPrefix(7));
    descriptor.set_end_key(CollectionPrefix(8));
    second = AddLeader(descriptor);
    replicas.context().health.own.pressure = 6.0 / 7;
  }

  void Write(const Replica* replica, int count, size_t bytes) {
    for (int i = 0; i < count; ++i) {
      Request request = SetRequest("b");
      request.first_key = request.last_key =
          CollectionPrefix(replica->descriptor().collection_id()) + "b";
      request.range = replica->range();
      request.body = SetBody("b", std::string(bytes, 'v'));
      gate.Submit(now, std::move(request));
    }
  }
  static double Proposed(const Replica* replica) {
    return static_cast<double>(replica->group().core().last_index().value() -
                               replica->applied().value());
  }

  WritePacer pacer;
  RequestIntake intake{this, &versions, &pacer, &replicas, &outbox};
  BlobGate next{&options, &replicas, &intake};
  PaceGate gate{&pacer, &replicas, &outbox, &next};
  Replica* first = AddLoneLeader();
  Replica* second = nullptr;
};

TEST_F(PaceGateTest, CollectionsGetEqualBytesWhoeverCameFirst) {
  Write(first, 200, 4'870);
  Write(second, 200, 870);
  for (int ms = 0; ms < 95; ms += 5) {
    gate.Run(now);
    Advance(std::chrono::milliseconds(5));
  }
  EXPECT_NEAR(Proposed(first), 20, 2);
  EXPECT_NEAR(Proposed(second), 100, 10);
}

TEST_F(PaceGateTest, AFloodIsSentBackAndLeavesRoomForOthers) {
  Write(first, 10, PaceGate::kHeldBytesMax / 16);
  EXPECT_EQ(TakeOutcomes().size(), 2u);
  Write(second, 1, 10);
  EXPECT_TRUE(TakeOutcomes().empty());
}

}  // namespace
}  // namespace rasputin::range
