// Tests that every type of event has a sentence for people.

#include "server/telemetry/logging/event_text.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

namespace rasputin::server {
namespace {

using consensus::EventType;
using ::testing::HasSubstr;
using ::testing::MatchesRegex;
using ::testing::Not;

// The compiler makes sure that consensus::ToString knows every type.
TEST(EventText, EveryTypeHasASentenceWithItsSubjectAndWithoutTermsOrIndexes) {
  int types = 0;
  for (int number = 0; number < 256; ++number) {
    consensus::Event event;
    event.type = static_cast<EventType>(number);
    if (std::string(ToString(event.type)) == "unknown") continue;
    ++types;
    event.range = consensus::RangeId(41);
    event.term = consensus::Term(777);
    event.index = consensus::Index(777);
    event.epoch = consensus::Epoch(777);
    const std::string sentence = SentenceOf(event);
    EXPECT_THAT(sentence, MatchesRegex("[A-Z][^$]* [^$]*\\.")) << ToString(event.type);
    EXPECT_THAT(sentence, Not(HasSubstr("777")));
    if (event.type >= EventType::kSupportGranted) continue;
    EXPECT_THAT(sentence, HasSubstr("range 41"));
    EXPECT_LE(WeightOf(event.type), EventWeight::kStep) << "The log would grow with the ranges.";
  }
  EXPECT_GE(types, 30);
}

TEST(EventText, TroubleAndDamageAreWarnings) {
  for (const EventType type :
       {EventType::kSupportLost, EventType::kLeasesSuspended, EventType::kClockSuspect,
        EventType::kDiskStalled, EventType::kLoopHung, EventType::kValueDamaged,
        EventType::kValueLost}) {
    EXPECT_EQ(WeightOf(type), EventWeight::kWarning) << ToString(type);
  }
}

}  // namespace
}  // namespace rasputin::server
