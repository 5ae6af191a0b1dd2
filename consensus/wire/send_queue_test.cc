// Tests how a send queue shares its frames, and that a joiner restores what was cut [H-28].

#include "consensus/wire/send_queue.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "api/base/random/splitmix64.h"
#include "consensus/wire/piece_joiner.h"
#include "gtest/gtest.h"

namespace rasputin::consensus::wire {
namespace {

class SendQueueTest : public testing::Test {
 protected:
  static constexpr size_t kRoom = 64 << 10;
  static constexpr size_t kLimit = 8 << 20;

  static absl::Cord Filled(uint64_t number, size_t bytes) {
    return absl::Cord(std::string(bytes, static_cast<char>(number)));
  }
  // The term numbers the message.
  static Message AppendOf(uint64_t range, uint64_t number, size_t bytes) {
    AppendRequest append;
    append.entries.push_back({Term(1), Index(1), EntryType::kCommand, Filled(number, bytes)});
    Message message;
    message.range = RangeId(range);
    message.term = Term(number);
    message.body = std::move(append);
    return message;
  }
  static ForwardRequest RequestOf(uint64_t id, uint64_t range, size_t bytes) {
    ForwardRequest request;
    request.id = id;
    request.payload.range = RangeId(range);
    request.payload.body = Filled(id, bytes);
    return request;
  }
  static ForwardReply ReplyOf(uint64_t id, size_t bytes) {
    ForwardReply reply;
    reply.id = id;
    reply.body = Filled(id, bytes);
    return reply;
  }

  // Carries one frame to the receiver.
  Frame Carry(bool knows_pieces = true) {
    const SendQueue::Taken taken = queue_.Take(kRoom, knows_pieces);
    if (knows_pieces) {
      EXPECT_LE(taken.frame.size(), kRoom + 3 * SendQueue::kSmallBytes);
    }
    sent_ = taken.advanced;
    Frame frame = DecodeFrame(taken.frame).value();
    EXPECT_TRUE(knows_pieces || frame.pieces.empty());
    received_ = joiner_.Join(&frame).value();
    return frame;
  }

  SendQueue queue_{kLimit};
  PieceJoiner joiner_;
  std::vector<Transfer> sent_;
  std::vector<Transfer> received_;
};

TEST_F(SendQueueTest, SmallElementsOvertakeLargeOnesExceptInTheirOwnRange) {
  queue_.Add(AppendOf(1, 1, 1 << 20));
  queue_.Add(RequestOf(10, 1, 1 << 20));
  queue_.Add(ReplyOf(20, 1 << 20));
  Carry();
  queue_.Add(AppendOf(1, 2, 10));
  queue_.Add(AppendOf(2, 3, 10));
  queue_.Add(RequestOf(11, 2, 10));
  queue_.Add(ReplyOf(21, 10));
  const Frame frame = Carry();
  ASSERT_EQ(frame.messages.size(), 1u);
  EXPECT_EQ(frame.messages[0].term, Term(3));
  EXPECT_EQ(frame.requests.at(0).id, 11u);
  EXPECT_EQ(frame.replies.at(0).id, 21u);
}

TEST_F(SendQueueTest, EachRangeKeepsItsOrderAndItsBytesWhateverTheSizes) {
  constexpr uint64_t kRanges = 20;
  std::vector<std::vector<std::pair<uint64_t, absl::Cord>>> added(kRanges), arrived(kRanges);
  const auto carry = [&] {
    for (const Message& message : Carry().messages) {
      arrived[message.range.value()].emplace_back(
          message.term.value(), std::get<AppendRequest>(message.body).entries.at(0).payload);
    }
  };
  for (uint64_t number = 1; number <= 2000; ++number) {
    const uint64_t random = api::SplitMix64(number);
    const uint64_t range = random % kRanges;
    const size_t bytes = (random >> 32) % (size_t{2} << (random >> 8) % 18);
    ASSERT_TRUE(queue_.Add(AppendOf(range, number, bytes)));
    added[range].emplace_back(number, Filled(number, bytes));
    if (number % 2 == 0) carry();
  }
  while (!queue_.empty()) carry();
  EXPECT_TRUE(arrived == added);
}

TEST_F(SendQueueTest, AnOlderReceiverGetsWholeElements) {
  queue_.Add(AppendOf(1, 1, 1 << 20));
  EXPECT_EQ(Carry(/*knows_pieces=*/false).messages.size(), 1u);
  EXPECT_TRUE(queue_.empty());
}

TEST_F(SendQueueTest, AnElementBeginsAgainInANewStream) {
  queue_.Add(ReplyOf(7, 100 << 10));
  Carry();
  queue_.Rewind();
  joiner_ = PieceJoiner();
  Carry();
  EXPECT_EQ(Carry().replies.at(0).body, Filled(7, 100 << 10));
}

TEST_F(SendQueueTest, AnElementIsHeldBackUntilItsLastPieceHasLeft) {
  queue_.Add(RequestOf(7, 1, 100 << 10));
  EXPECT_TRUE(queue_.IsHeldBack(7));
  Carry();
  EXPECT_TRUE(queue_.IsHeldBack(7));
  Carry();
  EXPECT_FALSE(queue_.IsHeldBack(7));
}

TEST_F(SendQueueTest, ARequestThatHasLeftInPartCountsAsNotSent) {
  queue_.Add(RequestOf(7, 1, 1 << 20));
  Carry();
  EXPECT_EQ(queue_.DropRequests(), std::vector<uint64_t>{7});
  EXPECT_TRUE(queue_.empty());
}

TEST_F(SendQueueTest, AFullQueueHasBoundedRoomForSmallElementsAndForQuietRanges) {
  EXPECT_TRUE(queue_.Add(AppendOf(1, 1, kLimit)));
  EXPECT_FALSE(queue_.Add(AppendOf(1, 2, 1 << 20)));
  EXPECT_FALSE(queue_.Add(AppendOf(2, 1, kLimit)));
  EXPECT_TRUE(queue_.Add(AppendOf(2, 1, 1 << 20)));
  EXPECT_FALSE(queue_.Add(AppendOf(2, 2, 1 << 20)));
  size_t small = 0;
  while (small < kLimit && queue_.Add(AppendOf(2, 1, 4000))) small += 4000;
  EXPECT_GT(small, kLimit / 2);
  EXPECT_LT(small, kLimit);
  EXPECT_TRUE(queue_.Add(ReplyOf(1, 1 << 20)));
}

TEST_F(SendQueueTest, BothEndsHearOfEachPiece) {
  queue_.Add(AppendOf(1, 1, 1 << 20));
  queue_.Add(RequestOf(7, 2, 10));
  Carry();
  ASSERT_EQ(sent_.size(), 1u);
  ASSERT_EQ(received_.size(), 1u);
  EXPECT_TRUE(sent_[0].range == RangeId(1) && sent_[0].cargo == Cargo::kEntries);
  EXPECT_TRUE(received_[0].range == RangeId(1) && received_[0].cargo == Cargo::kEntries);
  EXPECT_TRUE(received_[0].is_incoming && !sent_[0].is_incoming);
}

TEST_F(SendQueueTest, AJoinerRefusesNonsenseAndEndlessPieces) {
  Frame frame;
  frame.pieces.push_back({Cargo::kReply, 1, absl::Cord("\xff\xff"), /*last=*/true});
  EXPECT_FALSE(joiner_.Join(&frame).ok());
  const absl::Cord data = Filled(1, 1 << 20);
  for (uint64_t lane = 0; lane <= PieceJoiner::kBytesMax / data.size(); ++lane) {
    frame.pieces.push_back({Cargo::kRequest, lane, data, /*last=*/false});
  }
  EXPECT_FALSE(joiner_.Join(&frame).ok());
}

}  // namespace
}  // namespace rasputin::consensus::wire
