// Hashing and listing the rows of a range.

#include "kv/range_state/range_slice.h"

#include <gtest/gtest.h>

#include <string>

#include "kv/engine/testing/memory_engine.h"
#include "kv/format/key.h"

namespace rasputin::kv {
namespace {

class RangeSliceTest : public testing::Test {
 protected:
  RangeSliceTest() {
    for (const char* key : {"b", "c", "d"}) Put(DataKey(2, key), std::string(100, 'v'));
    Put(HistoryKey(2, "b", 5), "old");
    Put(RangeRowKey(7, 1), "own\n");
  }
  void Put(const std::string& key, const std::string& value) {
    EngineBatch batch;
    batch.Put(key, value);
    ASSERT_TRUE(engine_.Write(batch).ok());
  }
  uint64_t Hash(uint64_t slice_bytes = 1 << 20) {
    uint64_t hash = 0;
    std::string from;
    do {
      from = HashSlice(engine_, bounds_, from, slice_bytes, &hash).value().next;
    } while (!from.empty());
    return hash;
  }

  MemoryEngine engine_;
  const RangeBounds bounds_{7, FullKey(2, "b"), FullKey(2, "e")};
};

// Programs of different versions compare these figures. A change needs a new cluster version.
TEST_F(RangeSliceTest, HashesAndSizesNeverChange) {
  uint64_t hash = 0;
  EXPECT_EQ(HashSlice(engine_, bounds_, "", 1 << 20, &hash).value().size_bytes, 687u);
  EXPECT_EQ(hash, 17936493298054931030u);
}

TEST_F(RangeSliceTest, SlicesLeaveNoRowOut) { EXPECT_EQ(Hash(1), Hash()); }

TEST_F(RangeSliceTest, OnlyTheReplicatedRowsOfTheRangeCount) {
  const uint64_t before = Hash();
  for (const auto& key : {DataKey(2, "a"), DataKey(2, "e"), RangeRowKey(7, 0), RangeRowKey(8, 1)})
    Put(key, "other");
  EXPECT_EQ(Hash(), before);
  Put(DataKey(2, "c"), std::string(99, 'v') + 'w');
  EXPECT_NE(Hash(), before);
}

TEST_F(RangeSliceTest, AListedRowIsOneLine) {
  std::string text;
  ASSERT_TRUE(ListSlice(engine_, bounds_, "r", 1, &text).ok());
  EXPECT_EQ(text, "r\\000\\000\\000\\000\\000\\000\\000\\007\\001\town\\n\n");
}

}  // namespace
}  // namespace rasputin::kv
