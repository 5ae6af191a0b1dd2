// Tests the order in which streams advance and get slots.

#include "server/net/transport/stream_lists.h"

#include <list>

#include "gtest/gtest.h"

namespace rasputin::server {
namespace {

struct Listed : ListedStream<Listed> {};

class StreamListsTest : public testing::Test {
 protected:
  StreamLists<Listed> lists_{/*slots=*/1};
  Listed* const first_ = &lists_.Add();
  Listed* const second_ = &lists_.Add();
  Listed* const third_ = &lists_.Add();
};

TEST_F(StreamListsTest, AReadyStreamKeepsItsPlaceUnlessItGoesFirst) {
  EXPECT_EQ(lists_.first_ready(), nullptr);
  lists_.MakeReady(second_, false);
  lists_.MakeReady(first_, false);
  lists_.MakeReady(second_, false);
  EXPECT_EQ(lists_.first_ready(), second_);
  lists_.MakeReady(third_, true);
  EXPECT_EQ(lists_.first_ready(), third_);
  lists_.MakeWaiting(third_);
  lists_.Erase(second_);
  EXPECT_EQ(lists_.first_ready(), first_);
  EXPECT_EQ(lists_.size(), 2u);
}

TEST_F(StreamListsTest, ASlotPassesToTheStreamThatWasQueuedFirst) {
  EXPECT_TRUE(lists_.TakeSlot(first_));
  EXPECT_FALSE(lists_.TakeSlot(third_));
  EXPECT_FALSE(lists_.TakeSlot(second_));
  lists_.MakeReady(second_, true);
  EXPECT_EQ(lists_.first_ready(), nullptr) << "a queued stream stays queued";
  EXPECT_EQ(lists_.ReleaseSlot(first_, true), SlotFate::kPassedOn);
  EXPECT_EQ(lists_.first_ready(), third_);
  EXPECT_TRUE(lists_.TakeSlot(third_));
}

TEST_F(StreamListsTest, AStreamThatEndsInTheQueueGetsNoSlot) {
  lists_.TakeSlot(first_);
  lists_.TakeSlot(second_);
  EXPECT_EQ(lists_.ReleaseSlot(second_, true), SlotFate::kHadNone);
  EXPECT_EQ(lists_.ReleaseSlot(first_, true), SlotFate::kFreed);
  EXPECT_TRUE(lists_.TakeSlot(third_));
}

TEST_F(StreamListsTest, AtTheEndAllStreamsLeaveAndNoSlotIsPassedOn) {
  lists_.TakeSlot(third_);
  lists_.TakeSlot(second_);
  lists_.MakeReady(third_, false);
  std::list<Listed> gone;
  EXPECT_EQ(lists_.MoveAnyTo(&gone), third_);
  EXPECT_EQ(lists_.ReleaseSlot(third_, false), SlotFate::kFreed);
  EXPECT_EQ(lists_.MoveAnyTo(&gone), second_);
  EXPECT_EQ(lists_.MoveAnyTo(&gone), first_);
  EXPECT_EQ(lists_.MoveAnyTo(&gone), nullptr);
}

TEST_F(StreamListsTest, AVisitMayMakeEachWaitingStreamReady) {
  int visits = 0;
  lists_.VisitWaiting([&](Listed* stream) {
    ++visits;
    lists_.MakeReady(stream, false);
  });
  EXPECT_EQ(visits, 3);
  EXPECT_EQ(lists_.first_ready(), first_);
}

}  // namespace
}  // namespace rasputin::server
