// Tests how the requests of a limited user are held, cut and settled, in virtual time.

#include "server/net/rpc/stream_limit.h"

#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "server/os/clock/clock.h"

namespace rasputin::server {
namespace {

class StreamLimitTest : public ::testing::Test {
 protected:
  using Millis = std::chrono::milliseconds;

  std::unique_ptr<StreamLimit> Open(Rpc rpc, Instant deadline = Instant::max(),
                                    const std::string& user = "web") {
    auto stream = std::make_unique<StreamLimit>(&limits_, now_, user, rpc, deadline);
    stream->Follow(limit_);
    return stream;
  }

  // A stream that is destroyed reads the real clock.
  Instant now_ = Now() + std::chrono::hours(1);
  MetricsRegistry registry_;
  UserLimits limits_{&registry_};
  type::v1::RateLimit limit_;
};

TEST_F(StreamLimitTest, APipelineIsCutByTheTimesOfItsOperationsAndTheRestIsToldWhenToReturn) {
  limit_.set_operations_per_second(2);
  kv::v1::PipelineRequest request;
  request.set_timeout_ms(3000);
  for (int id = 1; id <= 8; ++id) {
    request.add_operations()->set_id(id);
    request.mutable_operations(id - 1)->mutable_get()->set_key(std::to_string(id));
  }
  const auto stream = Open(Rpc::kKvPipeline);
  const auto outcome = stream->OfferPipeline(now_, absl::Cord(request.SerializeAsString()));
  EXPECT_EQ(outcome.delayed, 3u);
  kv::v1::PipelineResponse refused;
  ASSERT_TRUE(refused.ParseFromString(std::string(outcome.refusal.body)));
  ASSERT_EQ(refused.results_size(), 2);
  EXPECT_EQ(refused.results(0).id(), 7u);
  const rasputin::v1::ErrorDetail& detail = refused.results(1).error().detail();
  EXPECT_EQ(detail.reason(), rasputin::v1::ERROR_REASON_OVERLOADED);
  EXPECT_EQ(detail.retry_after().seconds(), 2);
  EXPECT_EQ(detail.retry_after().nanos(), 500'000'000);
  for (int slice = 0; slice < 4; ++slice, now_ += Millis(500)) {
    const auto taken = stream->TakeDue(now_);
    ASSERT_TRUE(taken.has_value());
    EXPECT_EQ(taken->waited, Millis(500 * slice));
    ASSERT_TRUE(request.ParseFromString(std::string(taken->message)));
    EXPECT_EQ(request.operations_size(), slice == 0 ? 3 : 1);
    EXPECT_EQ(request.timeout_ms(), 3000u - 500 * slice);
    EXPECT_FALSE(stream->TakeDue(now_).has_value());
  }
  EXPECT_EQ(stream->due(), Instant::max());
}

TEST_F(StreamLimitTest, ReadsPayInAdvanceForAnswersLikeTheLastOnes) {
  limit_.set_bytes_per_second(1000);
  const auto first = Open(Rpc::kKvGet);
  first->Offer(now_, {}, false);
  ASSERT_TRUE(first->TakeDue(now_).has_value());
  first->OnAnswered(now_, 1, 1500);
  std::vector<std::unique_ptr<StreamLimit>> gets;
  for (const int wait_ms : {500, 2000, 3500}) {
    gets.emplace_back(Open(Rpc::kKvGet))->Offer(now_, {}, false);
    EXPECT_EQ(gets.back()->due() - now_, Millis(wait_ms));
  }
  EXPECT_EQ(Open(Rpc::kKvGet, Instant::max(), "other")->Offer(now_, {}, false).delayed, 0u);
}

TEST_F(StreamLimitTest, WaitingRequestsTakeBoundedMemoryAndThoseThatLeaveAreRefunded) {
  limit_.set_operations_per_second(10);
  const absl::Cord request(std::string(UserLimits::kUserWaitingBytesMax / 4, 'v'));
  std::vector<std::unique_ptr<StreamLimit>> sets;
  StreamLimit::Outcome sum;
  while (sum.refused == 0) {
    const auto outcome = sets.emplace_back(Open(Rpc::kKvSet))->Offer(now_, request, false);
    sum.delayed += outcome.delayed;
    sum.refused += outcome.refused;
  }
  EXPECT_EQ(sum.delayed, 3u);
  sets[sets.size() - 2]->Drop(now_);
  const auto next = Open(Rpc::kKvSet);
  EXPECT_EQ(next->Offer(now_, request, false).delayed, 1u);
  EXPECT_EQ(next->due() - now_, Millis(300));
}

TEST_F(StreamLimitTest, PagesFollowTheRateOfBytesButNoStreamFallsSilent) {
  limit_.set_bytes_per_second(1000);
  const auto scan = Open(Rpc::kKvScan);
  EXPECT_EQ(scan->OnPage(now_, 1500) - now_, Millis(500));
  EXPECT_EQ(scan->OnPage(now_, 1'000'000) - now_, StreamLimit::kPauseMax);
  EXPECT_EQ(Open(Rpc::kKvScan)->Offer(now_, {}, /*is_answered_in_pages=*/true).refused, 1u);
  EXPECT_EQ(Open(Rpc::kObjectGet, now_ + Millis(300))->OnPage(now_, 1) - now_, Millis(200));
}

}  // namespace
}  // namespace rasputin::server
