// See replica.h: the steps of merges (README.md "Merge"), proposed and applied, and ranges that
// serve nothing.

#include <glog/logging.h>

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "kv/history/row_reader.h"
#include "kv/range_state/range_rows.h"
#include "kv/range_state/session_transfer.h"
#include "range/async/early_ledger.h"
#include "range/replica/future_versions.h"
#include "range/replica/integrity_book.h"
#include "range/replica/refusals.h"
#include "range/replica/replica.h"
#include "range/types/descriptor.h"
#include "range/types/merge.h"
#include "rasputin/storage/v1/storage.pb.h"

namespace rasputin::range {
namespace {

using consensus::Instant;
using kv::Operation;
using storage::v1::MergeRanges;

// A merge takes a few round trips.
constexpr consensus::Duration kFrozenRetryAfter = std::chrono::milliseconds(10);

template <typename Body>
Body ParseMergeBody(const absl::Cord& encoded) {
  Body body;
  CHECK(body.ParseFromString(std::string(encoded))) << "was parsed before";
  return body;
}

}  // namespace

std::optional<Response> Replica::RefuseClosed(const Request& request) const {
  const Operation operation = request.operation;
  if (IsFrozen(descriptor_) && operation != Operation::kThaw && operation != Operation::kFreeze) {
    Response response = NotLeader();
    response.message =
        absl::StrCat("the range is being merged into range ",
                     descriptor_.frozen_by().left_range_id(), ": retry in a moment; not executed");
    response.retry_after = kFrozenRetryAfter;
    return response;
  }
  // Keys of a dropped collection lie in a range of another one once that has absorbed them: a node
  // that still knows the collection by its name must not write there.
  const bool other_collection =
      !absl::StartsWith(request.first_key, CollectionPrefix(descriptor_.collection_id()));
  // Checks, resolves and ends pass, because only the log can tell them that no lock is left.
  const bool needs_rows =
      kv::IsOfClients(operation) || kv::HasTrait(operation, kv::Trait::kNeedsRows);
  if (needs_rows && (descriptor_.dropped() || other_collection) &&
      !IsRewind(operation, request.body)) {
    // A replica that lags may only have missed the split or the claim that created the collection.
    if ((other_collection || descriptor_.vacant()) &&
        !group_->core().MayServeRead(context_->ports->clock->Now())) {
      return NotLeader();
    }
    return Refuse(Outcome::kNotFound, descriptor_.replaced() && !other_collection
                                          ? kReplacedText
                                          : "the collection was dropped");
  }
  return std::nullopt;
}

absl::Status Replica::CheckMergeStep(const ClockReading& now, const Request& request) {
  const absl::StatusOr<RangeDescriptor> after = AfterStep(request.operation, request.body);
  if (!after.ok()) return after.status();
  if (request.operation == Operation::kMergeBegin) {
    // After a split at the former bound, an old route shows an absorbed range as the neighbour.
    const uint64_t right = after->merge().right_range_id();
    const auto record = context_->ports->engine->Get(kv::AbsorbedKey(right));
    if (!record.ok()) return record.status();
    if (record->has_value()) {
      return absl::FailedPreconditionError(
          absl::StrCat("range ", right, " was absorbed already: look at the ranges again"));
    }
    // A store that skipped the merge by a snapshot may have a leftover in place of the record. No
    // freeze comes before its note, so a new note for an earlier generation is out of date.
    const Replica* local = context_->find(RangeId(right));
    if (!descriptor_.has_merge() && local != nullptr && IsFrozen(local->descriptor_) &&
        local->descriptor_.generation() > after->merge().right_generation()) {
      return absl::FailedPreconditionError(
          absl::StrCat("range ", right, " is frozen already: look at the ranges again"));
    }
  }
  if (request.operation == Operation::kMerge) {
    // The version of the merge lies above all that the right range gave, and so do later ones.
    const uint64_t floor = ParseMergeBody<MergeRanges>(request.body).frozen().version_floor();
    highest_version_ = std::max(highest_version_, floor);
  }
  if (request.operation != Operation::kFreeze) return absl::OkStatus();
  // No configuration may follow the freeze in the log. So none may be under way now, and Change()
  // begins none later.
  const consensus::Core& core = group_->core();
  if (change_.has_value() || !(core.configuration() == ToConfiguration(descriptor_))) {
    return absl::FailedPreconditionError(
        "the members of the range are being changed: retry the merge when that is done");
  }
  // Every member has to have the freeze, so none may be away.
  for (const consensus::MemberProgress& member : core.ListProgress(now)) {
    if (member.supported && !member.needs_snapshot) continue;
    const consensus::Member* named = core.configuration().Find(member.id);
    return absl::FailedPreconditionError(
        absl::StrCat("store ", named == nullptr ? 0 : named->store.value(),
                     " is away or lags behind: a range is merged when all its replicas take part"));
  }
  return absl::OkStatus();
}

bool Replica::ProposedMergeStep() const {
  return std::any_of(waiters_.begin() + static_cast<ptrdiff_t>(waiters_head_), waiters_.end(),
                     [](const Waiter& waiter) { return IsMergeStep(waiter.operation); });
}

// A freeze is answered only when all members hold it. A repeated freeze goes through the log like
// the first. If a leader answered it from its applied state, it could overlook a thaw, or vouch for
// members that have absorbed the range since they last answered.

Instant Replica::FreezeDeadline(const ClockReading& now, const Request& request) const {
  return std::min(request.deadline, now.boot + 2 * context_->lease_duration);
}

// Returns whether all members hold the log durably up to `position`, which includes the freeze. The
// members cannot change while the range is frozen.
bool Replica::IsHeldByAll(const consensus::LogPosition& position) const {
  const consensus::Core& core = group_->core();
  return core.held_by_all() >= position.index &&
         core.configuration() == ToConfiguration(descriptor_);
}

void Replica::CheckFreezes(const ClockReading& now, std::vector<Answer>* answers) {
  if (freezes_.empty()) return;
  const consensus::Core& core = group_->core();
  std::vector<PendingFreeze> waiting;
  for (const PendingFreeze& freeze : freezes_) {
    if (core.role() != consensus::Role::kLeader) {
      answers->push_back({freeze.completion, NotLeader()});
    } else if (!IsFrozen(descriptor_)) {
      answers->push_back({freeze.completion,
                          Refuse(Outcome::kFailedPrecondition, "the range was thawed meanwhile")});
    } else if (core.applied_index() >= freeze.position.index && IsHeldByAll(freeze.position)) {
      storage::v1::FreezeResult result;
      *result.mutable_right() = descriptor_;
      result.set_index(freeze.position.index.value());
      result.set_term(freeze.position.term.value());
      result.set_version_floor(applied_.version_floor);
      Response response;
      response.body = absl::Cord(result.SerializeAsString());
      answers->push_back({freeze.completion, std::move(response)});
    } else if (now.boot >= freeze.until) {
      answers->push_back(
          {freeze.completion, Refuse(Outcome::kFailedPrecondition,
                                     "not all replicas have the freeze yet: abandon the merge, or "
                                     "ask for the freeze again")});
    } else {
      waiting.push_back(freeze);
    }
  }
  freezes_ = std::move(waiting);
}

// ---- Applying.

std::optional<AwaitedRange> Replica::Awaits(const kv::Command& command) const {
  if (command.operation != Operation::kMerge) return std::nullopt;
  if (!AfterStep(command.operation, command.body).ok()) return std::nullopt;
  const auto frozen = ParseMergeBody<MergeRanges>(command.body).frozen();
  const RangeId right(frozen.right().range_id());
  const consensus::LogPosition position{consensus::Term(frozen.term()),
                                        consensus::Index(frozen.index())};
  const Replica* replica = context_->find(right);
  if (replica != nullptr && replica->started() && replica->applied() >= position.index) {
    return std::nullopt;
  }
  return AwaitedRange{right, position};
}

absl::StatusOr<RangeDescriptor> Replica::AfterStep(Operation operation,
                                                   const absl::Cord& body) const {
  return AfterMergeStep(descriptor_, operation, std::string(body));
}

absl::StatusOr<kv::Outcome> Replica::ApplyMergeStep(const kv::Command& command,
                                                    kv::IndexedBatch* batch,
                                                    ApplyResults* results) {
  kv::Outcome outcome;
  absl::StatusOr<RangeDescriptor> after = AfterStep(command.operation, command.body);
  if (!after.ok()) {
    outcome.code = absl::IsInvalidArgument(after.status()) ? kv::OutcomeCode::kInvalidArgument
                                                           : kv::OutcomeCode::kFailedPrecondition;
    outcome.message = std::string(after.status().message());
    return outcome;
  }
  // Without the lock or the outcome row here, a finisher would undo the rest of a transaction.
  if (command.operation == Operation::kDropRange && scope().locks != nullptr) {
    return kv::RefuseLocked();
  }
  outcome.response = absl::Cord(after->SerializeAsString());
  if (after->generation() == descriptor_.generation()) return outcome;
  if (command.operation == Operation::kMerge) {
    absl::Status status = Absorb(command, *after, batch, results);
    if (!status.ok()) return status;
    if (sliced_ != nullptr) return outcome;
  } else {
    results->effects.emplace_back(DescriptorEffect{*after});
  }
  if (command.operation == Operation::kDropRange) {
    kv::DeleteRangeData(range().value(), descriptor_.start_key(), descriptor_.end_key(), batch);
    data_.Drop(batch);
  }
  descriptor_ = *std::move(after);
  data_.OnDescriptor();
  if (command.operation == Operation::kMerge) data_.client_leases().OnBoundsChanged(scope());
  kv::WriteDescriptor(range().value(), descriptor_.SerializeAsString(), batch);
  return outcome;
}

// The right range's replica here holds all that was ever executed in the range, and nothing is
// executed there any more. Its keys need not be touched, since they carry no range id.
absl::Status Replica::Absorb(const kv::Command& command, const RangeDescriptor& after,
                             kv::IndexedBatch* batch, ApplyResults* results) {
  const auto merge = ParseMergeBody<MergeRanges>(command.body);
  const uint64_t right_id = merge.frozen().right().range_id();
  Replica* right = context_->find(RangeId(right_id));
  CHECK(right != nullptr && IsFrozenBy(right->descriptor_, range().value()))
      << "range " << right_id << " serves, and range " << range() << " absorbs it";
  const auto plan = [&] { return kv::MergeSessions(right_id, range().value(), command.version); };
  const auto joined = RunInSlices(plan, batch, right);
  absl::Status status = joined.status();
  if (!status.ok() || !joined->has_value()) return status;
  applied_.version_floor = std::max(applied_.version_floor, merge.frozen().version_floor());
  highest_version_ = std::max(highest_version_, applied_.version_floor);
  uint64_t highest = right_id;
  for (const uint64_t id : {right_id, range().value()}) {
    const absl::StatusOr<uint64_t> absorbed = kv::ReadHighestAbsorbed(id, *batch);
    if (!absorbed.ok()) return absorbed.status();
    highest = std::max(highest, *absorbed);
  }
  kv::WriteHighestAbsorbed(range().value(), highest, batch);
  data_.Absorb(&right->data_, merge.frozen().version_floor(), batch);
  if (context_->early != nullptr) status = context_->early->Settle(RangeId(right_id));
  if (!status.ok()) return status;
  if (!right->descriptor_.dropped())
    status = context_->integrity->Merge(range(), right->range(), batch);
  if (!status.ok()) return status;
  MergeEffect effect{after, AbsorbedBy(merge, after)};
  kv::DeleteRangeRows(right_id, batch);
  kv::WriteAbsorbed(right_id, effect.absorbed.SerializeAsString(), batch);
  right->absorbed_ = true;
  results->effects.emplace_back(std::move(effect));
  return absl::OkStatus();
}

void Replica::StopAbsorbed(const RangeDescriptor& left, std::vector<Answer>* answers) {
  Response mismatch = Refuse(Outcome::kRangeMismatch, "the range was merged into another one");
  mismatch.descriptors.push_back(left);
  // No replica executes the entries after the freeze.
  for (; waiters_head_ < waiters_.size(); ++waiters_head_) {
    answers->push_back({waiters_[waiters_head_].completion, mismatch});
  }
  EndLockQueue(mismatch, answers);
  for (PendingRequest& read : reads_) answers->push_back({read.request.completion, mismatch});
  for (const PendingFreeze& freeze : freezes_) answers->push_back({freeze.completion, mismatch});
  reads_.clear();
  freezes_.clear();
}

}  // namespace rasputin::range
