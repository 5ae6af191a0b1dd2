// Tests what ends a read set [T-118].

#include "kv/range_state/read_sets.h"

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "gtest/gtest.h"

namespace rasputin::kv {
namespace {

class ReadSetsTest : public ::testing::Test {
 protected:
  ReadSetsTest() { sets_.SetMemory(&memory_); }

  ReadSets::Memory memory_;
  ReadSets sets_;
};

TEST_F(ReadSetsTest, AWriteEndsOnlyTheSetsThatHaveItsKey) {
  const uint64_t first = sets_.Begin();
  const uint64_t second = sets_.Begin();
  sets_.AddKey(first, "a");
  sets_.AddKey(second, "b");
  sets_.OnWrite("a");
  sets_.AddKey(first, "c");
  EXPECT_FALSE(sets_.Has(first));
  EXPECT_TRUE(sets_.Has(second));
  EXPECT_FALSE(sets_.Has(0));
}

TEST_F(ReadSetsTest, AnyThreeIntervalsCoverExactlyTheirKeys) {
  const std::vector<std::string> keys = {"", "a", "b", "c", "d"};
  std::vector<std::pair<std::string, std::string>> all;
  for (const std::string& start : keys) {
    for (const std::string& end : keys) {
      if (end.empty() || start < end) all.emplace_back(start, end);
    }
  }
  const size_t count = all.size();
  for (size_t choice = 0; choice < count * count * count; ++choice) {
    for (const std::string& key : keys) {
      const uint64_t id = sets_.Begin();
      bool is_covered = false;
      for (const size_t i : {choice % count, choice / count % count, choice / count / count}) {
        const auto& [start, end] = all[i];
        sets_.AddInterval(id, start, end);
        is_covered |= start <= key && (end.empty() || key < end);
      }
      sets_.OnWrite(key);
      ASSERT_EQ(sets_.Has(id), !is_covered) << choice << " " << key;
      sets_.Clear();
    }
  }
  EXPECT_EQ(memory_.bytes, 0u);
}

TEST_F(ReadSetsTest, ASetThatNobodyUsesStopsCostingWrites) {
  const uint64_t used = sets_.Begin();
  const uint64_t left = sets_.Begin();
  for (uint32_t i = 0; i <= ReadSets::kIdleWritesMax; ++i) {
    sets_.AddKey(used, "a");
    sets_.OnWrite("b");
  }
  EXPECT_TRUE(sets_.Has(used));
  EXPECT_FALSE(sets_.Has(left));
}

TEST_F(ReadSetsTest, TheOldestSetGivesWayInItsRangeAndInItsStore) {
  const uint64_t used = sets_.Begin();
  const uint64_t oldest = sets_.Begin();
  sets_.AddKey(used, "a");
  for (size_t i = 1; i < ReadSets::kSetsMax; ++i) sets_.Begin();
  EXPECT_TRUE(sets_.Has(used));
  EXPECT_FALSE(sets_.Has(oldest));
  memory_.bytes_max = memory_.bytes;
  ReadSets other;
  other.SetMemory(&memory_);
  EXPECT_TRUE(other.Has(other.Begin()));
  EXPECT_FALSE(sets_.Has(used));
}

TEST_F(ReadSetsTest, AHugeSetPushesNoOtherOut) {
  const uint64_t small = sets_.Begin();
  const uint64_t huge = sets_.Begin();
  sets_.AddInterval(huge, std::string(memory_.bytes_max, 'k'), "");
  EXPECT_TRUE(sets_.Has(small));
  EXPECT_FALSE(sets_.Has(huge));
}

}  // namespace
}  // namespace rasputin::kv
