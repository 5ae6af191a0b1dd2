// Tests how connections share an etcd port's places, and which readers must give way.

#include "server/net/transport/etcd_port_account.h"

#include <chrono>

#include "gtest/gtest.h"

namespace rasputin::server {
namespace {

class EtcdPortAccountTest : public testing::Test {
 protected:
  // Returns the review at which a stream with unread output must end, or 0 if none of 200 does.
  int CountReviews(bool endless, bool reads = false) {
    EtcdPortStream stream(1 << 20);
    stream.endless = endless;
    stream.untranslated_bytes = 1 << 20;
    for (int review = 1; review <= 200; ++review) {
      now_ += std::chrono::seconds(1);
      if (own_.ReviewReader(&stream, reads ? review : 0, now_)) return review;
    }
    return 0;
  }

  consensus::Instant now_{};
  EtcdPortBudget etcd_port_{800 * 512};  // It has places for 800 streams.
  EtcdPortAccount own_{&etcd_port_};
  EtcdPortAccount other_{&etcd_port_};
};

TEST_F(EtcdPortAccountTest, TheBudgetHasTheSumOfTheLastReports) {
  own_.Report(5, 500);
  other_.Report(7, 70);
  own_.Report(2, 0);
  EXPECT_EQ(etcd_port_.streams.load(), 9u);
  EXPECT_EQ(etcd_port_.unsent_bytes.load(), 70u);
}

TEST_F(EtcdPortAccountTest, EndlessStreamsLeaveAnEighthOfThePlacesToOthers) {
  other_.Report(500, 0);
  own_.Report(150, 0);
  EXPECT_TRUE(own_.CheckPlace(/*endless=*/true, 200).ok());
  EXPECT_TRUE(absl::IsUnavailable(own_.CheckPlace(/*endless=*/true, 201)));
  EXPECT_TRUE(own_.CheckPlace(/*endless=*/false, 300).ok());
  EXPECT_FALSE(own_.CheckPlace(/*endless=*/false, 301).ok());
}

TEST_F(EtcdPortAccountTest, SomeShortCallsHaveAPlaceAtAFullEtcdPort) {
  other_.Report(800, 0);
  EXPECT_TRUE(own_.CheckPlace(/*endless=*/false, 128).ok());
  EXPECT_FALSE(own_.CheckPlace(/*endless=*/false, 129).ok());
}

TEST_F(EtcdPortAccountTest, OnlyAReaderThatHasStoppedAtACrowdedEtcdPortGivesWay) {
  EXPECT_EQ(CountReviews(/*endless=*/false), 0);
  other_.Report(1, 1 << 20);
  EXPECT_EQ(CountReviews(/*endless=*/false, /*reads=*/true), 0);
  EXPECT_EQ(CountReviews(/*endless=*/false), 15);
  EXPECT_EQ(CountReviews(/*endless=*/false), 2) << "an eviction hastens the next ones";
  EXPECT_EQ(CountReviews(/*endless=*/true), 120);
}

}  // namespace
}  // namespace rasputin::server
