// Tests that an answer counts until its bytes are released or its time runs out.

#include "server/front/admission/answer_gauge.h"

#include <optional>
#include <string>
#include <thread>

#include "gtest/gtest.h"

namespace rasputin::server {
namespace {

using consensus::Instant;
using std::chrono::milliseconds;

constexpr Instant kNow{std::chrono::hours(1)};

absl::Cord Answer() { return absl::Cord(std::string(100'000, 'a')); }

TEST(AnswerGauge, AnAnswerCountsUntilItsLastPieceIsLetGo) {
  AnswerGauge gauge;
  std::optional<absl::Cord> answer = gauge.Watch(kNow, 7, Answer());
  EXPECT_EQ(*answer, Answer());
  std::optional<absl::Cord> part = answer->Subcord(50'000, 40'000);
  answer.reset();
  EXPECT_TRUE(gauge.TakeFinished(kNow).empty());
  part.reset();
  EXPECT_EQ(gauge.TakeFinished(kNow), std::vector<uint64_t>{7});
  EXPECT_EQ(gauge.counted(), 0u);
  EXPECT_EQ(gauge.due(), Instant::max());
}

TEST(AnswerGauge, DoesNotCopy) {
  AnswerGauge gauge;
  const absl::Cord plain = Answer();
  const absl::Cord answer = gauge.Watch(kNow, 1, plain);
  EXPECT_EQ(answer.chunk_begin()->data(), plain.chunk_begin()->data());
}

TEST(AnswerGauge, WatchesAnswersInPieces) {
  AnswerGauge gauge;
  absl::Cord pieces = Answer();
  pieces.Append(Answer());
  pieces.Append("end");
  std::optional<absl::Cord> answer = gauge.Watch(kNow, 1, pieces);
  EXPECT_EQ(*answer, pieces);
  EXPECT_TRUE(gauge.TakeFinished(kNow).empty());
  answer.reset();
  EXPECT_EQ(gauge.TakeFinished(kNow).size(), 1u);
}

TEST(AnswerGauge, WhatNobodyReadsCountsForAWhileOnly) {
  AnswerGauge gauge;
  std::optional<absl::Cord> answer = gauge.Watch(kNow, 1, Answer());
  EXPECT_EQ(gauge.due(), kNow + AnswerGauge::kWatchDurationMax);
  EXPECT_TRUE(gauge.TakeFinished(gauge.due() - milliseconds(1)).empty());
  EXPECT_EQ(gauge.TakeFinished(gauge.due()), std::vector<uint64_t>{1});
  answer.reset();
  EXPECT_TRUE(gauge.TakeFinished(kNow + std::chrono::hours(1)).empty()) << "told once";
}

TEST(AnswerGauge, BytesMayBeLetGoElsewhereAndLater) {
  std::optional<absl::Cord> answer;
  {
    AnswerGauge gauge;
    answer = gauge.Watch(kNow, 1, Answer());
  }
  std::thread other([&answer] { answer.reset(); });
  other.join();
}

}  // namespace
}  // namespace rasputin::server
