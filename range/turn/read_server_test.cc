// Tests read_server.h without a Store around it.

#include "range/turn/read_server.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "range/testing/replica_bench.h"
#include "rasputin/kv/v1/kv.pb.h"

namespace rasputin::range {
namespace {

using consensus::Instant;

class ReadServerTest : public ReplicaBench {
 protected:
  void Read(const Request& request) {
    leader->Submit(now, request, outbox.answers());
    reads.Enqueue(leader);
  }

  ReadServer reads{ports.clock, &replicas, &outbox};
  Replica* const leader = AddLoneLeader();
};

TEST_F(ReadServerTest, AnswersUnderTheLeaseWithoutTheLog) {
  Read(GetRequest("b"));
  ASSERT_TRUE(reads.Serve(now).ok());
  EXPECT_EQ(TakeOutcomes(), (std::vector<Outcome>{Outcome::kOk}));
  EXPECT_FALSE(log->HasPending());
}

TEST_F(ReadServerTest, WithholdsTheAnswerIfTheLeaseEndedDuringTheRead) {
  Read(GetRequest("b"));
  const ClockReading turn_began = now;
  Advance(kLease);
  ASSERT_TRUE(reads.Serve(turn_began).ok());
  EXPECT_TRUE(TakeOutcomes().empty());
  EXPECT_TRUE(leader->reader().HasReads());
}

TEST_F(ReadServerTest, RefusesAReadThatWasAdmittedUnderAnotherGeneration) {
  Request request = GetRequest("b");
  request.generation = Generation(2);
  Read(request);
  ASSERT_TRUE(reads.Serve(now).ok());
  EXPECT_EQ(TakeOutcomes(), (std::vector<Outcome>{Outcome::kRangeMismatch}));
}

TEST_F(ReadServerTest, SpreadsLargeAnswersOverTurnsThatFollowAtOnce) {
  kv::v1::SetRequest set;
  set.set_key("b");
  set.set_value(std::string(ReplicaReader::kTurnBytesMax / 2, 'v'));
  Request write = SetRequest("b");
  write.body = set.SerializeAsString();
  leader->Submit(now, write, outbox.answers());
  Replicate(leader);
  Apply(leader);
  for (int i = 0; i < 5; ++i) Read(GetRequest("b"));
  for (const size_t answers : {2, 2, 1}) {
    ASSERT_TRUE(reads.Serve(now).ok());
    EXPECT_EQ(TakeOutcomes(), std::vector<Outcome>(answers, Outcome::kOk));
    EXPECT_EQ(reads.NextDeadline(), answers == 2 ? Instant::min() : Instant::max());
  }
}

TEST_F(ReadServerTest, ForgetsADroppedReplica) {
  Read(GetRequest("b"));
  Drop(5);
  EXPECT_EQ(reads.NextDeadline(), Instant::max());
}

}  // namespace
}  // namespace rasputin::range
