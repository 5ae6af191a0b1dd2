// Tests outbox.h without a Store around it.

#include "range/state/outbox.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <vector>

#include "range/testing/replica_bench.h"

namespace rasputin::range {
namespace {

using consensus::AppendReply;
using consensus::Message;
using consensus::ProbeRequest;

class OutboxTest : public ReplicaBench {
 protected:
};

TEST_F(OutboxTest, SendsOneListToEachStoreWithTheCurrentGeneration) {
  AddFollower(Range(5, "a", "m", {1, 2, 3}, 7));
  for (const uint64_t store : {2u, 3u, 2u}) {
    outbox.Post(outbox.MakeReply(From(store, 5, ProbeRequest{}), AppendReply{}));
  }
  const std::vector<Message> sent = TakeSent();
  EXPECT_EQ(transport_calls, 2);
  ASSERT_EQ(sent.size(), 3u);
  EXPECT_EQ(sent[1].to_store, StoreId(2));
  EXPECT_EQ(sent[1].generation, Generation(7));
  EXPECT_EQ(TakeSent().size(), 0u);
}

TEST_F(OutboxTest, SendsNothingToAForgottenStore) {
  outbox.Post(outbox.MakeReply(From(kForgottenStore, 5, ProbeRequest{}), AppendReply{}));
  EXPECT_EQ(TakeSent().size(), 0u);
}

TEST_F(OutboxTest, GivesEachAnswerOnce) {
  outbox.answers()->push_back({this, Response()});
  EXPECT_TRUE(outbox.HasAnswers());
  EXPECT_EQ(TakeOutcomes(), (std::vector<Outcome>{Outcome::kOk}));
  EXPECT_TRUE(TakeOutcomes().empty());
}

}  // namespace
}  // namespace rasputin::range
