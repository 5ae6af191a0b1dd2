// Tests how steps that overlap, and the time between them, add up to the duration of a call.

#include "server/front/ports/call_timeline.h"

#include <chrono>
#include <string>

#include "api/route/full_key.h"
#include "gtest/gtest.h"

namespace rasputin::server {
namespace {

using range::Phase;
using std::chrono::milliseconds;

consensus::Instant AtMs(int ms) { return consensus::Instant(milliseconds(ms)); }

CallStep StepIn(Phase phase, int began_ms, int ended_ms, uint64_t range,
                CallStep::Kind kind = CallStep::Kind::kFinished) {
  CallStep step;
  step.kind = kind;
  step.began = AtMs(began_ms);
  step.ended = AtMs(ended_ms);
  step.times[phase] = step.ended - step.began;
  step.times.last = phase;
  step.range = range;
  return step;
}

TEST(CallTimeline, EachMomentCountsOnceAndTheRestIsOther) {
  CallTimeline timeline(AtMs(0));
  timeline.Add(StepIn(Phase::kReplication, 10, 110, 7));
  timeline.Add(StepIn(Phase::kLocks, 10, 910, 8));
  timeline.Add(StepIn(Phase::kLocks, 10, 910, 9));
  const CallTimeline::Summary summary = timeline.Summarize(AtMs(930));
  EXPECT_EQ(summary.times[Phase::kReplication], milliseconds(100));
  EXPECT_EQ(summary.times[Phase::kLocks], milliseconds(800));
  EXPECT_EQ(summary.times[Phase::kOther], milliseconds(30));
  EXPECT_EQ(summary.times.last, Phase::kLocks);
  EXPECT_EQ(summary.place.range, 8u);
  EXPECT_EQ(timeline.Summarize(AtMs(2000)).times.last, Phase::kOther);
}

TEST(CallTimeline, AStepUnderWayCountsUpToTheEndUnlessItFinishes) {
  CallTimeline timeline(AtMs(0));
  timeline.Add(StepIn(Phase::kReplication, 0, 600, 7, CallStep::Kind::kUnderWay));
  timeline.Add(CallStep::Mark(AtMs(610), Phase::kOther));
  EXPECT_EQ(timeline.Summarize(AtMs(620)).times[Phase::kReplication], milliseconds(620));
  timeline.Add(StepIn(Phase::kLocks, 0, 700, 7));
  EXPECT_EQ(timeline.Summarize(AtMs(900)).times[Phase::kReplication], milliseconds(0));
}

TEST(CallTimeline, AMarkOwnsTheTimeBetweenStepsAndLendsItsKey) {
  CallTimeline timeline(AtMs(0));
  const std::string key = api::FullKey(5, std::string(CallTimeline::kKeyBytesMax + 1, 'k'));
  CallStep mark = CallStep::Mark(AtMs(100), Phase::kAdmission);
  mark.key = key;
  timeline.Add(mark);
  timeline.Add(StepIn(Phase::kApplying, 300, 400, 7));
  const CallTimeline::Summary summary = timeline.Summarize(AtMs(1000));
  EXPECT_EQ(summary.times[Phase::kAdmission], milliseconds(800));
  EXPECT_EQ(summary.times.last, Phase::kAdmission);
  EXPECT_EQ(summary.place.collection, 5u);
  EXPECT_EQ(summary.place.key, std::string(CallTimeline::kKeyBytesMax, 'k'));
  EXPECT_TRUE(summary.place.key_is_cut);
}

}  // namespace
}  // namespace rasputin::server
