// See interval_step.h.

#include "kv/pairs/interval_step.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "api/text/reason.h"
#include "kv/format/key.h"
#include "kv/format/waiter_key.h"
#include "kv/history/row_reader.h"
#include "kv/history/row_writer.h"
#include "kv/history/window.h"
#include "kv/locks/lock_table.h"
#include "kv/range_state/apply_once.h"
#include "rasputin/storage/v1/interval.pb.h"

namespace rasputin::kv {
namespace {

// The rows that a step is to delete, in the order of their keys.
struct DoomedRows {
  std::vector<std::string> keys;
  std::string end;  // No other such row lies before this key. Empty means the collection's end.
};

// Returns the lower of two ends, of which an empty one is the end of the collection.
absl::string_view NearerEnd(absl::string_view one, absl::string_view other) {
  return one.empty() || other.empty() ? std::max(one, other) : std::min(one, other);
}

bool IsWellFormed(const storage::v1::IntervalStep& step, const RangeScope& scope) {
  if (step.start() == step.end()) return true;
  return !step.start().empty() && step.start() >= scope.start &&
         (step.end().empty() || step.start() < step.end());
}

absl::StatusOr<DoomedRows> FindDoomedRows(const RangeScope& scope, uint64_t command_version,
                                          const storage::v1::IntervalStep& step,
                                          const IndexedBatch& rows) {
  DoomedRows doomed{{}, std::string(NearerEnd(step.end(), scope.end))};
  // The resolve of such a lock may yet write a row at or below the step's version.
  if (const Lock* lock = scope.locks == nullptr ? nullptr
                                                : scope.locks->FirstWriteLock(
                                                      step.start(), doomed.end, step.version())) {
    doomed.end = lock->key;
  }
  uint64_t seen = 0;
  uint64_t key_bytes = 0;
  const std::string end = doomed.end;
  const absl::Status walked = ForEachRowHead(
      scope, step.start(), end, rows, [&](absl::string_view key, const RowView& row) {
        const bool stays = row.version > step.version() || row.ExpiredAt(command_version) ||
                           IsWaiterRow(key, row.lease_id);
        if (seen == kStepRowsMax || key_bytes >= kStepKeyBytesMax ||
            (!stays && scope.locks != nullptr && scope.locks->BlocksWrite(key) != nullptr)) {
          doomed.end = std::string(key);
          return false;
        }
        ++seen;
        key_bytes += key.size();
        if (!stays) doomed.keys.emplace_back(key);
        return true;
      });
  if (!walked.ok()) return walked;
  return doomed;
}

// Every range of the interval was closed at the version. One below it has been taken back.
std::optional<Outcome> RefuseVersionOfStep(const RangeScope& scope, uint64_t version) {
  if (version <= scope.floor && !StartOf(scope).Disowns(version)) return std::nullopt;
  return Outcome{OutcomeCode::kHistoryGone,
                 {},
                 absl::StrCat("the deletion began at version ", version, ", which",
                              api::PhraseOf(api::Reason::kOtherHistory),
                              "the range has since been recovered, rewound or swapped; look at "
                              "what the interval holds, and begin the deletion anew"),
                 "",
                 std::max(HorizonOf(scope), StartOf(scope).version),
                 api::Reason::kOtherHistory};
}

absl::StatusOr<Outcome> TakeIntervalStep(const RangeScope& scope, uint64_t command_version,
                                         const storage::v1::IntervalStep& step,
                                         IndexedBatch* edits) {
  if (std::optional<Outcome> refusal = RefuseVersionOfStep(scope, step.version()))
    return *std::move(refusal);
  absl::StatusOr<DoomedRows> doomed = DoomedRows{{}, step.start()};
  if (step.start() != step.end() && (scope.end.empty() || step.start() < scope.end)) {
    doomed = FindDoomedRows(scope, command_version, step, *edits);
    if (!doomed.ok()) return doomed.status();
    if (doomed->end == step.start()) return RefuseLocked();
  }
  storage::v1::IntervalStepResult result;
  RowWriter writer(scope, command_version, edits);
  for (const std::string& key : doomed->keys) {
    if (writer.kept_bytes() >= kStepKeptBytesMax) {
      doomed->end = key;
      break;
    }
    if (absl::Status status = writer.Remove(key, command_version); !status.ok()) return status;
    result.set_deleted(result.deleted() + 1);
  }
  result.set_ends_collection(doomed->end.empty());
  result.set_resume_key(std::move(doomed->end));
  return Outcome{OutcomeCode::kOk, absl::Cord(result.SerializeAsString()), ""};
}

}  // namespace

absl::StatusOr<Outcome> ApplyIntervalStep(const RangeScope& scope, const Command& command,
                                          IndexedBatch* edits) {
  storage::v1::IntervalStep step;
  if (!step.ParseFromString(std::string(command.body)) || !IsWellFormed(step, scope)) {
    return Outcome{OutcomeCode::kInvalidArgument,
                   {},
                   "the step of a deletion is malformed, or begins before its range"};
  }
  return ApplyOnce(
      scope, command, edits, [&] { return TakeIntervalStep(scope, command.version, step, edits); },
      step.fingerprint());
}

std::optional<std::string> FirstKeyOfStep(const absl::Cord& body) {
  storage::v1::IntervalStep step;
  if (!step.ParseFromString(std::string(body)) || step.start() == step.end()) return std::nullopt;
  return step.start();
}

}  // namespace rasputin::kv
