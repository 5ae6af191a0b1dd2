// See future_versions.h.

#include "range/replica/future_versions.h"

#include <chrono>

#include "kv/locks/lock_rows.h"
#include "kv/locks/lock_table.h"
#include "range/replica/refusals.h"
#include "range/types/merge.h"
#include "rasputin/storage/v1/history.pb.h"
#include "rasputin/storage/v1/txn.pb.h"

namespace rasputin::range {
namespace {

Response RefuseForAMoment() {
  Response response = Refuse(Outcome::kClocksDiffer,
                             "the range deals with versions from the future; not executed, try "
                             "again in a moment");
  response.retry_after = std::chrono::milliseconds(20);
  return response;
}

bool HasLocksToResolve(const kv::RangeScope& scope, const absl::Cord& body) {
  storage::v1::TxnResolve resolve;
  return scope.locks != nullptr && resolve.ParseFromString(std::string(body)) &&
         scope.locks->attempts().count(kv::IdOf(resolve.attempt())) != 0;
}

}  // namespace

absl::Cord RewindBody() {
  storage::v1::CloseCommand close;
  close.set_rewind(true);
  return absl::Cord(close.SerializeAsString());
}

bool IsRewind(kv::Operation operation, const absl::Cord& body) {
  if (operation != kv::Operation::kClose) return false;
  static const auto* const kBody = new absl::Cord(RewindBody());
  return body == *kBody;
}

bool MayRewind(const RangeDescriptor& descriptor, const kv::RangeScope& scope) {
  return scope.locks == nullptr && !descriptor.has_merge() && !IsFrozen(descriptor);
}

std::optional<Response> MindFuture(const VersionClock& clock, const LeaderVersions& leader,
                                   const RangeDescriptor& descriptor, const kv::RangeScope& scope,
                                   kv::Command* command) {
  // A high version behind the rewind would take the range to the future again, and expire its rows.
  if (leader.rewinds) return RefuseForAMoment();
  if (!clock.IsInFuture(command->version)) {
    if (!IsRewind(command->operation, command->body)) return std::nullopt;
    return Refuse(Outcome::kFailedPrecondition, "the range is not in the future");
  }
  if (IsRewind(command->operation, command->body)) {
    if (!MayRewind(descriptor, scope)) return RefuseForAMoment();
    command->version = clock.Now();
  } else if (command->operation == kv::Operation::kMergeBegin ||
             command->operation == kv::Operation::kFreeze) {
    return Refuse(Outcome::kFailedPrecondition,
                  "the versions of the range lie in the future, where a merge would take its "
                  "neighbour too: `rasputin doctor` says what to do");
  } else if (command->operation == kv::Operation::kResolve && !clock.IsInFuture(leader.highest)) {
    if (!leader.settled) return RefuseForAMoment();
    if (!HasLocksToResolve(scope, command->body)) command->version = clock.Next(leader.highest);
  }
  return std::nullopt;
}

std::string ClockAdvice(const VersionClock& clock, uint64_t highest_version) {
  if (clock.UnconfirmedJumpUs() != 0) {
    return "; the node's clock has jumped, and it keeps its former time until that is confirmed: "
           "`rasputin doctor` says what to do";
  }
  if (!clock.IsInFuture(highest_version)) return "";
  return "; the versions of the range lie in the future: `rasputin doctor` says what to do";
}

}  // namespace rasputin::range
