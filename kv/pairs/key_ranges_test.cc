// Tests counts [T-126], the steps of a deletion [T-127], and a batch's `at` and `keep_expiry`.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "kv/engine/testing/memory_engine.h"
#include "kv/format/key.h"
#include "kv/format/waiter_key.h"
#include "kv/history/close.h"
#include "kv/history/row_writer.h"
#include "kv/history/window.h"
#include "kv/locks/lock_table.h"
#include "kv/pairs/batch_division.h"
#include "kv/pairs/fields.h"
#include "kv/pairs/interval_step.h"
#include "kv/pairs/pairs_type.h"
#include "kv/pairs/scan_page.h"
#include "kv/pairs/state_machine.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/storage/v1/history.pb.h"
#include "rasputin/storage/v1/interval.pb.h"

namespace rasputin::kv {
namespace {

using storage::v1::IntervalStepResult;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

class KeyRanges : public ::testing::Test {
 protected:
  static constexpr uint64_t kBeganMs = 1'700'000'000'000;
  static constexpr RequestId kId{5, 1, 0, kBeganMs};

  KeyRanges() {
    scope_.floor = kBeganMs << 16;
    scope_.window = &window_;
    scope_.locks = &locks_;
    scope_.scan_passes_max = kPagePassesMax;
  }

  template <typename Response>
  static Response Decoded(const absl::StatusOr<Outcome>& outcome) {
    EXPECT_EQ(outcome.value().code, OutcomeCode::kOk) << outcome->message;
    Response response;
    EXPECT_TRUE(response.ParseFromString(std::string(outcome->response)));
    return response;
  }
  static absl::Cord Encoded(const google::protobuf::MessageLite& message) {
    return absl::Cord(message.SerializeAsString());
  }

  Outcome Run(Operation operation, const google::protobuf::MessageLite& body,
              std::optional<RequestId> id = std::nullopt) {
    const Command command{1, scope_.floor + 1, 1, 1, id, operation, Encoded(body)};
    Outcome outcome =
        (operation == Operation::kClose ? ApplyClose : Apply)(scope_, command, &edits_).value();
    ++scope_.floor;
    EXPECT_TRUE(edits_.Commit().ok());
    return outcome;
  }
  void Put(const std::string& key, const std::string& value = "v", uint64_t expires = 0,
           uint64_t lease_id = 0) {
    const uint64_t version = scope_.floor + 1;
    ASSERT_TRUE(
        RowWriter(scope_, version, &edits_).Put(key, {version, expires, lease_id}, value).ok());
    scope_.floor = version;
    ASSERT_TRUE(edits_.Commit().ok());
  }
  void PutMany(uint64_t keys, const std::string& value = "v") {
    for (uint64_t i = 0; i < keys; ++i)
      Put(absl::StrCat("k", absl::Dec(i, absl::kZeroPad5)), value);
  }
  void KeepHistory() {
    storage::v1::CloseCommand close;
    close.mutable_retention()->set_duration_ms(3'600'000);
    ASSERT_EQ(Run(Operation::kClose, close).code, OutcomeCode::kOk);
  }
  void AddLock(LockKind kind, const std::string& key, uint64_t version) {
    Lock lock;
    lock.kind = kind;
    lock.attempt = {1, 1};
    lock.version = version;
    lock.key = lock.row_key = key;
    locks_.Add(std::move(lock));
  }

  Outcome Step(const std::string& start, const std::string& end, uint64_t version,
               std::optional<RequestId> id = std::nullopt) {
    storage::v1::IntervalStep step;
    step.set_start(start);
    step.set_end(end);
    step.set_version(version);
    return Run(Operation::kIntervalStep, step, id);
  }
  v1::ScanResponse Page(const v1::ScanRequest& scan, uint32_t node_field = 0) {
    std::string body = scan.SerializeAsString();
    if (node_field != 0) AppendNumberField(node_field, 1, &body);
    return Decoded<v1::ScanResponse>(
        PairsType().Read(scope_, Operation::kScan, absl::Cord(body), engine_));
  }
  v1::ScanResponse Count(uint32_t node_field = 0, uint64_t at = 0) {
    v1::ScanRequest scan;
    scan.set_count_only(true);
    scan.set_at(at);
    return Page(scan, node_field);
  }
  std::vector<std::string> Keys() {
    std::vector<std::string> keys;
    const v1::ScanResponse page = Page({});
    for (const v1::KeyValue& row : page.rows()) keys.push_back(row.key());
    return keys;
  }

  MemoryEngine engine_;
  IndexedBatch edits_{&engine_};
  Window window_;
  LockTable locks_;
  RangeScope scope_{7, 42};
};

TEST_F(KeyRanges, ACountHasNoRowsAndLeavesOutExpiredKeysAndWaiters) {
  Put("a");
  Put("b", "v", /*expires=*/scope_.floor + 2);
  Put(absl::StrCat("c", kTicketBegin, 9), "", 0, /*lease_id=*/9);
  Put("d");
  const v1::ScanResponse page = Count(kWithoutWaitersField);
  EXPECT_EQ(page.count(), 2u);
  EXPECT_TRUE(page.rows().empty());
  EXPECT_FALSE(page.more());
  EXPECT_EQ(page.read_version(), scope_.floor);
}

TEST_F(KeyRanges, OnlyALargeSliceCountsBeyondTheBudgetOfATurn) {
  scope_.scan_passes_max = 5;
  PutMany(100);
  EXPECT_EQ(Count().count(), 5 * kCountedRowsPerPass);
  EXPECT_EQ(Count().resume_key(), "k00010");
  EXPECT_EQ(Count(kLargeSliceField).count(), 100u);
  std::string large;
  AppendNumberField(kLargeSliceField, 1, &large);
  EXPECT_TRUE(PairsType().PlanRead(Operation::kScan, absl::Cord(large)).is_long);
  EXPECT_THAT(std::string(ReadFields(Operation::kScan, absl::Cord(large)).status().message()),
              HasSubstr("only for nodes"));
}

TEST_F(KeyRanges, ACountAtAVersionHasTheKeysOfThen) {
  KeepHistory();
  PutMany(3);
  const uint64_t then = scope_.floor;
  Step("k", "l", then);
  Put("later");
  EXPECT_EQ(Count(0, then).count(), 3u);
  EXPECT_EQ(Count().count(), 1u);
}

TEST_F(KeyRanges, AListedPageTurnsIntoTheSameCount) {
  PutMany(3);
  scope_.end = "x";
  absl::Cord page = Encoded(Page({}));
  ReplaceRowsByCount(&page);
  EXPECT_EQ(Decoded<v1::ScanResponse>(Outcome{OutcomeCode::kOk, page, ""}).SerializeAsString(),
            Count().SerializeAsString());
}

TEST_F(KeyRanges, AStepTakesOnlyLivingRowsUpToItsVersionAndWithinItsBounds) {
  const std::string waiter = absl::StrCat("e", kTicketBegin, 9);
  for (const char* key : {"a", "b", "c", "f"}) Put(key);
  Put("d", "v", /*expires=*/scope_.floor + 2);
  Put(waiter, "", 0, /*lease_id=*/9);
  const uint64_t version = scope_.floor;
  Put("c");
  const auto result = Decoded<IntervalStepResult>(Step("b", "f", version));
  EXPECT_EQ(result.deleted(), 1u);
  EXPECT_EQ(result.resume_key(), "f");
  EXPECT_THAT(Keys(), ElementsAre("a", "c", waiter, "f"));
  EXPECT_TRUE(Decoded<IntervalStepResult>(Step("f", "", version)).ends_collection());
}

TEST_F(KeyRanges, AStepStaysWithinItsRange) {
  for (const char* key : {"a", "m", "x"}) Put(key);
  scope_.end = "m";
  EXPECT_EQ(Decoded<IntervalStepResult>(Step("a", "", scope_.floor)).resume_key(), "m");
  EXPECT_EQ(Decoded<IntervalStepResult>(Step("x", "", scope_.floor)).resume_key(), "x");
  scope_.end = "";
  EXPECT_THAT(Keys(), ElementsAre("m", "x"));
  scope_.start = "n";
  EXPECT_EQ(Step("m", "", scope_.floor).code, OutcomeCode::kInvalidArgument);
}

TEST_F(KeyRanges, AStepWithEqualBoundsDeletesNothing) {
  Put("a");
  EXPECT_TRUE(Decoded<IntervalStepResult>(Step("", "", scope_.floor)).ends_collection());
  EXPECT_EQ(Decoded<IntervalStepResult>(Step("a", "a", scope_.floor)).resume_key(), "a");
  EXPECT_THAT(Keys(), ElementsAre("a"));
}

TEST_F(KeyRanges, AStepStopsAtItsLimitOfRows) {
  PutMany(kStepRowsMax + 1);
  const auto result = Decoded<IntervalStepResult>(Step("k", "", scope_.floor));
  EXPECT_EQ(result.deleted(), kStepRowsMax);
  scope_.scan_passes_max = 2 * kStepRowsMax;
  EXPECT_THAT(Keys(), ElementsAre(result.resume_key()));
}

TEST_F(KeyRanges, AStepMovesOnlySoMuchToTheHistory) {
  PutMany(3, std::string(kStepKeptBytesMax / 2, 'v'));
  KeepHistory();
  const auto result = Decoded<IntervalStepResult>(Step("k", "", scope_.floor));
  EXPECT_EQ(result.deleted(), 2u);
  EXPECT_EQ(result.resume_key(), "k00002");
}

TEST_F(KeyRanges, AStepStopsBeforeALockedRowAndThenWaitsForIt) {
  for (const char* key : {"a", "b", "c"}) Put(key);
  const uint64_t version = scope_.floor;
  AddLock(LockKind::kRead, "b", version + 1);
  EXPECT_EQ(Decoded<IntervalStepResult>(Step("a", "", version)).resume_key(), "b");
  EXPECT_EQ(Step("b", "", version, kId).code, OutcomeCode::kLocked);
  locks_.Take({1, 1});
  EXPECT_EQ(Decoded<IntervalStepResult>(Step("b", "", version, kId)).deleted(), 2u);
}

TEST_F(KeyRanges, ALockWithoutARowStopsAStepOnlyIfItMayWriteUpToItsVersion) {
  Put("a");
  const uint64_t version = scope_.floor;
  AddLock(LockKind::kWrite, "b", version + 1);
  AddLock(LockKind::kWrite, "c", version);
  EXPECT_EQ(Decoded<IntervalStepResult>(Step("a", "", version)).resume_key(), "c");
}

TEST_F(KeyRanges, ARepeatGetsTheFirstResultWhateverStepItHasPlanned) {
  for (const char* key : {"a", "b", "c"}) Put(key);
  const uint64_t version = scope_.floor;
  const Outcome first = Step("a", "c", version, kId);
  EXPECT_EQ(Step("c", "", version, kId).response, first.response);
  EXPECT_THAT(Keys(), ElementsAre("c"));
}

TEST_F(KeyRanges, AStepRefusesAVersionOfAnotherHistory) {
  Put("a");
  const uint64_t version = scope_.floor;
  EXPECT_EQ(Step("a", "", version + 100).code, OutcomeCode::kHistoryGone);
  window_.SetStart(scope_.range_id, {HistoryStart::Cause::kRecovered, version + 1}, &edits_);
  EXPECT_EQ(Step("a", "", version).reason, api::Reason::kOtherHistory);
  EXPECT_THAT(Keys(), ElementsAre("a"));
}

TEST_F(KeyRanges, ABatchReadsThePastAndKeepsToItsShare) {
  KeepHistory();
  Put("a", std::string(200, 'a'));
  Put("b", std::string(900, 'b'));
  Put("c", std::string(100, 'c'));
  v1::BatchRequest batch;
  batch.set_at(scope_.floor);
  for (const char* key : {"a", "b", "c", "d"}) {
    batch.add_operations()->mutable_get()->set_key(key);
    Put(key, "new");
  }
  absl::Cord body = Encoded(batch);
  SetShare(400, &body);
  const absl::StatusOr<Outcome> outcome = ReadBatch(scope_, body, engine_);
  const auto response = Decoded<v1::BatchResponse>(outcome);
  EXPECT_EQ(response.results(0).get().value(), std::string(200, 'a'));
  EXPECT_EQ(SizeBeyondShare(BatchResults(outcome->response, 4).value()[1]), 900u);
  EXPECT_EQ(response.results(2).get().value(), std::string(100, 'c'));
  EXPECT_FALSE(response.results(3).get().found());
  EXPECT_EQ(Run(Operation::kBatch, batch).code, OutcomeCode::kInvalidArgument);
  batch.add_operations()->mutable_set()->set_key("e");
  EXPECT_THAT(ReadBatch(scope_, Encoded(batch), engine_)->message, HasSubstr("may only get"));
}

TEST_F(KeyRanges, WritesOfABatchKeepExpiryAndLeaseOrFailAloneAndForGood) {
  const uint64_t expires = VersionAfter(scope_.floor, 5000);
  Put("a", "old", expires, /*lease_id=*/9);
  Put("b", "old", expires);
  v1::BatchRequest batch;
  for (const char* key : {"a", "absent", "created"}) {
    v1::SetOperation& set = *batch.add_operations()->mutable_set();
    set.set_key(key);
    set.set_keep_expiry(true);
  }
  batch.mutable_operations(2)->mutable_set()->set_expires_after_ms(10);
  for (const char* key : {"b", "missing"}) {
    v1::CasOperation& cas = *batch.add_operations()->mutable_cas();
    cas.set_key(key);
    cas.set_keep_expiry(true);
    cas.set_expected_absent(true);
  }
  batch.mutable_operations(3)->mutable_cas()->set_expected_value("old");
  EXPECT_FALSE(ReadFields(Operation::kBatch, Encoded(batch))->may_be_early);

  const Outcome first = Run(Operation::kBatch, batch, kId);
  const auto response = Decoded<v1::BatchResponse>(first);
  for (const int refused : {1, 4}) {
    EXPECT_EQ(response.results(refused).error().code(),
              static_cast<int>(absl::StatusCode::kFailedPrecondition));
  }
  const v1::ScanResponse page = Page({});
  ASSERT_THAT(Keys(), ElementsAre("a", "b", "created"));
  EXPECT_EQ(page.rows(0).expires(), expires);
  EXPECT_EQ(page.rows(0).lease_id(), 9u);
  EXPECT_EQ(page.rows(1).expires(), expires);
  EXPECT_EQ(page.rows(1).value(), "");
  EXPECT_EQ(page.rows(2).expires(), VersionAfter(page.rows(2).version(), 10));

  Put("absent");
  EXPECT_EQ(Run(Operation::kBatch, batch, kId).response, first.response);
}

// An older replica refuses the field whatever its value, so the node must wait for the version.
TEST_F(KeyRanges, ANewerFieldOfABatchIsNoticedEvenWithItsDefaultValue) {
  const std::string set("\x22\x05\x12\x03\x12\x01k");
  const std::string keeps_nothing("\x22\x07\x12\x05\x12\x01k\x38\x00", 9);
  EXPECT_FALSE(ReadFields(Operation::kBatch, absl::Cord(set)).value().has_newer_fields);
  for (const std::string& batch : {set + std::string("\x30\x00", 2), keeps_nothing})
    EXPECT_TRUE(ReadFields(Operation::kBatch, absl::Cord(batch)).value().has_newer_fields);
}

}  // namespace
}  // namespace rasputin::kv
