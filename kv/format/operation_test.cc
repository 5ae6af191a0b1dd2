// Tests that the rows of the table of operations do not contradict themselves.

#include "kv/format/operation.h"

#include <gtest/gtest.h>

namespace rasputin::kv {
namespace {

TEST(OperationTable, TraitsOfReadsAndWritesDoNotMix) {
  for (int number = 0; number < 256; ++number) {
    const auto operation = static_cast<Operation>(number);
    for (const Trait trait :
         {Trait::kManyRows, Trait::kFeed, Trait::kAwaitsNews, Trait::kEarnsPermit}) {
      EXPECT_FALSE(HasTrait(operation, trait) && IsWrite(operation)) << number;
    }
    for (const Trait trait :
         {Trait::kTombstones, Trait::kBarrier, Trait::kOneSequence, Trait::kRevisable}) {
      EXPECT_FALSE(HasTrait(operation, trait) && !IsWrite(operation)) << number;
    }
  }
}

TEST(OperationTable, AFamilyHasItemsInAllItsOperationsOrInNone) {
  for (int first = 0; first < 256; ++first) {
    for (int second = 0; second < first; ++second) {
      const auto a = static_cast<Operation>(first);
      const auto b = static_cast<Operation>(second);
      if (FamilyOf(a) != FamilyOf(b)) continue;
      EXPECT_EQ(IsOfItems(a), IsOfItems(b)) << first << " and " << second;
    }
  }
}

}  // namespace
}  // namespace rasputin::kv
