// Tests that the changes of many ranges become few lines, and when these appear.

#include "server/telemetry/logging/range_digest.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "server/loop/turn/log_lines.h"

namespace rasputin::server {
namespace {

using consensus::AbdicationReason;
using consensus::EventType;
using std::chrono::milliseconds;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class RangeDigestTest : public ::testing::Test {
 protected:
  void Happen(EventType type, uint64_t ranges, AbdicationReason reason = {}) {
    for (uint64_t range = 1; range <= ranges; ++range) {
      consensus::Event event;
      event.type = type;
      event.range = consensus::RangeId(range);
      event.detail = static_cast<uint64_t>(reason);
      digest_.OnEvent(event);
      digest_.Tick(now_);
    }
  }
  std::vector<std::string> LinesAfter(milliseconds time) {
    digest_.Tick(now_);
    digest_.Tick(now_ += time);
    return std::exchange(log_.lines, {});
  }

  LogLines log_;
  consensus::Instant now_;
  RangeDigest digest_;
};

TEST_F(RangeDigestTest, TenThousandNewLeadershipsAreOneLineAfterASecond) {
  Happen(EventType::kLeaseAcquired, 10'000);
  EXPECT_EQ(digest_.NextDeadline(), now_ + milliseconds(1000));
  EXPECT_THAT(LinesAfter(milliseconds(999)), IsEmpty());
  EXPECT_THAT(LinesAfter(milliseconds(1)),
              ElementsAre("This store now leads 10000 ranges; 10000 more than before. "
                          "event=leaderships-changed"));
  EXPECT_EQ(digest_.NextDeadline(), consensus::Instant::max());
}

TEST_F(RangeDigestTest, HandingOverAndMergingAreNoWarnings) {
  Happen(EventType::kLeaseAcquired, 5);
  LinesAfter(milliseconds(1000));
  Happen(EventType::kAbdicated, 3, AbdicationReason::kTransfer);
  digest_.OnRemoved(consensus::RangeId(4));
  digest_.OnRemoved(consensus::RangeId(99));
  EXPECT_THAT(LinesAfter(milliseconds(4999)), IsEmpty());
  EXPECT_THAT(LinesAfter(milliseconds(1)), ElementsAre(HasSubstr("leads 1 range; 4 fewer")));
}

TEST_F(RangeDigestTest, LostLeadershipsAreToldEvenIfAllCameBack) {
  Happen(EventType::kLeaseAcquired, 5);
  LinesAfter(milliseconds(1000));
  Happen(EventType::kAbdicated, 5, AbdicationReason::kLeaseEnded);
  Happen(EventType::kLeaseAcquired, 5);
  digest_.Flush();
  EXPECT_THAT(log_.lines, ElementsAre(HasSubstr("had to stop leading 5 ranges")));
}

TEST_F(RangeDigestTest, ChangesThatNeverRestAreToldEveryTenSeconds) {
  std::vector<std::string> lines;
  for (int i = 0; i < 100; ++i) {
    digest_.OnSnapshotInstalled();
    digest_.OnLeadershipBalanced();
    lines = LinesAfter(milliseconds(100));
    ASSERT_EQ(lines.empty(), i < 99);
  }
  EXPECT_THAT(lines, ElementsAre(HasSubstr("a full copy of 100 ranges"),
                                 HasSubstr("decision kind=lease outcome=done count=100")));
}

}  // namespace
}  // namespace rasputin::server
