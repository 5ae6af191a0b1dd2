// Tests how requests reach this store, and how its answers come back.

#include "server/front/routing/local_attempts.h"

#include <cstdint>
#include <vector>

#include "gtest/gtest.h"
#include "server/front/routing/testing/routing_bench.h"

namespace rasputin::server {
namespace {

class LocalAttemptsTest : public testing::Test, protected RoutingBench {
 protected:
  void Submit(uint64_t call_id, ForwardKind kind) {
    RangeCall call;
    call.kind = kind;
    call.operation = kv::Operation::kSplit;  // It bypasses the queue of admission.
    local.Submit(now, call_id, call);
  }
  // Returns the calls that have an answer.
  std::vector<uint64_t> Take() {
    std::vector<uint64_t> calls;
    local.TakeAnswers([&calls](LocalAttempts::Origin* origin, range::Response&&) {
      calls.push_back(origin->call_id);
    });
    return calls;
  }
};

TEST_F(LocalAttemptsTest, AnswersComeOnceAndInTheOrderOfTheirArrival) {
  Submit(1, ForwardKind::kRange);
  Submit(2, ForwardKind::kChangeReplicas);
  EXPECT_FALSE(local.HasAnswers());
  Submit(3, ForwardKind::kStoreStatus);
  handler.awaited.at(0)->Done({});
  store.requests.at(0).completion->Done({});
  EXPECT_EQ(Take(), (std::vector<uint64_t>{3, 2, 1}));
  EXPECT_FALSE(local.HasAnswers());
}

TEST_F(LocalAttemptsTest, ADeferredRequestDoesNotReachTheStore) {
  handler.deferral = range::Refuse(range::Outcome::kNotLeader);
  Submit(1, ForwardKind::kRange);
  local.SubmitForwarded(now, StoreId(2), now.boot, ForwardRequest());
  EXPECT_TRUE(store.requests.empty());
  EXPECT_EQ(Take(), (std::vector<uint64_t>{1, 0}));
}

TEST_F(LocalAttemptsTest, AnAnswerThatArrivesWhileOthersAreTakenWaits) {
  Submit(1, ForwardKind::kStoreStatus);
  local.TakeAnswers(
      [this](LocalAttempts::Origin*, range::Response&&) { Submit(2, ForwardKind::kStoreStatus); });
  EXPECT_EQ(Take(), std::vector<uint64_t>{2});
}

}  // namespace
}  // namespace rasputin::server
