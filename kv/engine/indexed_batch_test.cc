// Tests that a batch reads its pending edits as if they were committed, and commits atomically.

#include "kv/engine/indexed_batch.h"

#include <gtest/gtest.h>

#include <map>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "kv/engine/testing/memory_engine.h"

namespace rasputin::kv {
namespace {

using Rows = std::vector<std::pair<std::string, std::string>>;

Rows Collect(const IndexedBatch& batch, const std::string& begin, const std::string& end) {
  Rows rows;
  EXPECT_TRUE(batch
                  .ForEach(begin, end,
                           [&](absl::string_view key, absl::string_view value) {
                             rows.emplace_back(std::string(key), std::string(value));
                           })
                  .ok());
  return rows;
}

TEST(IndexedBatch, ReadsItsOwnEditsBeforeTheEngine) {
  MemoryEngine engine;
  IndexedBatch batch(&engine);
  batch.Put("a", "1");
  EXPECT_FALSE(engine.Get("a")->has_value());
  EXPECT_EQ(*batch.Get("a").value(), "1");
  ASSERT_TRUE(batch.Commit().ok());
  EXPECT_TRUE(batch.Empty());
  EXPECT_EQ(*batch.Get("a").value(), "1");
  batch.Delete("a");
  EXPECT_FALSE(batch.Get("a")->has_value());
  EXPECT_TRUE(engine.Get("a")->has_value());
}

TEST(IndexedBatch, ThatFailsToCommitIsAsItWas) {
  MemoryEngine engine;
  IndexedBatch batch(&engine);
  batch.Put("a", "1");
  engine.FailWrites(absl::ResourceExhaustedError("stalled"));
  EXPECT_EQ(batch.Commit().code(), absl::StatusCode::kResourceExhausted);
  EXPECT_EQ(*batch.Get("a").value(), "1");
  EXPECT_FALSE(engine.Get("a")->has_value());
  engine.FailWrites(absl::OkStatus());
  ASSERT_TRUE(batch.Commit().ok());
  EXPECT_EQ(*engine.Get("a").value(), "1");
}

TEST(IndexedBatch, ARangeDeletionHidesWhatIsBeforeItAndNotWhatFollows) {
  MemoryEngine engine;
  IndexedBatch batch(&engine);
  batch.Put("a", "1");
  ASSERT_TRUE(batch.Commit().ok());
  batch.Put("b", "1");
  batch.DeleteRange("a", "c");
  EXPECT_FALSE(batch.Get("a")->has_value());
  EXPECT_FALSE(batch.Get("b")->has_value());
  batch.Put("b", "2");
  EXPECT_EQ(*batch.Get("b").value(), "2");
  EXPECT_EQ(Collect(batch, "", ""), (Rows{{"b", "2"}}));
}

TEST(IndexedBatch, BehavesLikeAMapWhereverItIsCommitted) {
  std::mt19937_64 random(3);
  MemoryEngine engine;
  IndexedBatch batch(&engine);
  std::map<std::string, std::string> model;
  const auto key = [&] { return "k" + std::to_string(random() % 30); };
  for (int step = 0; step < 20'000; ++step) {
    std::string a = key();
    std::string b = key();
    switch (random() % 8) {
      case 0:
        if (b < a) std::swap(a, b);
        batch.DeleteRange(a, b);
        model.erase(model.lower_bound(a), model.lower_bound(b));
        break;
      case 1:
      case 2:
        batch.Delete(a);
        model.erase(a);
        break;
      default:
        b = std::to_string(step);
        batch.Put(a, b);
        model[a] = b;
    }
    // The first half commits often. The second builds long batches, which use the sorted index.
    if (random() % (step < 10'000 ? 20 : 400) == 0) {
      ASSERT_TRUE(batch.Commit().ok());
    }
    const std::string probe = key();
    const auto expected = model.find(probe);
    const std::string value = expected == model.end() ? "(none)" : expected->second;
    ASSERT_EQ(batch.Get(probe)->value_or("(none)"), value);
    if (step % 10 == 0) {
      ASSERT_EQ(Collect(batch, "", ""), Rows(model.begin(), model.end()));
      ASSERT_EQ(Collect(batch, "k15", "k25"),
                Rows(model.lower_bound("k15"), model.lower_bound("k25")));
    }
  }
}

}  // namespace
}  // namespace rasputin::kv
