// The phrases still recognise what released programs say, and a payload needs no words.

#include "api/text/reason.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>

#include "absl/status/status.h"

namespace rasputin::api {
namespace {

// If this fails, restore the phrase: nodes, libraries and files of earlier releases depend on it.
TEST(Reason, NoReleasedPhraseHasChanged) {
  constexpr size_t kReleasedPhrases = 38;
  uint32_t digest = 0;
  for (size_t i = 0; i < kReleasedPhrases; ++i) {
    for (const char letter : std::string(kFrozenPhrases[i].second)) digest = digest * 31 + letter;
  }
  EXPECT_EQ(digest, 3558029044U);
}

TEST(Reason, NoPhraseHidesBehindAnEarlierOne) {
  for (const auto& [reason, phrase] : kFrozenPhrases) EXPECT_EQ(ReasonIn(phrase), reason) << phrase;
}

TEST(Reason, ASentenceGivesItsNarrowestReason) {
  const std::pair<const char*, Reason> kCases[] = {
      {"the disk of store 2, which leads the range, is full: writes are refused",
       Reason::kDiskFull},
      {"the disk of store 2, which leads the range, has less room than", Reason::kDiskShort},
      {"or belongs to another history: this cluster was created later", Reason::kOtherHistory},
      {"or belongs to another history: it took part in a swap of names", Reason::kSwapped},
      {"the collection was dropped", Reason::kNone},
      {"", Reason::kNone},
  };
  for (const auto& [sentence, reason] : kCases) EXPECT_EQ(ReasonIn(sentence), reason) << sentence;
  EXPECT_TRUE(GivesReason(kCases[0].first, Reason::kDiskShort));
}

TEST(Reason, AnAttachedReasonDoesNotDependOnTheWords) {
  const absl::Status plain = absl::UnavailableError("any words");
  EXPECT_FALSE(IsBecause(plain, Reason::kNodeTooOld));
  EXPECT_TRUE(IsBecause(Because(Reason::kNodeTooOld, plain), Reason::kNodeTooOld));
  EXPECT_FALSE(IsBecause(Because(Reason::kNodeTooOld, plain), Reason::kEmptyInput));
  EXPECT_TRUE(IsBecause(absl::UnavailableError("first start all seeds"), Reason::kSeedsDown));
}

}  // namespace
}  // namespace rasputin::api
