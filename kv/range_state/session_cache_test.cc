// The cache spares the session table its reads, and changes none of its results [H-17].

#include "kv/range_state/session_cache.h"

#include <gtest/gtest.h>

#include <random>
#include <string>
#include <vector>

#include "kv/engine/testing/memory_engine.h"
#include "kv/range_state/session_table.h"
#include "kv/range_state/session_transfer.h"

namespace rasputin::kv {
namespace {

constexpr uint64_t kCachedStartMs = 1'700'000'000'000;

// One replica of a session table.
struct CachedTable {
  explicit CachedTable(bool has_cache = true) {
    cache.budget = &budget;
    scope.sessions = has_cache ? &cache : nullptr;
  }

  // Returns a text that differs for different results.
  std::string Execute(const RequestId& id, uint64_t now_ms) {
    SessionTable table(scope, now_ms << 16, &batch);
    if (table.Admit(id).value() != SessionTable::Admission::kAdmitted) return "refused";
    std::string remembered;
    const auto found = table.Lookup(id.sequence, Operation::kSet, &remembered).value();
    if (found != SessionTable::LookupResult::kNew) return "old " + remembered;
    table.Remember(id.sequence, Operation::kSet, std::to_string(now_ms));
    return "new";
  }
  std::string Execute(uint64_t client, uint64_t sequence, uint64_t now_ms = kCachedStartMs) {
    return Execute({client, sequence, 0, now_ms}, now_ms);
  }
  size_t Reads(uint64_t client, uint64_t sequence, uint64_t now_ms = kCachedStartMs) const {
    std::vector<std::string> keys;
    SessionTable(scope, now_ms << 16, nullptr).ListReads({client, sequence, 0, now_ms}, {0}, &keys);
    return keys.size();
  }
  std::vector<std::string> Rows() const {
    std::vector<std::string> rows;
    const auto add = [&rows](absl::string_view key, absl::string_view value) {
      rows.push_back(std::string(key) + std::string(value));
    };
    EXPECT_TRUE(batch.ForEach("", "", add).ok());
    return rows;
  }

  MemoryEngine engine;
  IndexedBatch batch{&engine};
  SessionBudget budget{5000};
  SessionCache cache;
  RangeScope scope{5};
};

TEST(SequenceWindow, ProvesOnlyUnusedSequencesNearOrAboveTheHighestFresh) {
  SequenceWindow window;
  EXPECT_TRUE(window.IsFresh(0));
  for (const uint64_t sequence : {900, 1000, 990, 3}) window.Add(sequence);
  for (const uint64_t fresh : {1001, 999, 901, 745}) EXPECT_TRUE(window.IsFresh(fresh)) << fresh;
  for (const uint64_t other : {1000, 990, 900, 744, 3}) EXPECT_FALSE(window.IsFresh(other));
  window.Add(~uint64_t{0});
  EXPECT_TRUE(window.IsFresh(~uint64_t{0} - 10));
  EXPECT_FALSE(window.IsFresh(1001));
}

TEST(SessionCache, AFreshRequestOfACachedClientReadsNoRow) {
  CachedTable table;
  EXPECT_EQ(table.Reads(1, 10), 3u);
  EXPECT_EQ(table.Execute(1, 10), "new");
  EXPECT_EQ(table.Reads(1, 10), 1u);
  EXPECT_EQ(table.Reads(1, 9), 0u);
  EXPECT_EQ(table.Reads(1, 11, kCachedStartMs + kLastUsedGrainMs), 1u);
  // A read of the client's row, or of the slot that both sequences use, would now fail.
  std::vector<std::string> keys;
  SessionTable::ForTrial(5, 0, nullptr).ListReads({1, 10, 0, 0}, {0}, &keys);
  for (const std::string& key : keys) table.batch.Put(key, "damaged");
  EXPECT_EQ(table.Execute(1, 10 + kSessionSlots), "new");
}

TEST(SessionCache, LearnsTheSlotsOfAClientThatKeepsComing) {
  CachedTable table;
  EXPECT_EQ(table.Execute(1, 100), "new");
  ASSERT_TRUE(table.batch.Commit().ok());
  table.cache.Clear();
  EXPECT_EQ(table.Execute(1, 1), "new");
  EXPECT_EQ(table.Reads(1, 99), 1u);
  for (uint64_t sequence = 2; sequence < 50; ++sequence) table.Execute(1, sequence);
  EXPECT_EQ(table.Reads(1, 99), 0u);
  for (const uint64_t used : {1, 49, 100}) EXPECT_NE(table.Execute(1, used), "new");
}

TEST(SessionCache, SharesABudgetAndGivesAwayOnlyThePlacesOfQuietClients) {
  CachedTable table;
  for (uint64_t client = 1; client <= 100; ++client) table.Execute(client, 1);
  EXPECT_LE(table.budget.bytes, table.budget.bytes_max);
  SessionCache other;
  other.budget = &table.budget;
  const std::string row(100, 'r');
  other.Put(1, row, false);
  EXPECT_EQ(other.size(), 0u);
  table.cache.Age();
  table.Execute(1, 2);
  table.cache.Age();
  EXPECT_EQ(table.cache.size(), 1u);
  other.Put(1, row, false);
  EXPECT_EQ(other.size(), 1u);
  table.cache.Clear();
  other.Erase(1);
  EXPECT_EQ(table.budget.bytes, 0u);
}

TEST(SessionCacheDeathTest, AVerifyingTableNoticesRowsThatChangedBehindItsBack) {
  CachedTable table;
  table.cache.verifies = true;
  table.Execute(1, 1);
  table.scope.sessions = nullptr;
  table.Execute(1, 2);
  table.scope.sessions = &table.cache;
  EXPECT_DEATH(table.Execute(1, 2), "takes a used sequence for fresh");
  table.batch.RollBack(0);
  EXPECT_DEATH(table.Execute(1, 3), "row that has changed");
}

TEST(SessionCache, ChangesNoResultAndNoRow) {
  for (uint64_t seed = 0; seed < 12; ++seed) {
    std::mt19937_64 random(seed);
    CachedTable cached;
    CachedTable plain(/*has_cache=*/false);
    cached.cache.verifies = seed % 4 == 0;
    const uint64_t clients = seed % 3 == 0 ? 64 : 3;
    uint64_t now_ms = kCachedStartMs;
    for (uint64_t step = 0; step < 4000; ++step) {
      now_ms += random() % 300 == 0 ? random() % (2 * kIdleDropMs) : random() % 200;
      const uint64_t age_ms = random() % 20 == 0 ? random() % kIdleDropMs : 0;
      const uint64_t sequence = step + random() % (random() % 50 == 0 ? 1500 : 20);
      const RequestId id{1 + random() % clients, sequence, 0, now_ms - age_ms};
      ASSERT_EQ(cached.Execute(id, now_ms), plain.Execute(id, now_ms)) << seed << " " << step;
      if (random() % 20 == 0) {
        ASSERT_TRUE(cached.batch.Commit().ok() && plain.batch.Commit().ok());
      }
      if (random() % 500 == 0) cached.cache.Clear();
      if (random() % 2000 != 0) continue;
      now_ms -= kIdleDropMs;
      for (CachedTable* table : {&cached, &plain}) {
        ASSERT_TRUE(RunAtOnce(RewindSessions(5, now_ms << 16), &table->batch).ok());
        table->cache.Clear();
      }
    }
    EXPECT_EQ(cached.Rows(), plain.Rows()) << "seed " << seed;
  }
}

}  // namespace
}  // namespace rasputin::kv
