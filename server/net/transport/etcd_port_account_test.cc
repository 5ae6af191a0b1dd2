// Tests how connections share a door's places, and which readers must give way.

#include "server/net/transport/etcd_port_account.h"

#include <chrono>

#include "gtest/gtest.h"

namespace rasputin::server {
namespace {

class DoorAccountTest : public testing::Test {
 protected:
  // Returns the review at which a stream with unread output must end, or 0 if none of 200 does.
  int CountReviews(bool endless, bool reads = false) {
    DoorStream stream(1 << 20);
    stream.endless = endless;
    stream.untranslated_bytes = 1 << 20;
    for (int review = 1; review <= 200; ++review) {
      now_ += std::chrono::seconds(1);
      if (own_.ReviewReader(&stream, reads ? review : 0, now_)) return review;
    }
    return 0;
  }

  consensus::Instant now_{};
  DoorBudget door_{800 * 512};  // It has places for 800 streams.
  DoorAccount own_{&door_};
  DoorAccount other_{&door_};
};

TEST_F(DoorAccountTest, TheBudgetHasTheSumOfTheLastReports) {
  own_.Report(5, 500);
  other_.Report(7, 70);
  own_.Report(2, 0);
  EXPECT_EQ(door_.streams.load(), 9u);
  EXPECT_EQ(door_.unsent_bytes.load(), 70u);
}

TEST_F(DoorAccountTest, EndlessStreamsLeaveAnEighthOfThePlacesToOthers) {
  other_.Report(500, 0);
  own_.Report(150, 0);
  EXPECT_TRUE(own_.CheckPlace(/*endless=*/true, 200).ok());
  EXPECT_TRUE(absl::IsUnavailable(own_.CheckPlace(/*endless=*/true, 201)));
  EXPECT_TRUE(own_.CheckPlace(/*endless=*/false, 300).ok());
  EXPECT_FALSE(own_.CheckPlace(/*endless=*/false, 301).ok());
}

TEST_F(DoorAccountTest, SomeShortCallsHaveAPlaceAtAFullDoor) {
  other_.Report(800, 0);
  EXPECT_TRUE(own_.CheckPlace(/*endless=*/false, 128).ok());
  EXPECT_FALSE(own_.CheckPlace(/*endless=*/false, 129).ok());
}

TEST_F(DoorAccountTest, OnlyAReaderThatHasStoppedAtACrowdedDoorGivesWay) {
  EXPECT_EQ(CountReviews(/*endless=*/false), 0);
  other_.Report(1, 1 << 20);
  EXPECT_EQ(CountReviews(/*endless=*/false, /*reads=*/true), 0);
  EXPECT_EQ(CountReviews(/*endless=*/false), 15);
  EXPECT_EQ(CountReviews(/*endless=*/false), 2) << "an eviction hastens the next ones";
  EXPECT_EQ(CountReviews(/*endless=*/true), 120);
}

}  // namespace
}  // namespace rasputin::server
