// Tests how long requests to other stores are remembered.

#include "server/front/routing/peer_requests.h"

#include <chrono>
#include <cstdint>
#include <utility>

#include "gtest/gtest.h"
#include "server/front/routing/testing/routing_bench.h"

namespace rasputin::server {
namespace {

class PeerRequestsTest : public testing::Test, protected RoutingBench {
 protected:
  // Returns the id of the attempt.
  uint64_t Attempt(uint64_t to, uint64_t call_id) {
    ForwardRequest request;
    const uint64_t id = request.id = ids.Next();
    peers.SendAttempt(StoreId(to), call_id, std::move(request));
    return id;
  }
  bool RelayTo(uint64_t to) {
    ForwardRequest request;
    request.id = 55;
    request.hops = 1;
    return peers.Relay(now, StoreId(2), StoreId(to), now.boot + 3 * kProbeWait, request);
  }
};

TEST_F(PeerRequestsTest, AReplyCountsOnceAndOnlyFromTheStoreThatWasAsked) {
  const uint64_t id = Attempt(2, 9);
  EXPECT_FALSE(peers.TakeAnswered(now, StoreId(3), id).has_value());
  EXPECT_EQ(peers.TakeAnswered(now, StoreId(2), id).value().call_id, 9u);
  EXPECT_FALSE(peers.TakeAnswered(now, StoreId(2), id).has_value());
}

TEST_F(PeerRequestsTest, AnAttemptStaysUntilItIsGivenUp) {
  const uint64_t kept = Attempt(2, 9);
  const uint64_t given_up = Attempt(2, 10);
  now.boot += std::chrono::hours(1);
  EXPECT_FALSE(peers.Expire(now));
  peers.GiveUp(given_up);
  EXPECT_FALSE(peers.TakeAnswered(now, StoreId(2), given_up).has_value());
  EXPECT_TRUE(peers.TakeAnswered(now, StoreId(2), kept).has_value());
}

TEST_F(PeerRequestsTest, ARelayedRequestGetsANewIdAnotherHopAndTheTimeThatIsLeft) {
  ASSERT_TRUE(RelayTo(3));
  const ForwardRequest& request = port.requests.at(0).second;
  EXPECT_NE(request.id, 55u);
  EXPECT_EQ(request.hops, 2u);
  EXPECT_EQ(request.time_left, 3 * kProbeWait);
  EXPECT_EQ(peers.TakeAnswered(now, StoreId(3), request.id).value().relay_id, 55u);
  EXPECT_EQ(peers.NextDeadline(), Instant::max());
}

TEST_F(PeerRequestsTest, AStoreThatTakesNoRelayedRequestIsOnlyProbedUntilItAnswers) {
  port.unconnected = {3};
  EXPECT_FALSE(RelayTo(3));
  EXPECT_EQ(peers.NextDeadline(), Instant::max());
  port.unconnected.clear();
  EXPECT_FALSE(RelayTo(3));
  ASSERT_EQ(port.requests.size(), 1u);
  EXPECT_EQ(port.requests[0].second.kind, ForwardKind::kStoreStatus);
  peers.TakeAnswered(now, StoreId(3), port.requests[0].second.id);
  EXPECT_TRUE(RelayTo(3));
}

TEST_F(PeerRequestsTest, AProbeTimesOut) {
  peers.Probe(now, StoreId(2));
  EXPECT_EQ(peers.NextDeadline(), now.boot + kProbeWait);
  EXPECT_FALSE(peers.Expire(now));
  now.boot += kProbeWait;
  EXPECT_TRUE(peers.Expire(now));
  EXPECT_FALSE(peers.TakeAnswered(now, StoreId(2), port.requests.at(0).second.id).has_value());
}

TEST_F(PeerRequestsTest, ABrokenConnectionEndsOnlyTheRequestsToItsPeer) {
  Attempt(3, 9);
  Attempt(2, 10);
  RelayTo(3);
  const auto broken = peers.TakeAllTo(StoreId(3));
  ASSERT_EQ(broken.size(), 2u);
  EXPECT_TRUE(broken[0].is_attempt());
  EXPECT_TRUE(broken[1].is_relayed());
  EXPECT_EQ(peers.NextDeadline(), Instant::max());
  EXPECT_EQ(peers.TakeAllTo(StoreId(2)).size(), 1u);
}

}  // namespace
}  // namespace rasputin::server
