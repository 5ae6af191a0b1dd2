// Tests the order and the cost of reverse scans. kv/pairs tests them with history and locks.

#include "kv/history/reverse_reader.h"

#include <memory>
#include <random>
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "kv/engine/no_wait.h"
#include "kv/engine/testing/memory_engine.h"

namespace rasputin::kv {
namespace {

// Counts the moves of its iterators, and the entries that they step over.
class MeteredEngine : public MemoryEngine {
 public:
  std::unique_ptr<EngineIterator> NewPausingIterator(absl::string_view begin, absl::string_view end,
                                                     uint64_t passes_max) const override {
    auto meter = std::make_unique<Meter>();
    meter->rows = MemoryEngine::NewPausingIterator(begin, end, passes_max);
    meter->work = &work;
    return meter;
  }

  mutable uint64_t work = 0;

 private:
  struct Meter : EngineIterator {
    ~Meter() override { *work += rows->passed(); }
    void Seek(absl::string_view key) override {
      ++*work;
      rows->Seek(key);
    }
    void Next() override {
      ++*work;
      rows->Next();
    }
    bool Valid() const override { return rows->Valid(); }
    absl::string_view key() const override { return rows->key(); }
    absl::string_view value() const override { return rows->value(); }
    absl::Status status() const override { return rows->status(); }
    uint64_t passed() const override { return rows->passed(); }
    std::string paused_at() const override { return rows->paused_at(); }

    std::unique_ptr<EngineIterator> rows;
    uint64_t* work = nullptr;
  };
};

class ReverseRows : public testing::Test {
 protected:
  using Keys = std::vector<std::string>;

  static std::string Event(int number) { return "shop/events/" + std::to_string(100'000 + number); }

  void Put(const std::string& key, size_t bytes = 0) {
    batch_.Put(DataKey(0, key), EncodeRowHeader({1}, 0) + std::string(bytes, 'v'));
  }
  // The engine keeps the deletions of flushed rows.
  void Flush() {
    ASSERT_TRUE(batch_.Commit().ok() && engine_.StartFlush().ok());
    engine_.CompleteFlush();
  }

  // Reads pages until it has `limit` keys.
  Keys Read(bool reverse, std::string start, std::string end, size_t page, size_t limit = ~0u) {
    EXPECT_TRUE(batch_.Commit().ok());
    engine_.work = 0;
    Keys keys;
    while (keys.size() < limit) {
      const size_t full = keys.size() + page;
      const uint64_t before = engine_.work;
      const auto take = [&](absl::string_view key, const RowView&) {
        if (keys.size() == full) return false;
        keys.emplace_back(key);
        return true;
      };
      const RowScan scan{start, end, 0, 2000, batch_.empty_spans()};
      const RowScanEnd stop =
          (reverse ? ScanRowsInReverse : ScanRowsAt)({}, scan, engine_, take).value();
      EXPECT_LT(engine_.work - before, 30'000u) << "a page is bounded";
      if (!stop.resume_key.has_value()) break;
      (reverse ? end : start) = *stop.resume_key;
    }
    return keys;
  }

  MeteredEngine engine_;
  IndexedBatch batch_{&engine_};
};

TEST_F(ReverseRows, AreThoseOfAForwardScan) {
  std::mt19937 random(1);
  const auto any_key = [&](size_t bytes_min) {
    std::string key(bytes_min + random() % 7, '\0');
    for (char& byte : key) byte = "\0\1a\x80\xff"[random() % 5];
    return key;
  };
  for (int i = 0; i < 6000; ++i) Put(any_key(1));
  Flush();
  for (int round = 0; round < 200; ++round) {
    const std::string start = any_key(0);
    const std::string end = any_key(0);
    const Keys keys = Read(false, start, end, 1000);
    ASSERT_EQ(Read(true, start, end, 1 + random() % 300), Keys(keys.rbegin(), keys.rend()));
    for (size_t i = 0; round % 10 == 0 && i < keys.size() / 4; ++i)
      batch_.Delete(DataKey(0, keys[i]));
    Put(any_key(1));
  }
}

TEST_F(ReverseRows, CostAFewStepsEachHoweverManyThereAre) {
  for (const int rows : {5000, 50'000}) {
    for (int i = 0; i < rows; ++i) Put(Event(i));
    EXPECT_EQ(Read(true, "", "", 1, 1), Keys{Event(rows - 1)});
    EXPECT_LT(engine_.work, 300u);
    EXPECT_EQ(Read(true, "", "", 1000).size(), static_cast<size_t>(rows));
    EXPECT_LT(engine_.work, 8u * rows);
  }
}

TEST_F(ReverseRows, CostAFewStepsEachIfOneFillsAPage) {
  for (int i = 0; i < 200; ++i) Put(Event(i), 600'000);
  EXPECT_EQ(Read(true, "", "", 1).size(), 200u);
  EXPECT_LT(engine_.work, 30u * 200);
}

TEST_F(ReverseRows, BehindDeletedOnesAreFoundQuicklyTheSecondTime) {
  for (int i = 0; i < 50'000; ++i) Put(Event(i));
  Flush();
  for (int i = 10; i < 50'000; ++i) batch_.Delete(DataKey(0, Event(i)));
  EXPECT_EQ(Read(true, "", "", 1, 1), Keys{Event(9)});
  EXPECT_LT(engine_.work, 10u * 50'000);
  EXPECT_EQ(Read(true, "", "", 1, 1), Keys{Event(9)});
  EXPECT_LT(engine_.work, 5000u);
}

TEST_F(ReverseRows, OfDeeplyNestedKeysAreLeftToAThreadThatMayWait) {
  for (size_t bytes = 1; bytes <= 1500; ++bytes) Put(std::string(bytes, 'a'));
  EXPECT_EQ(Read(true, "", "", 1000).size(), 1500u);
  const NoWait no_wait;
  const auto take = [](absl::string_view, const RowView&) { return true; };
  EXPECT_FALSE(ScanRowsInReverse({}, {"", "", 0, 2000}, engine_, take).ok());
  EXPECT_TRUE(no_wait.refused());
}

}  // namespace
}  // namespace rasputin::kv
