// Tests applier.h without a Store around it.

#include "range/turn/applier.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "range/testing/snapshot_bench.h"
#include "range/turn/message_router.h"
#include "rasputin/kv/v1/kv.pb.h"

namespace rasputin::range {
namespace {

class ApplierTest : public SnapshotBench {
 protected:
  void SetUp() override {
    leader->Submit(now, SetRequest("b"), outbox.answers());
    Replicate(leader);
    applier.Enqueue(leader);
  }

  MessageRouter router{log.get(), &replicas, &outbox,  &tombstones, &absorbed,
                       &removals, &checks,   &unknown, &incoming,   &outgoing};
  LogTruncator truncator{&options,  ports.engine, log.get(), &leases,
                         &replicas, &absorbed,    &outgoing, opened_at};
  EffectHandler effects{ports.observer, &replicas, &peers,    &absorbed, &starter,
                        &removals,      &checks,   &incoming, &router};
  Applier applier{ports.engine, &batch,       ports.observer, &replicas,
                  &outbox,      &merge_waits, &truncator,     &effects};
  Replica* const leader = AddLoneLeader();
};

TEST_F(ApplierTest, WritesTheAppliedIndexAndAnswers) {
  ASSERT_TRUE(applier.ApplyAll(now).ok());
  EXPECT_EQ(TakeOutcomes(), (std::vector<Outcome>{Outcome::kOk}));
  EXPECT_EQ(kv::ReadAppliedState(5, engine)->value().index, 3u);
  EXPECT_TRUE(leader->dirty);
}

TEST_F(ApplierTest, WithholdsTheAnswerUntilARefusedBatchIsWritten) {
  engine.FailWrites(absl::ResourceExhaustedError("stalled"));
  ASSERT_TRUE(applier.ApplyAll(now).ok());
  engine.FailWrites(absl::OkStatus());
  ASSERT_TRUE(applier.ApplyAll(now).ok());
  EXPECT_TRUE(applier.HasUnwritten(leader));
  EXPECT_TRUE(TakeOutcomes().empty());
  Advance(applier.pacer().retry_at() - now.boot);
  ASSERT_TRUE(applier.ApplyAll(now).ok());
  EXPECT_EQ(TakeOutcomes(), (std::vector<Outcome>{Outcome::kOk}));
  EXPECT_EQ(observed, (std::vector<std::string>{"leads 5"}));
}

TEST_F(ApplierTest, EndsABatchWhoseCommandsHaveReturnedLargeValues) {
  ASSERT_TRUE(applier.ApplyAll(now).ok());
  kv::v1::SetRequest set;
  set.set_key("b");
  set.set_value(std::string(WritePacer::kBytesMax / 2, 'v'));
  Request request = SetRequest("b");
  request.body = set.SerializeAsString();
  leader->Submit(now, request, outbox.answers());
  Replicate(leader);
  applier.Enqueue(leader);
  ASSERT_TRUE(applier.ApplyAll(now).ok());
  ASSERT_EQ(TakeOutcomes().size(), 2u);
  kv::v1::CasRequest cas;
  cas.set_key("b");
  cas.set_expected_absent(true);
  request.operation = kv::Operation::kCas;
  request.body = cas.SerializeAsString();
  for (int i = 0; i < 5; ++i) leader->Submit(now, request, outbox.answers());
  Replicate(leader);
  applier.Enqueue(leader);
  ASSERT_TRUE(applier.ApplyAll(now).ok());
  EXPECT_EQ(TakeOutcomes().size(), 2u);
}

TEST_F(ApplierTest, ReturnsAnEngineErrorWithoutAnswering) {
  engine.FailWrites(absl::InternalError("broken"));
  EXPECT_TRUE(absl::IsInternal(applier.ApplyAll(now)));
  EXPECT_TRUE(TakeOutcomes().empty());
}

}  // namespace
}  // namespace rasputin::range
