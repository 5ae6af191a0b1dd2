// Tests when a forwarded request is answered, and when it is relayed.

#include "server/front/routing/forward_receiver.h"

#include <chrono>
#include <cstdint>
#include <utility>

#include "api/route/retry_policy.h"
#include "api/wire/big_endian.h"
#include "gtest/gtest.h"
#include "server/front/routing/testing/routing_bench.h"

namespace rasputin::server {
namespace {

using range::Outcome;

class ForwardReceiverTest : public testing::Test, protected RoutingBench {
 protected:
  static ForwardRequest Request(uint32_t hops) {
    ForwardRequest request;
    request.id = 55;
    request.hops = hops;
    request.time_left = std::chrono::seconds(1);
    request.payload.operation = kv::Operation::kSplit;  // It bypasses the queue of admission.
    request.payload.range = RangeId(kRangeId);
    return request;
  }
  // Store 2 forwards a request, which this store answers.
  void Serve(uint32_t hops, Outcome outcome, uint64_t leader = 0) {
    receiver_.OnForward(now, StoreId(2), Request(hops));
    range::Response response = range::Refuse(outcome);
    response.leader_store = StoreId(leader);
    store.requests.back().completion->Done(response);
    local.TakeAnswers([this](LocalAttempts::Origin* origin, range::Response&& answer) {
      receiver_.OnLocalAnswer(now, origin, std::move(answer));
    });
  }
  // Store 2 asks about its request.
  void Inquire() {
    ForwardRequest inquiry;
    inquiry.id = 56;
    inquiry.kind = ForwardKind::kInquiry;
    inquiry.payload.body = api::BigEndian(55, 8);
    receiver_.OnForward(now, StoreId(2), std::move(inquiry));
  }
  const range::Response& LastReply() const {
    return port.replies.at(port.replies.size() - 1).second.response;
  }

  ForwardReceiver receiver_{self, &router, &store, &port, &handler, &local, &peers};
};

TEST_F(ForwardReceiverTest, TheReplyOfTheLeaderGoesBackToTheOriginAndNamesThatLeader) {
  Serve(1, Outcome::kNotLeader, 3);
  EXPECT_TRUE(port.replies.empty());
  receiver_.OnRelayAnswered(peers.TakeAllTo(StoreId(3)).at(0), ForwardReply());
  EXPECT_EQ(port.replies.at(0).first, 2u);
  EXPECT_EQ(port.replies.at(0).second.id, 55u);
  EXPECT_EQ(LastReply().leader_store, StoreId(3));
}

TEST_F(ForwardReceiverTest, OnlyALeaderThatHasTheRequestVouchesForIt) {
  store.replica.emplace().leader_store = self;
  Inquire();
  EXPECT_EQ(LastReply().outcome, Outcome::kNotFound);
  receiver_.OnForward(now, StoreId(2), Request(1));
  Inquire();
  EXPECT_EQ(LastReply().outcome, Outcome::kOk);
  store.replica->leader_store = StoreId(3);
  Inquire();
  EXPECT_EQ(LastReply().outcome, Outcome::kNotFound);
}

TEST_F(ForwardReceiverTest, AnInquiryFollowsItsRequestThroughARelay) {
  Serve(1, Outcome::kNotLeader, 3);
  Inquire();
  EXPECT_TRUE(port.replies.empty());
  const auto& [to, inquiry] = port.requests.at(1);
  EXPECT_EQ(to, 3u);
  EXPECT_EQ(inquiry.payload.body, api::BigEndian(port.requests[0].second.id, 8));
  receiver_.OnRelayAnswered(peers.TakeAnswered(now, StoreId(3), inquiry.id).value(), {});
  EXPECT_EQ(port.replies.at(0).second.id, 56u);
}

TEST_F(ForwardReceiverTest, ARequestIsRelayedNeitherBackNorBeyondItsLastHop) {
  Serve(1, Outcome::kNotLeader, 2);
  Serve(api::kHopsMax, Outcome::kNotLeader, 3);
  EXPECT_TRUE(port.requests.empty());
  EXPECT_EQ(port.replies.size(), 2u);
}

TEST_F(ForwardReceiverTest, ABrokenRelayHasAnUnknownOutcomeOnlyIfItWasSent) {
  Serve(1, Outcome::kNotLeader, 3);
  const PeerRequests::Sent relayed = peers.TakeAllTo(StoreId(3)).at(0);
  receiver_.OnRelayBroken(relayed, /*was_sent=*/false);
  EXPECT_EQ(LastReply().outcome, Outcome::kNotLeader);
  receiver_.OnRelayBroken(relayed, /*was_sent=*/true);
  EXPECT_EQ(LastReply().outcome, Outcome::kOutcomeUnknown);
}

TEST_F(ForwardReceiverTest, ARelayIsGivenUpOnlyIfItsLeaderIsBothReplacedAndLost) {
  Serve(1, Outcome::kNotLeader, 3);
  EXPECT_TRUE(peers.TakeRelayedToLost({RangeId(kRangeId + 1)}, {}).empty());
  EXPECT_TRUE(peers.TakeRelayedToLost({RangeId(kRangeId)}, {StoreId(3)}).empty());
  EXPECT_EQ(peers.TakeRelayedToLost({RangeId(kRangeId)}, {StoreId(2)}).size(), 1u);
}

TEST_F(ForwardReceiverTest, AMismatchBringsTheNewerDescriptorOfThisNode) {
  Serve(1, Outcome::kRangeMismatch);
  EXPECT_EQ(LastReply().descriptors.at(0).generation(), descriptor.generation());
}

TEST_F(ForwardReceiverTest, AStoreRequestForAnotherStoreIsRelayedWithoutBeingExecuted) {
  ForwardRequest request = Request(1);
  request.kind = ForwardKind::kChangeReplicas;
  request.target = StoreId(3);
  receiver_.OnForward(now, StoreId(2), std::move(request));
  EXPECT_TRUE(handler.awaited.empty());
  EXPECT_EQ(port.requests.at(0).first, 3u);
}

}  // namespace
}  // namespace rasputin::server
