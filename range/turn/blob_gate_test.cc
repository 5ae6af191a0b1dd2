// Tests blob_gate.h without a Store around it.

#include "range/turn/blob_gate.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <utility>

#include "range/replica/replica.h"
#include "range/testing/replica_bench.h"

namespace rasputin::range {
namespace {

// Range 5 holds keys, and range 6 objects.
class BlobGateTest : public ReplicaBench {
 protected:
  static constexpr uint64_t kPieceBytes = 1000;

  BlobGateTest() {
    options.bulk_beside_keys_bytes = kPieceBytes;
    RangeDescriptor descriptor = Range(6, "m", "z", {1});
    descriptor.set_collection_type(type::v1::COLLECTION_TYPE_OBJECT);
    objects = AddLeader(descriptor);
  }

  void WriteKey() {
    replicas.context().turn_began = now.boot;
    gate.Submit(now, SetRequest("b"));
    Replicate(keys);
    Apply(keys);
  }
  void SubmitPiece(uint64_t bytes = kPieceBytes) {
    Request request = SetRequest("n");
    request.range = objects->range();
    request.operation = kv::Operation::kObjectChunk;
    request.body = std::string(bytes, '\0');
    gate.Submit(now, std::move(request));
  }
  uint64_t UnderWay() {
    gate.Run(now);
    return objects->group().core().last_index().value() - objects->applied().value();
  }

  WritePacer pacer;
  RequestIntake intake{this, &versions, &pacer, &replicas, &outbox};
  BlobGate gate{&options, &replicas, &intake};
  Replica* keys = AddLoneLeader();
  Replica* objects = nullptr;
};

TEST_F(BlobGateTest, HoldsNothingWithoutRecentWritesOfKeys) {
  WriteKey();
  Advance(BlobGate::kKeysRecentFor);
  for (int i = 0; i < 4; ++i) SubmitPiece();
  EXPECT_EQ(UnderWay(), 4u);
  EXPECT_EQ(gate.NextDeadline(), consensus::Instant::max());
}

TEST_F(BlobGateTest, BesideKeysAPieceWaitsUntilTheLastIsAppliedOrSlow) {
  WriteKey();
  for (int i = 0; i < 3; ++i) SubmitPiece();
  SubmitPiece(1);  // It must not overtake them.
  EXPECT_EQ(UnderWay(), 1u);
  Replicate(objects);
  Apply(objects);
  EXPECT_EQ(UnderWay(), 1u);
  EXPECT_EQ(gate.NextDeadline(), now.boot + BlobGate::kUnderWayMax);
  Advance(BlobGate::kUnderWayMax);
  EXPECT_EQ(UnderWay(), 2u);
}

TEST_F(BlobGateTest, NoPieceWaitsBeyondTheLimit) {
  WriteKey();
  for (int i = 0; i < 20; ++i) SubmitPiece();
  Advance(BlobGate::kHeldMax);
  WriteKey();
  EXPECT_EQ(UnderWay(), 20u);
}

}  // namespace
}  // namespace rasputin::range
