// Tests when outcomes are remembered and forgotten [H-17]. Time comes from the commands' versions.

#include "kv/range_state/session_table.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <optional>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "kv/engine/state_hash.h"
#include "kv/engine/testing/memory_engine.h"
#include "kv/format/key.h"
#include "kv/format/range_row_kind.h"
#include "kv/range_state/range_rows.h"
#include "kv/range_state/session_transfer.h"

namespace rasputin::kv {
namespace {

using Admission = SessionTable::Admission;
using LookupResult = SessionTable::LookupResult;

constexpr uint64_t kRange = 5;
constexpr uint64_t kMinuteMs = 60 * 1000;

class CountingEngine : public MemoryEngine {
 public:
  absl::StatusOr<std::optional<std::string>> Get(absl::string_view key) const override {
    ++gets_;
    return MemoryEngine::Get(key);
  }
  int gets() const { return gets_; }

 private:
  mutable int gets_ = 0;
};

class Sessions : public ::testing::Test {
 protected:
  Sessions() : batch_(&engine_) {}

  RequestId Id(uint64_t client, uint64_t sequence) const { return {client, sequence, 0, now_ms_}; }

  // Uses the table as a command would, and returns the result of the lookup.
  LookupResult Execute(const RequestId& id, uint64_t range = kRange) {
    SessionTable table(RangeScope{range}, ++version_ + (now_ms_ << 16), &batch_);
    const Admission admission = table.Admit(id).value();
    if (admission != Admission::kAdmitted) return LookupResult::kForgotten;
    const LookupResult lookup = table.Lookup(id.sequence, Operation::kSet, &remembered_).value();
    if (lookup == LookupResult::kNew) {
      table.Remember(id.sequence, Operation::kSet, "outcome " + std::to_string(id.sequence));
    }
    return lookup;
  }
  int CountRows() {
    int rows = 0;
    EXPECT_TRUE(batch_
                    .ForEach(RangeRowKey(kRange, 0), RangeRowsEnd(kRange),
                             [&](absl::string_view, absl::string_view) { ++rows; })
                    .ok());
    return rows;
  }

  CountingEngine engine_;
  IndexedBatch batch_;
  uint64_t now_ms_ = 1'700'000'000'000;
  uint64_t version_ = 0;
  std::string remembered_;
};

TEST_F(Sessions, ARepeatIsAnsweredAndCommandsOfOthersAreNot) {
  const RequestId id = Id(1, 7);
  EXPECT_EQ(Execute(id), LookupResult::kNew);
  EXPECT_EQ(Execute(Id(1, 8)), LookupResult::kNew);
  EXPECT_EQ(Execute(Id(2, 7)), LookupResult::kNew);
  EXPECT_EQ(Execute(id), LookupResult::kRepeat);
  EXPECT_EQ(remembered_, "outcome 7");
}

// [T-70]
TEST_F(Sessions, ARequestOfAnUnconfirmedDateRunsOnceWheneverItIsRepeated) {
  RangeScope scope{kRange};
  scope.bounded = true;
  scope.unconfirmed_ms = 100 * kMinuteMs;
  const RequestId ahead{1, 1, 0, now_ms_ + scope.unconfirmed_ms};
  SessionTable first(scope, now_ms_ << 16, &batch_);
  EXPECT_EQ(first.Admit({2, 1, 0, ahead.issued_at_ms + 2 * kMinuteMs}).value(),
            Admission::kClockAhead);
  ASSERT_EQ(first.Admit(Id(1, 2)).value(), Admission::kAdmitted);
  EXPECT_EQ(first.LeadMs(), 0u);
  ASSERT_EQ(first.Admit(ahead).value(), Admission::kAdmitted);
  EXPECT_EQ(first.LeadMs(), scope.unconfirmed_ms);
  first.Remember(1, Operation::kSet, "outcome");
  const int rows = CountRows();
  for (int round = 0; round < 5; ++round) {
    Execute(Id(10 + round, 1));
    now_ms_ += 20 * kMinuteMs;
    ASSERT_FALSE(SessionTable(scope, now_ms_ << 16, &batch_).Sweep().value());
    EXPECT_EQ(CountRows(), rows) << "only the other client is dropped";
  }
  EXPECT_EQ(Execute(ahead), LookupResult::kRepeat);
  now_ms_ += 20 * kMinuteMs;
  ASSERT_FALSE(SessionTable(scope, now_ms_ << 16, &batch_).Sweep().value());
  EXPECT_EQ(Execute(ahead), LookupResult::kForgotten);
}

TEST_F(Sessions, SequencesMayArriveInAnyOrder) {
  for (uint64_t sequence : {900, 3, 500, 1})
    EXPECT_EQ(Execute(Id(1, sequence)), LookupResult::kNew);
  for (uint64_t sequence : {1, 900, 3, 500})
    EXPECT_EQ(Execute(Id(1, sequence)), LookupResult::kRepeat);
}

TEST_F(Sessions, TheLast1024SequencesAreRemembered) {
  for (uint64_t sequence = 1; sequence <= 1024 + 10; ++sequence) {
    ASSERT_EQ(Execute(Id(1, sequence)), LookupResult::kNew);
  }
  for (uint64_t sequence = 1; sequence <= 10; ++sequence) {
    EXPECT_EQ(Execute(Id(1, sequence)), LookupResult::kForgotten);
  }
  for (uint64_t sequence = 11; sequence <= 1024 + 10; ++sequence) {
    ASSERT_EQ(Execute(Id(1, sequence)), LookupResult::kRepeat);
  }
}

TEST_F(Sessions, AClientThatStaysActiveIsRememberedForHours) {
  const RequestId first = Id(1, 1);
  Execute(first);
  for (int minute = 0; minute < 300; ++minute) {
    now_ms_ += kMinuteMs;
    ASSERT_EQ(Execute(Id(1, 2 + minute)), LookupResult::kNew);
  }
  EXPECT_EQ(Execute(first), LookupResult::kRepeat);
}

TEST_F(Sessions, AnOutcomeIsKeptForTenIdleMinutes) {
  const RequestId id = Id(1, 1);
  Execute(id);
  now_ms_ += 10 * kMinuteMs;
  Execute(Id(2, 1));
  EXPECT_EQ(Execute(id), LookupResult::kRepeat);
}

TEST_F(Sessions, ARequestIsNeverExecutedAgainHoweverLongItsClientIsIdle) {
  for (uint64_t idle_ms = 9 * kMinuteMs; idle_ms < 15 * kMinuteMs; idle_ms += 501) {
    const uint64_t range = idle_ms;  // Each iteration has its own table.
    // This is the worst case: the client's clock is as far ahead as allowed, and `last_used_ms` is
    // as stale as possible.
    Execute(Id(1, 1), range);
    now_ms_ += kLastUsedGrainMs - 1;
    RequestId last = Id(1, 2);
    last.issued_at_ms += kClockAheadMaxMs;
    ASSERT_EQ(Execute(last, range), LookupResult::kNew);
    now_ms_ += idle_ms;
    Execute(Id(2, 1), range);  // This drops client 1 if it has been idle for long enough.
    const LookupResult lookup = Execute(last, range);
    ASSERT_NE(lookup, LookupResult::kNew) << "idle for " << idle_ms << " ms";
    if (idle_ms <= 10 * kMinuteMs) {
      ASSERT_EQ(lookup, LookupResult::kRepeat);
    } else if (idle_ms >= 12 * kMinuteMs) {
      ASSERT_EQ(lookup, LookupResult::kForgotten);
    }
  }
}

TEST_F(Sessions, AClientThatComesBackDoesNotReviveItsOldRequests) {
  const RequestId old = Id(1, 1);
  Execute(old);
  now_ms_ += 30 * kMinuteMs;
  Execute(Id(2, 1));
  EXPECT_EQ(Execute(Id(1, 2)), LookupResult::kNew);
  EXPECT_EQ(Execute(old), LookupResult::kForgotten);
}

TEST_F(Sessions, IdleClientsLeaveNoRowsBehind) {
  for (uint64_t client = 1; client <= 100; ++client) {
    for (uint64_t sequence = 1; sequence <= 3; ++sequence) Execute(Id(client, sequence));
  }
  EXPECT_EQ(CountRows(), 1 + 100 * (2 + 3));
  now_ms_ += 13 * kMinuteMs;
  for (uint64_t client = 1001; client <= 1050; ++client) Execute(Id(client, 1));
  EXPECT_EQ(CountRows(), 1 + 50 * (2 + 1));
  ASSERT_TRUE(batch_.Commit().ok());
  EXPECT_EQ(CountRows(), 1 + 50 * (2 + 1));
}

TEST_F(Sessions, ACommandDropsAtMostTwoClients) {
  for (uint64_t client = 1; client <= 10; ++client) Execute(Id(client, 1));
  const int before = CountRows();
  now_ms_ += 13 * kMinuteMs;
  Execute(Id(1000, 1));
  EXPECT_EQ(CountRows(), before - 2 * 3 + 3);
}

TEST_F(Sessions, AClientThatStaysDropsTheOthersInTime) {
  for (uint64_t client = 1; client <= 10; ++client) Execute(Id(client, 1));
  for (int minute = 0; minute < 20; ++minute) {
    now_ms_ += kMinuteMs;
    Execute(Id(1000, 1));
  }
  EXPECT_EQ(CountRows(), 1 + 2 + 1);
}

TEST_F(Sessions, ACommandOfAKnownClientWritesOneRow) {
  Execute(Id(1, 1));
  ASSERT_TRUE(batch_.Commit().ok());
  Execute(Id(1, 2));
  const uint64_t key_bytes = 1 + 8 + 1 + 8 + 2;
  EXPECT_EQ(batch_.SizeBytes(), key_bytes + 2 + 8 + std::string("outcome 2").size());
}

TEST_F(Sessions, RangesRememberApart) {
  Execute(Id(1, 1));
  EXPECT_EQ(Execute(Id(1, 1), kRange + 1), LookupResult::kNew);
}

TEST_F(Sessions, ACopyForASplitChildAnswersWhatTheParentAnswered) {
  Execute(Id(1, 1));
  ASSERT_TRUE(batch_.Commit().ok());
  Execute(Id(1, 2));  // This is not committed, so the copy must include pending edits.
  Execute(Id(2, 5));
  const uint64_t child = 77;
  ASSERT_TRUE(RunAtOnce(CopySessions(kRange, child), &batch_).ok());
  for (bool committed : {false, true}) {
    EXPECT_EQ(Execute(Id(1, 1), child), LookupResult::kRepeat) << committed;
    EXPECT_EQ(Execute(Id(1, 2), child), LookupResult::kRepeat) << committed;
    EXPECT_EQ(Execute(Id(2, 5), child), LookupResult::kRepeat) << committed;
    ASSERT_TRUE(batch_.Commit().ok());
  }
  EXPECT_EQ(Execute(Id(2, 6), child), LookupResult::kNew);
  EXPECT_EQ(Execute(Id(2, 6)), LookupResult::kNew);
}

TEST_F(Sessions, ACopyDoesNotDependOnWhenTheBatchWasCommitted) {
  uint64_t hashes[2];
  for (int commit_between : {0, 1}) {
    MemoryEngine engine;
    IndexedBatch batch(&engine);
    for (uint64_t n = 1; n <= 40; ++n) {
      SessionTable table(RangeScope{kRange}, (now_ms_ << 16) + n, &batch);
      ASSERT_EQ(table.Admit(Id(n % 4 + 1, n)).value(), Admission::kAdmitted);
      table.Remember(n, Operation::kSet, "x");
      if (commit_between == 1 && n % 7 == 0) {
        ASSERT_TRUE(batch.Commit().ok());
      }
    }
    ASSERT_TRUE(RunAtOnce(CopySessions(kRange, 6), &batch).ok());
    ASSERT_TRUE(batch.Commit().ok());
    hashes[commit_between] = StateHash(engine, "", "").value();
  }
  EXPECT_EQ(hashes[0], hashes[1]);
}

TEST_F(Sessions, ADamagedRowIsDataLoss) {
  Execute(Id(1, 1));
  std::string key = RangeRowKey(kRange, kSessionClientRow);
  AppendFixed64(1, &key);
  batch_.Put(key, "?");
  SessionTable table(RangeScope{kRange}, now_ms_ << 16, &batch_);
  EXPECT_EQ(table.Admit(Id(1, 2)).status().code(), absl::StatusCode::kDataLoss);
}

// An inconsistent queue must give an error instead of failing a CHECK.
TEST_F(Sessions, AQueueThatDoesNotFitItsClientsIsDataLoss) {
  Execute(Id(1, 1));
  std::string client = RangeRowKey(kRange, kSessionClientRow);
  AppendFixed64(1, &client);
  batch_.Delete(client);
  now_ms_ += kIdleDropMs;
  SessionTable table(RangeScope{kRange}, now_ms_ << 16, &batch_);
  EXPECT_EQ(table.Admit(Id(2, 1)).status().code(), absl::StatusCode::kDataLoss);

  std::string queue(1, 1);
  // The front of this queue lies after its back.
  for (const uint64_t number : {9, 8, 0}) AppendFixed64(number, &queue);
  batch_.Put(RangeRowKey(kRange, kSessionQueueRow), queue);
  EXPECT_EQ(table.Admit(Id(3, 1)).status().code(), absl::StatusCode::kDataLoss);
}

// Tests that a request runs at most once when ranges merge.
class MergedSessions : public Sessions {
 protected:
  static constexpr uint64_t kLeft = 5;
  static constexpr uint64_t kRight = 6;

  void MergeRight() {
    const uint64_t version = ++version_ + (now_ms_ << 16);
    ASSERT_TRUE(RunAtOnce(MergeSessions(kRight, kLeft, version), &batch_).ok());
    DeleteRangeRows(kRight, &batch_);
  }
};

TEST_F(MergedSessions, OutcomesOfBothRangesAreRemembered) {
  const RequestId left = Id(1, 7);
  const RequestId right = Id(1, 8);
  const RequestId other = Id(2, 7);
  EXPECT_EQ(Execute(left, kLeft), LookupResult::kNew);
  EXPECT_EQ(Execute(right, kRight), LookupResult::kNew);
  EXPECT_EQ(Execute(other, kRight), LookupResult::kNew);
  MergeRight();
  for (const RequestId& id : {left, right, other})
    EXPECT_EQ(Execute(id, kLeft), LookupResult::kRepeat);
  EXPECT_EQ(Execute(Id(2, 9), kLeft), LookupResult::kNew);
}

TEST_F(MergedSessions, TheHigherSequenceTakesTheSlotAndTheOtherIsForgotten) {
  const RequestId low = Id(1, 7);
  const RequestId high = Id(1, 7 + kSessionSlots);
  EXPECT_EQ(Execute(low, kLeft), LookupResult::kNew);
  EXPECT_EQ(Execute(high, kRight), LookupResult::kNew);
  MergeRight();
  EXPECT_EQ(Execute(high, kLeft), LookupResult::kRepeat);
  EXPECT_EQ(Execute(low, kLeft), LookupResult::kForgotten);
}

// Each get may cost a read of the disk, for which the event loop waits.
TEST_F(MergedSessions, AMergeDoesNotGetEachOutcome) {
  // A slot is used on the left, on the right, or on both sides with either sequence the higher.
  for (uint64_t slot = 1; slot <= 400; ++slot) {
    if (slot % 4 != 0) Execute(Id(1, slot % 4 == 2 ? slot + kSessionSlots : slot), kLeft);
    if (slot % 4 != 1) Execute(Id(1, slot % 4 == 3 ? slot + kSessionSlots : slot), kRight);
  }
  ASSERT_TRUE(batch_.Commit().ok());
  const int gets_before = engine_.gets();
  MergeRight();
  EXPECT_LT(engine_.gets() - gets_before, 10);
  for (uint64_t slot = 1; slot <= 400; ++slot) {
    const uint64_t highest = slot % 4 >= 2 ? slot + kSessionSlots : slot;
    EXPECT_EQ(Execute(Id(1, highest), kLeft), LookupResult::kRepeat) << slot;
  }
}

// This is the last case of the proof in session_transfer.cc.
TEST_F(MergedSessions, WhatTheOtherRangeHasForgottenIsNotExecutedAgain) {
  for (const bool in_right : {true, false}) {
    const uint64_t idle = in_right ? kRight : kLeft;
    const uint64_t busy = in_right ? kLeft : kRight;
    Execute(Id(1, 1), busy);
    now_ms_ += kMinuteMs;
    const RequestId once = Id(1, 2);
    ASSERT_EQ(Execute(once, idle), LookupResult::kNew);
    for (uint64_t minute = 0; minute < 60; ++minute) {
      now_ms_ += kMinuteMs;
      ASSERT_EQ(Execute(Id(1, 3 + minute), busy), LookupResult::kNew);
      Execute(Id(2, 1 + minute), idle);  // Drops client 1 there once it is idle for long enough.
    }
    MergeRight();
    EXPECT_EQ(Execute(once, kLeft), LookupResult::kForgotten) << in_right;
    now_ms_ += 20 * kMinuteMs;
  }
}

TEST_F(MergedSessions, ClientsOfTheRightRangeAreDroppedWhenTheyAreIdle) {
  for (uint64_t client = 10; client < 30; ++client) Execute(Id(client, 1), kRight);
  MergeRight();
  EXPECT_GT(CountRows(), 40);
  for (int minute = 0; minute < 40; ++minute) {
    now_ms_ += kMinuteMs;
    Execute(Id(100 + static_cast<uint64_t>(minute), 1), kLeft);
  }
  // Only clients of about the last 12 minutes remain, each with three rows.
  EXPECT_LE(CountRows(), 3 * 14 + 1);
}

// Sends random requests to ranges that split and merge. Each must be executed at most once.
TEST_F(MergedSessions, NoRequestIsExecutedTwiceThroughSplitsAndMerges) {
  std::mt19937_64 random(20);
  struct Sent {
    RequestId id;
    bool right;  // The request's key belongs to the right range.
  };
  std::vector<Sent> sent;
  std::map<std::pair<uint64_t, uint64_t>, int> executions;
  std::map<uint64_t, uint64_t> sequences;
  bool divided = false;
  int repeats = 0;
  const auto execute = [&](const Sent& request) {
    const LookupResult lookup = Execute(request.id, divided && request.right ? kRight : kLeft);
    if (lookup == LookupResult::kRepeat) ++repeats;
    if (lookup == LookupResult::kNew) {
      ++executions[std::make_pair(request.id.client_id, request.id.sequence)];
    }
    return lookup;
  };
  for (int step = 0; step < 30000; ++step) {
    now_ms_ += random() % (random() % 50 == 0 ? 3 * kMinuteMs : 2000);
    if (random() % 100 == 0) {
      if (divided) {
        MergeRight();
      } else {
        ASSERT_TRUE(RunAtOnce(CopySessions(kLeft, kRight), &batch_).ok());
      }
      divided = !divided;
      ASSERT_TRUE(batch_.Commit().ok());
    }
    if (sent.empty() || random() % 2 == 0) {
      const uint64_t client = random() % 6;
      sequences[client] += random() % 100 == 0 ? 1000 : 1;
      sent.push_back({Id(client, sequences[client]), random() % 2 == 0});
      execute(sent.back());
      ASSERT_NE(execute(sent.back()), LookupResult::kNew);
    } else {
      execute(sent[sent.size() - 1 - random() % std::min<size_t>(sent.size(), 600)]);
    }
  }
  for (const auto& [request, count] : executions) ASSERT_LE(count, 1);
  EXPECT_GT(repeats, 10000);
}

}  // namespace
}  // namespace rasputin::kv
