// Tests what a table keeps of clients that acknowledge, and of those that do not [H-21] [H-22].

#include "kv/range_state/session_client.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <random>
#include <string>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "api/text/hex.h"
#include "kv/engine/testing/memory_engine.h"
#include "kv/format/range_row_kind.h"
#include "kv/format/wire.h"
#include "kv/range_state/brief_outcome.h"
#include "kv/range_state/range_rows.h"
#include "kv/range_state/session_rows.h"
#include "kv/range_state/session_table.h"
#include "kv/range_state/session_transfer.h"

namespace rasputin::kv {
namespace {

// The tables of the ranges 0 and 1 at one store.
struct TwoTables {
  explicit TwoTables(uint64_t cache_bytes = 1 << 20) : budget{cache_bytes} {
    for (SessionCache& cache : caches) {
      cache.budget = &budget;
      cache.verifies = true;
    }
  }

  SessionTable Open(uint64_t range) {
    RangeScope scope{range};
    scope.sessions = &caches[range];
    scope.bounded = bounded;
    return SessionTable(scope, now_ms << 16, &batch);
  }
  // Returns "new", "expired", "reused" or the remembered outcome.
  std::string Run(RequestId id, const std::string& outcome = "done", uint64_t range = 0,
                  Operation kind = Operation::kSet, uint32_t fingerprint = 0) {
    if (id.issued_at_ms == 0) id.issued_at_ms = now_ms;
    SessionTable table = Open(range);
    if (table.Admit(id).value() != SessionTable::Admission::kAdmitted) return "expired";
    std::string remembered = "expired";
    const auto found = table.Lookup(id.sequence, kind, &remembered, fingerprint).value();
    if (found == SessionTable::LookupResult::kMismatch) return "reused";
    if (found != SessionTable::LookupResult::kNew) return remembered;
    table.Remember(id.sequence, kind, outcome, fingerprint);
    return "new";
  }
  // Begins anew after `crash_after` slices.
  void Do(const SlicedWork& work, uint64_t rows = kSliceRows, uint64_t crash_after = 0) {
    for (SliceCursor cursor; cursor.phase < work.phases.size();) {
      Slice slice(cursor, rows);
      ASSERT_TRUE(slice.Run(work, batch).ok());
      slice.WriteTo(&batch);
      ASSERT_TRUE(batch.Commit().ok());
      cursor = --crash_after == 0 ? SliceCursor() : slice.cursor;
    }
    for (SessionCache& cache : caches) cache.Clear();
  }
  std::vector<std::string> Rows(const KeySpan& span = {"r", "s"}) const {
    std::vector<std::string> rows;
    const auto add = [&](auto key, auto row) { rows.push_back(absl::StrCat(key, row)); };
    EXPECT_TRUE(batch.ForEach(span.begin, span.end, add).ok());
    return rows;
  }
  size_t Slots() const { return Rows(SessionSpan(0, kSessionOutcomeRow)).size(); }
  size_t Bytes() const {
    size_t bytes = 0;
    for (const std::string& row : Rows()) bytes += row.size();
    return bytes;
  }

  MemoryEngine engine;
  IndexedBatch batch{&engine};
  SessionBudget budget;
  SessionCache caches[2];
  uint64_t now_ms = 1'700'000'000'000;
  bool bounded = true;
};

TEST(SessionClient, HasTheDocumentedBytesAndRefusesThemCutShort) {
  SessionClient client;
  client.remembered_since_ms = 1;
  client.last_used_ms = 2;
  client.has_unlisted = false;
  client.Acknowledge(5, [](uint64_t) {});
  for (const uint64_t sequence : {5, 6, 9})
    EXPECT_TRUE(client.Hold(sequence, Operation::kSet, "\x08\x07"));
  client.ListInSlot(7);
  const std::string row = client.Encode();
  EXPECT_EQ(absl::BytesToHexString(row),
            "0200000000000000010000000000000002000500021003080700010001011000");
  ASSERT_TRUE(client.Decode(row).ok());
  EXPECT_EQ(client.Encode(), row);
  for (const size_t size : {0, 16, 18, 21, 24, 31})
    EXPECT_TRUE(absl::IsDataLoss(client.Decode(row.substr(0, size)))) << size;
}

// [H-26]
TEST(SessionClient, KeepsAFingerprintForEachListedSequence) {
  SessionClient client;
  client.Acknowledge(5, [](uint64_t) {});
  EXPECT_TRUE(client.Hold(6, Operation::kSet, "o"));
  for (const uint32_t sequence : {9, 5, 10}) client.Hold(sequence, Operation::kSet, "o", sequence);
  client.ListInSlot(7);
  client.Acknowledge(6, [](uint64_t) {});
  const std::string row = client.Encode();
  EXPECT_EQ(absl::BytesToHexString(row.substr(0, 1) + row.substr(17, 19)),
            "03010604"
            "0000000000000000000000090000000a");
  ASSERT_TRUE(client.Decode(row).ok());
  for (uint32_t sequence = 4; sequence < 12; ++sequence)
    EXPECT_EQ(client.FingerprintOf(sequence), sequence == 9 || sequence == 10 ? sequence : 0);
  for (size_t size = 0; size < row.size(); ++size)
    EXPECT_TRUE(absl::IsDataLoss(client.Decode(row.substr(0, size)))) << size;
}

// [H-26] The outcomes lie in the row, in listed slots, in unlisted ones and in value slots.
TEST(SessionClient, RefusesAReusedIdAlsoAfterAMerge) {
  for (const uint64_t acked_below : {0, 1}) {
    for (const size_t size : {10, 3000}) {
      TwoTables tables;
      std::string outcome;
      AppendBytesField(4, std::string(size, 'v'), &outcome);
      const auto run = [&](uint32_t sequence, uint32_t fingerprint, uint64_t range) {
        return tables.Run({7, sequence, acked_below}, outcome, range, Operation::kCas, fingerprint);
      };
      EXPECT_EQ(run(9, 0, 0), "new");
      for (const uint32_t n : {4, 1, 3, 2}) EXPECT_EQ(run(n, 100 + n, n % 2), "new");
      tables.Do(MergeSessions(1, 0, tables.now_ms << 16));
      for (uint32_t n = 1; n <= 4; ++n) {
        EXPECT_EQ(run(n, 101 + n, 0), "reused");
        EXPECT_EQ(run(n, 100 + n, 0), outcome);
        EXPECT_EQ(run(n, 0, 0), outcome);
      }
      EXPECT_EQ(run(9, 109, 0), outcome);
    }
  }
}

TEST(SessionClient, WithOneOpenCallKeepsOneOutcome) {
  for (const size_t size : {10, 3000}) {
    TwoTables tables;
    const std::string outcome(size, 'o');
    for (uint64_t n = 1; n <= 1100; ++n) ASSERT_EQ(tables.Run({7, n, n}, outcome), "new");
    EXPECT_EQ(tables.Run({7, 1100, 1100}), outcome);
    EXPECT_EQ(tables.Run({7, 1099, 1099}), "expired");
    EXPECT_EQ(tables.Slots(), size == 10 ? 0u : 1u);
    EXPECT_LT(tables.Bytes(), size + 200);
  }
}

TEST(SessionClient, KeepsOneOutcomeForTheSetsOfABatch) {
  TwoTables tables;
  for (uint64_t n = 1; n <= kSessionSlots; ++n) tables.Run({7, n, 1});
  EXPECT_LT(tables.Bytes(), 200u);
  EXPECT_EQ(tables.Run({7, 500, 1}), "done");
}

TEST(SessionClient, ThatAcknowledgesNothingKeepsOnlyItsLatestValues) {
  TwoTables tables;
  std::string outcome = "\x10\x01";
  AppendBytesField(4, std::string(4000, 'v'), &outcome);
  const auto run = [&](uint64_t n) { return tables.Run({7, n}, outcome, 0, Operation::kCas); };
  for (uint64_t n = 1; n <= kSessionSlots; ++n) run(n);
  EXPECT_LT(tables.Bytes(), 300u << 10);
  EXPECT_EQ(run(kSessionSlots - kSessionValueSlots + 1), outcome);
  EXPECT_EQ(run(1), "\x10\x01\x28\x01");
}

TEST(BriefOutcome, OmitsTheValuesOfACommitsGetsAndDeletions) {
  const std::string whole =
      api::BytesOfHex("08011a070a0508011a01761a07220508011a01761a020a00").value();
  EXPECT_EQ(absl::BytesToHexString(BriefOutcome(Operation::kCommit, whole)),
            "08011a060a04080138011a062204080128011a020a00");
}

TEST(SessionSweep, FreesTheSlotsFromBeforeAnUpgradeAndThenAllIdleClients) {
  TwoTables tables;
  tables.bounded = false;
  for (uint64_t n = 1; n <= 100; ++n) tables.Run({7, n, n});
  EXPECT_EQ(tables.Run({7, 1, 1}), "done") << "an older command heeds no bound";
  tables.bounded = true;
  tables.now_ms += kIdleDropMs;
  for (uint64_t client = 1; client <= 300; ++client) tables.Run({client, 101, 100});
  EXPECT_FALSE(tables.Open(0).Sweep().value());
  EXPECT_EQ(tables.Slots(), 1u);
  EXPECT_EQ(tables.Run({7, 100, 100}), "done");
  tables.now_ms += kIdleDropMs;
  int sweeps = 1;
  while (tables.Open(0).Sweep().value()) ++sweeps;
  EXPECT_EQ(sweeps, 3);
  EXPECT_EQ(tables.Rows().size(), 1u);
  EXPECT_EQ(tables.budget.bytes, 0u);
}

// One store has a cache and large slices. The other has no cache, tiny slices and crashes.
class TwoSessionStores : public testing::TestWithParam<int> {
 protected:
  struct Sent {
    RequestId id;
    uint64_t range;
    std::string outcome;
    bool executed = false;
  };

  Sent& NewRequest() {
    const uint64_t client = 1 + random_() % 8;
    RequestId& last = last_[client];
    last.sequence += random_() % 150 == 0 ? 1020 : 1;
    if (client > 1 && random_() % (client * client) < 4) {
      last.acked_below = std::max(last.acked_below, last.sequence - random_() % 4 % last.sequence);
    }
    return sent_.emplace_back(
        Sent{{client, last.sequence, last.acked_below, one_.now_ms},
             random_() % 2,
             std::string(size_t{1} << random_() % 11, static_cast<char>('a' + random_() % 2))});
  }
  void Send(Sent& request) {
    const uint64_t range = divided_ ? request.range : 0;
    const std::string answer = one_.Run(request.id, request.outcome, range);
    ASSERT_EQ(answer, other_.Run(request.id, request.outcome, range));
    const RequestId& last = last_[request.id.client_id];
    const bool is_open = request.id.sequence >= last.acked_below &&
                         request.id.sequence + kSessionSlots > last.sequence &&
                         request.id.issued_at_ms + kIssuedAgeMaxMs > one_.now_ms;
    if (!is_open && answer == "expired") return;
    ASSERT_EQ(answer, request.executed ? request.outcome : "new");
    request.executed = true;
  }
  void SplitOrMerge() {
    const SlicedWork work = divided_ ? MergeSessions(1, 0, one_.now_ms << 16) : CopySessions(0, 1);
    one_.Do(work);
    other_.Do(work, 1 + random_() % 20, random_() % 12);
    ASSERT_TRUE(one_.Rows() == other_.Rows());
    divided_ = !divided_;
    if (divided_) return;
    DeleteRangeRows(1, &one_.batch);
    DeleteRangeRows(1, &other_.batch);
  }

  std::mt19937_64 random_{static_cast<uint64_t>(GetParam())};
  TwoTables one_;
  TwoTables other_{0};
  std::map<uint64_t, RequestId> last_;
  std::vector<Sent> sent_;
  bool divided_ = false;
};

TEST_P(TwoSessionStores, StayEqualAndAnswerEachOpenRequestAndRunNoneTwice) {
  for (int step = 0; step < 5000 && !HasFailure(); ++step) {
    other_.now_ms = one_.now_ms += random_() % (random_() % 200 == 0 ? 2 * kIdleDropMs : 2000);
    // A leader may not have heard of the upgrade.
    other_.bounded = one_.bounded = step > 500 && random_() % 20 != 0;
    if (random_() % 100 == 0) SplitOrMerge();
    if (const uint64_t range = random_() % 60; range < 2) {
      EXPECT_EQ(one_.Open(range).Sweep().value(), other_.Open(range).Sweep().value());
    }
    if (Sent& request = NewRequest(); random_() % 5 != 0) Send(request);
    Send(sent_[sent_.size() - 1 - random_() % (step % 4 == 0 ? 900 : 30) % sent_.size()]);
  }
  one_.now_ms += 2 * kIdleDropMs;
  EXPECT_FALSE(one_.Open(0).Sweep().value());
  EXPECT_EQ(one_.Rows(SessionSpan(0)).size(), 1u) << "no slot outlives its client";
}

INSTANTIATE_TEST_SUITE_P(Seeds, TwoSessionStores, testing::Range(0, 6));

}  // namespace
}  // namespace rasputin::kv
