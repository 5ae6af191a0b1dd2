// Tests batches whose parts several threads insert at once. The thread sanitizer can run it.

#include "kv/engine/rocks_memtable.h"

#include <gtest/gtest.h>

#include <atomic>
#include <functional>
#include <map>
#include <optional>
#include <random>
#include <shared_mutex>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "kv/engine/workers.h"

namespace rasputin::kv {
namespace {

constexpr int kParts = 4;

// Gives each task a thread, and lets them begin together.
class ThreadForEachTask final : public Workers {
 public:
  void ForEach(size_t count, absl::FunctionRef<void(size_t)> task) override {
    std::atomic<size_t> absent{count};
    std::vector<std::thread> threads;
    for (size_t i = 0; i < count; ++i) {
      threads.emplace_back([&, i] {
        for (--absent; absent > 0;) std::this_thread::yield();
        task(i);
      });
    }
    for (std::thread& thread : threads) thread.join();
    if (after_join) after_join();
  }
  size_t threads() const override { return kParts; }

  std::function<void()> after_join;
};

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
  // Returns a batch in which each part sets `rows` keys of its own.
  EngineBatch Puts(int rows, const std::string& value) {
    EngineBatch batch;
    for (int number = 0; number < kParts; ++number) {
      EngineBatch part;
      for (int row = 0; row < rows; ++row) part.Put(absl::StrCat(row, "/", number), value);
      batch.AddPart(&part, &workers_);
    }
    return batch;
  }

  ThreadForEachTask workers_;
  ReaderLock readers_;
  Memtable table_{64 << 10, &readers_};  // It has few buckets, so that threads meet in them.
};

TEST_F(MemtableTest, PartsHaveTheEffectOfTheirEditsInOrder) {
  std::mt19937 random(1);
  std::map<std::string, std::string> model;
  // The parts' keys alternate, so that the threads compete for the same links.
  const auto edit = [&](int part, EngineBatch* batch) {
    const std::string key = absl::StrCat(random() % 2000, "/", part);
    const uint32_t kind = random() % 100;
    if (kind < 80) return batch->Put(key, model[key] = absl::StrCat(random()));
    model.erase(key);
    kind == 80 ? batch->DeleteRange(key, key + "!") : batch->Delete(key);
  };
  for (int round = 0; round < 20; ++round) {
    EngineBatch batch;
    for (int number = 0; number < kParts; ++number) {
      EngineBatch part;
      for (int i = 0; i < 300; ++i) edit(number, &part);
      batch.AddPart(&part, &workers_);
    }
    for (int i = 0; i < 100; ++i) edit(i % kParts, &batch);
    table_.Write(batch);
    ASSERT_EQ(LiveRows(), Rows(model.begin(), model.end()));
  }
  for (const auto& [key, value] : model) ASSERT_EQ(Get(key), value);
}

TEST_F(MemtableTest, NoPartIsVisibleBeforeTheWholeBatch) {
  table_.Write(Puts(1, "old"));
  std::string seen;
  workers_.after_join = [&] { seen = Get("0/0") + Get("0/3") + Get("1/0"); };
  table_.Write(Puts(2, "new"));
  EXPECT_EQ(seen, "oldold(none)");
  EXPECT_EQ(Get("0/0") + Get("0/3") + Get("1/0"), "newnewnew");
}

TEST_F(MemtableTest, OverwritesInPartsTakeNoFurtherMemory) {
  const EngineBatch batch = Puts(100, std::string(1000, 'v'));
  for (int i = 0; i < 2; ++i) table_.Write(batch);
  const uint64_t bytes = table_.MemoryBytes();
  for (int i = 0; i < 10; ++i) table_.Write(batch);
  EXPECT_EQ(table_.MemoryBytes(), bytes);
  EXPECT_EQ(table_.counts().held_bytes, batch.SizeBytes());
  EXPECT_EQ(table_.counts().edits, 12 * batch.edits().size());
}

}  // namespace
}  // namespace rasputin::kv
