// Tests what batches do to the rows and the memory of a memtable.

#include "kv/engine/rocks_memtable.h"

#include <gtest/gtest.h>

#include <map>
#include <optional>
#include <random>
#include <shared_mutex>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"

namespace rasputin::kv {
namespace {

class MemtableTest : public ::testing::Test {
 protected:
  using Rows = std::vector<std::pair<std::string, std::string>>;

  std::string Get(const std::string& key) {
    const std::shared_lock<ReaderLock> lock(readers_);
    return std::string(table_.Get(HashedKey(key)).value.value_or("(none)"));
  }
  Rows LiveRows() {
    Rows rows;
    table_.ForEachRow([&](absl::string_view key, std::optional<absl::string_view> value) {
      if (value.has_value()) rows.emplace_back(key, *value);
      return true;
    });
    return rows;
  }

  ReaderLock readers_;
  Memtable table_{64 << 10, &readers_};  // It has few buckets, so that keys meet in them.
};

TEST_F(MemtableTest, BatchesHaveTheEffectOfTheirEditsInOrder) {
  std::mt19937 random(1);
  std::map<std::string, std::string> model;
  const auto edit = [&](EngineBatch* batch) {
    const std::string key = absl::StrCat(random() % 8000);
    const uint32_t kind = random() % 100;
    if (kind < 80) return batch->Put(key, model[key] = absl::StrCat(random()));
    model.erase(key);
    kind == 80 ? batch->DeleteRange(key, key + "!") : batch->Delete(key);
  };
  for (int round = 0; round < 20; ++round) {
    EngineBatch batch;
    for (int i = 0; i < 1300; ++i) edit(&batch);
    table_.Write(batch);
    ASSERT_EQ(LiveRows(), Rows(model.begin(), model.end()));
  }
  for (const auto& [key, value] : model) ASSERT_EQ(Get(key), value);
}

TEST_F(MemtableTest, OverwritesTakeNoFurtherMemory) {
  EngineBatch batch;
  for (int row = 0; row < 400; ++row) batch.Put(absl::StrCat(row), std::string(1000, 'v'));
  for (int i = 0; i < 2; ++i) table_.Write(batch);
  const uint64_t bytes = table_.MemoryBytes();
  for (int i = 0; i < 10; ++i) table_.Write(batch);
  EXPECT_EQ(table_.MemoryBytes(), bytes);
  EXPECT_EQ(table_.counts().held_bytes, batch.SizeBytes());
  EXPECT_EQ(table_.counts().edits, 12 * batch.edits().size());
}

}  // namespace
}  // namespace rasputin::kv
