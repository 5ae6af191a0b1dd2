// See entry_executor.h.

#include "range/replica/entry_executor.h"

#include <glog/logging.h>

#include <algorithm>
#include <string>
#include <utility>

#include "consensus/core/configuration_codec.h"
#include "kv/history/row_reader.h"
#include "kv/range_state/apply_once.h"
#include "kv/range_state/range_rows.h"
#include "kv/range_state/session_transfer.h"
#include "kv/txn/dead_runs.h"
#include "kv/types/survey.h"
#include "kv/types/table.h"
#include "range/async/leader_only_ledger.h"
#include "range/changes/change_server.h"
#include "range/meta/meta_state.h"
#include "range/replica/future_versions.h"
#include "range/replica/integrity_book.h"
#include "range/types/descriptor.h"
#include "range/types/merge.h"
#include "rasputin/storage/v1/storage.pb.h"

namespace rasputin::range {
namespace {

using kv::Operation;

// Returns kOk if the range may be cut at the key.
absl::StatusOr<kv::Outcome> CheckSplitKey(const ReplicaState& state,
                                          const storage::v1::SplitCommand& split,
                                          const kv::IndexedBatch& rows) {
  const absl::string_view split_key(split.split_key());
  if (absl::Status status = ValidateSplit(state.descriptor, split_key, split.child_collection_id());
      !status.ok()) {
    return kv::Outcome{kv::OutcomeCode::kFailedPrecondition, {}, std::string(status.message())};
  }
  if (split.child_collection_id() == state.descriptor.collection_id()) {
    // [C-9] Commands that were applied since the proposal may have made the key unfit.
    const auto allowed = kv::NearestSplitKey(state.scope(), UserKey(split_key), rows);
    if (!allowed.ok()) return allowed.status();
    if (*allowed != UserKey(split_key)) {
      return kv::Outcome{
          kv::OutcomeCode::kInvalidArgument,
          {},
          "the split key would part rows that change together; ask for the split again"};
    }
  }
  return kv::Outcome();
}

}  // namespace

std::optional<AwaitedRange> EntryExecutor::Awaits(const kv::Command& command) const {
  if (command.operation != Operation::kMerge) return std::nullopt;
  if (!AfterMergeStep(state_->descriptor, command.operation, std::string(command.body)).ok())
    return std::nullopt;
  const auto frozen = FreezeOf(command.body);
  const RangeId right(frozen.right().range_id());
  const consensus::LogPosition position{consensus::Term(frozen.term()),
                                        consensus::Index(frozen.index())};
  const ReplicaState* replica = context_->find(right);
  if (replica != nullptr && replica->group != nullptr && replica->applied() >= position.index) {
    return std::nullopt;
  }
  return AwaitedRange{right, position};
}

absl::StatusOr<kv::Outcome> EntryExecutor::ApplyCommand(const kv::Command& command,
                                                        const consensus::Entry& entry,
                                                        kv::IndexedBatch* batch,
                                                        ApplyResults* results) {
  if (IsRewind(command.operation, command.body)) return ApplyRewind(command, batch);
  if (IsMergeStep(command.operation)) return ApplyMergeStep(command, batch, results);
  if (command.unlimited) return ApplyUnlimited(command, entry.term, batch);
  switch (command.operation) {
    case kv::Operation::kSplit:
      return ApplySplit(command, proposals_->Contains(entry, command), batch, results);
    case kv::Operation::kMeta:
      CHECK_EQ(state_->range().value(), kMetaRangeId) << "a meta command in another range";
      return ApplyMetaCommand(command.body, batch, (command.version >> 16) / 1000);
    case kv::Operation::kCommit:
    case kv::Operation::kPrepare: {
      const auto plan = [&] {
        return kv::CrossDeadRuns(state_->scope(), command, *context_->ports->engine,
                                 *batch->empty_spans(), 2 * context_->slice_rows);
      };
      const auto crossed = RunInSlices(plan, batch);
      if (!crossed.ok()) return crossed.status();
      if (!crossed->has_value()) return kv::Outcome();
      [[fallthrough]];
    }
    default:
      return state_->data.Apply(context_->turn_began, entry.term, command, batch);
  }
}

absl::StatusOr<bool> EntryExecutor::ApplyConfiguration(const consensus::Entry& entry,
                                                       kv::IndexedBatch* batch,
                                                       ApplyResults* results) {
  const absl::StatusOr<consensus::Configuration> configuration =
      consensus::DecodeConfiguration(entry.payload);
  if (!configuration.ok()) return configuration.status();
  MembershipEffect effect;
  effect.before = state_->descriptor;
  SetMembers(*configuration, &state_->descriptor);
  state_->descriptor.set_generation(state_->descriptor.generation() + 1);
  if (consensus::IsForcedConfiguration(entry.payload)) {
    if (absl::Status status = SkipLostIds(entry, batch); !status.ok()) return status;
  }
  if (consensus::BeginsHistory(entry.payload)) {
    state_->data.BeginHistory(kv::HistoryStart::Cause::kRecovered, batch);
  }
  kv::WriteDescriptor(state_->range().value(), state_->descriptor.SerializeAsString(), batch);
  effect.after = state_->descriptor;
  results->effects.emplace_back(std::move(effect));
  return configuration->IsJoint();
}

// The lost members may have used generations and ids that this replica never heard of.
// Counter-example without the skip: they split the range and added a replica on a surviving store.
// The directory would ignore this replica's descriptors, and that store would refuse the reused id.
absl::Status EntryExecutor::SkipLostIds(const consensus::Entry& forced, kv::IndexedBatch* batch) {
  state_->descriptor.set_generation(state_->descriptor.generation() + kIdsSkipped);
  state_->descriptor.set_next_replica_id(state_->descriptor.next_replica_id() + kIdsSkipped);
  if (state_->range().value() == kMetaRangeId) return SkipIds(kIdsSkipped, batch);
  return state_->data.SkipLostRevisions(forced.term, consensus::ForcedAtMs(forced.payload), batch);
}

absl::StatusOr<kv::Outcome> EntryExecutor::ApplySplit(const kv::Command& command,
                                                      bool proposed_here, kv::IndexedBatch* batch,
                                                      ApplyResults* results) {
  storage::v1::SplitCommand split;
  if (!split.ParseFromString(std::string(command.body))) {
    return absl::DataLossError("a committed split does not parse");
  }
  absl::StatusOr<kv::Outcome> fit = CheckSplitKey(*state_, split, *batch);
  if (!fit.ok() || fit->code != kv::OutcomeCode::kOk) return fit;
  const bool begins_collection = split.child_collection_id() != state_->descriptor.collection_id();
  const uint64_t child = split.child_range_id();
  // A split may be repeated after its child was absorbed. The id must not be used again.
  const absl::StatusOr<uint64_t> absorbed =
      kv::ReadHighestAbsorbed(state_->range().value(), *batch);
  if (!absorbed.ok()) return absorbed.status();
  if (child <= *absorbed) {
    return kv::Outcome{kv::OutcomeCode::kFailedPrecondition,
                       {},
                       "the id of the new range is older than a merge of this one: the split was "
                       "carried out before, or came too late; ask for it again"};
  }
  // [H-22] No request has been executed in a collection that begins here.
  if (!begins_collection || !command.bounded) {
    // If the replica went now, nobody would delete the part that is copied.
    state_->replays_to = std::max(state_->replays_to, state_->applied().Next());
    const auto copied =
        RunInSlices([&] { return kv::CopySessions(state_->range().value(), child); }, batch);
    if (!copied.ok()) return copied.status();
    if (!copied->has_value()) return kv::Outcome();
  }
  if (*absorbed != 0) kv::WriteHighestAbsorbed(child, *absorbed, batch);
  SplitDescriptors halves =
      Split(state_->descriptor, split.split_key(), child, split.child_collection_id());
  if (begins_collection) halves.right.set_collection_type(split.child_collection_type());
  if (begins_collection && split.child_is_vacant()) SetVacant(true, &halves.right);
  kv::WriteDescriptor(state_->range().value(), halves.left.SerializeAsString(), batch);
  kv::WriteDescriptor(child, halves.right.SerializeAsString(), batch);
  kv::AppliedState first;
  first.index = kFirstIndex;
  first.term = kFirstTerm;
  first.version_floor = std::max(state_->last_applied.version_floor, command.version);
  kv::WriteAppliedState(child, first, batch);
  absl::Status status = state_->data.Split(halves.right, batch);
  if (!begins_collection)
    status.Update(context_->integrity->Split(state_->range(), RangeId(child), batch));
  if (!status.ok()) return status;
  storage::v1::SplitResult result;
  *result.mutable_left() = halves.left;
  *result.mutable_right() = halves.right;
  kv::Outcome outcome;
  outcome.response = absl::Cord(result.SerializeAsString());
  state_->descriptor = halves.left;
  state_->data.OnDescriptor();
  state_->data.client_leases().OnBoundsChanged(state_->scope());
  results->effects.emplace_back(
      SplitEffect{std::move(halves.left), std::move(halves.right),
                  ReplicaId(split.child_leader_replica_id()), first.version_floor,
                  proposed_here && split.child_leader_replica_id() == state_->self.value()});
  return outcome;
}

absl::StatusOr<kv::Outcome> EntryExecutor::ApplyMergeStep(const kv::Command& command,
                                                          kv::IndexedBatch* batch,
                                                          ApplyResults* results) {
  kv::Outcome outcome;
  absl::StatusOr<RangeDescriptor> after =
      AfterMergeStep(state_->descriptor, command.operation, std::string(command.body));
  if (!after.ok()) {
    outcome.code = absl::IsInvalidArgument(after.status()) ? kv::OutcomeCode::kInvalidArgument
                                                           : kv::OutcomeCode::kFailedPrecondition;
    outcome.message = std::string(after.status().message());
    return outcome;
  }
  // Without the lock or the outcome row here, a lock resolver would undo the rest of a transaction.
  if (command.operation == Operation::kDropRange && state_->scope().locks != nullptr) {
    return kv::RefuseLocked();
  }
  outcome.response = absl::Cord(after->SerializeAsString());
  if (after->generation() == state_->descriptor.generation()) return outcome;
  if (command.operation == Operation::kMerge) {
    absl::Status status = Absorb(command, *after, batch, results);
    if (!status.ok()) return status;
    if (sliced_ != nullptr) return outcome;
  } else {
    results->effects.emplace_back(DescriptorEffect{*after});
  }
  if (command.operation == Operation::kDropRange) {
    kv::DeleteRangeData(state_->range().value(), state_->descriptor.start_key(),
                        state_->descriptor.end_key(), batch);
    state_->data.Drop(batch);
  }
  state_->descriptor = *std::move(after);
  state_->data.OnDescriptor();
  if (command.operation == Operation::kMerge)
    state_->data.client_leases().OnBoundsChanged(state_->scope());
  kv::WriteDescriptor(state_->range().value(), state_->descriptor.SerializeAsString(), batch);
  return outcome;
}

// The right range's replica here holds all that was ever executed in the range, and nothing is
// executed there any more. Its keys need not be touched, since they carry no range id.
absl::Status EntryExecutor::Absorb(const kv::Command& command, const RangeDescriptor& after,
                                   kv::IndexedBatch* batch, ApplyResults* results) {
  storage::v1::MergeRanges merge;
  CHECK(merge.ParseFromString(std::string(command.body))) << "was parsed before";
  const uint64_t right_id = merge.frozen().right().range_id();
  ReplicaState* right = context_->find(RangeId(right_id));
  CHECK(right != nullptr && IsFrozenBy(right->descriptor, state_->range().value()))
      << "range " << right_id << " serves, and range " << state_->range() << " absorbs it";
  const auto plan = [&] {
    return kv::MergeSessions(right_id, state_->range().value(), command.version);
  };
  const auto joined = RunInSlices(plan, batch, right);
  absl::Status status = joined.status();
  if (!status.ok() || !joined->has_value()) return status;
  state_->last_applied.version_floor =
      std::max(state_->last_applied.version_floor, merge.frozen().version_floor());
  state_->highest_version = std::max(state_->highest_version, state_->last_applied.version_floor);
  uint64_t highest = right_id;
  for (const uint64_t id : {right_id, state_->range().value()}) {
    const absl::StatusOr<uint64_t> absorbed = kv::ReadHighestAbsorbed(id, *batch);
    if (!absorbed.ok()) return absorbed.status();
    highest = std::max(highest, *absorbed);
  }
  kv::WriteHighestAbsorbed(state_->range().value(), highest, batch);
  state_->data.Absorb(&right->data, merge.frozen().version_floor(), batch);
  if (context_->early != nullptr) status = context_->early->Settle(RangeId(right_id));
  if (!status.ok()) return status;
  if (!right->descriptor.dropped())
    status = context_->integrity->Merge(state_->range(), right->range(), batch);
  if (!status.ok()) return status;
  MergeEffect effect{after, AbsorbedBy(merge, after)};
  kv::DeleteRangeRows(right_id, batch);
  kv::WriteAbsorbed(right_id, effect.absorbed.SerializeAsString(), batch);
  // No view can be taken of a range whose own rows this batch deletes.
  if (right->apply_state.Is(ApplyState::kAwaitsView)) {
    context_->integrity->due_slices.erase(right->range());
  }
  if (!right->apply_state.Is(ApplyState::kHalted)) right->apply_state.Enter(ApplyState::kAbsorbed);
  results->effects.emplace_back(std::move(effect));
  return absl::OkStatus();
}

absl::StatusOr<kv::Outcome> EntryExecutor::ApplyRewind(const kv::Command& command,
                                                       kv::IndexedBatch* batch) {
  const uint64_t version = command.version;
  if (version >= state_->scope().floor || !MayRewind(state_->descriptor, state_->scope())) {
    return kv::Outcome{kv::OutcomeCode::kFailedPrecondition, {}, "the range has changed meanwhile"};
  }
  if (const auto granted = state_->permit.lock()) granted->revoked.store(true);
  const auto plan = [&] { return state_->data.PlanRewind(version); };
  // A stored command without `bounded` was applied at once by the other replicas.
  using Carried = absl::StatusOr<std::optional<uint64_t>>;
  const Carried carried =
      command.bounded ? RunInSlices(plan, batch) : Carried(kv::RunAtOnce(plan(), batch));
  if (!carried.ok()) return carried.status();
  if (!carried->has_value()) return kv::Outcome();
  state_->data.EndRewind(version, **carried, batch);
  state_->data.BeginHistory(kv::HistoryStart::Cause::kRewound, batch);
  state_->last_applied.version_floor = state_->highest_version = version;
  context_->changes->Forget(state_->range());
  return kv::Outcome();
}

absl::StatusOr<kv::Outcome> EntryExecutor::ApplyUnlimited(const kv::Command& command,
                                                          consensus::Term term,
                                                          kv::IndexedBatch* batch) {
  if (sliced_ == nullptr) {
    const size_t edits = batch->edit_count();
    absl::StatusOr<kv::Outcome> outcome =
        state_->data.Apply(context_->turn_began, term, command, batch);
    if (!outcome.ok() || outcome->code != kv::OutcomeCode::kTooLong) return outcome;
    // The request id is new. It is admitted again with the last slice.
    batch->RollBack(edits);
    state_->data.sessions().Clear();
    sliced_outcome_ = std::make_shared<kv::Outcome>();
  }
  const auto carried = RunInSlices(
      [&] {
        return kv::TypeOf(state_->scope()).PlanSlices(state_->scope(), command, sliced_outcome_);
      },
      batch);
  if (sliced_ != nullptr) return kv::Outcome();
  const std::shared_ptr<kv::Outcome> outcome = std::exchange(sliced_outcome_, nullptr);
  if (!carried.ok()) return carried.status();
  context_->changes->Forget(state_->range());  // It has not been told of the slices' changes.
  return kv::ApplyOnce(state_->scope(), command, batch, [&] { return std::move(*outcome); });
}

absl::StatusOr<std::optional<uint64_t>> EntryExecutor::RunInSlices(
    absl::FunctionRef<kv::SlicedWork()> plan, kv::IndexedBatch* batch, const ReplicaState* other) {
  const kv::Engine& engine = *context_->ports->engine;
  const consensus::Index index = state_->applied().Next();
  if (sliced_ == nullptr) {
    kv::SlicedWork work = plan();
    if (work.phases.empty()) return std::optional<uint64_t>(0);
    absl::StatusOr<kv::SliceProgress> from = kv::SliceProgress{index.value(), {}};
    if (state_->half_applied == index && !work.is_idempotent) {
      from = kv::ReadSliceProgress(state_->range().value(), engine);
      if (!from.ok()) return state_->log_failure = from.status();
      if (from->index != index.value()) from = kv::SliceProgress{index.value(), {}};
    } else if (SlicedEntry::IsShort(work, engine, context_->slice_rows)) {
      const absl::StatusOr<uint64_t> carried = kv::RunAtOnce(work, batch);
      if (!carried.ok()) return carried.status();
      return std::optional(*carried);
    }
    if (!work.is_idempotent) state_->half_applied = index;
    sliced_ = std::make_unique<SlicedEntry>(state_->range().value(), std::move(work),
                                            *std::move(from), context_->slice_rows);
  }
  if (sliced_->has_job()) {
    absl::StatusOr<std::optional<uint64_t>> carried = sliced_->Write(batch);
    if (!carried.ok() || carried->has_value()) sliced_.reset();
    return carried;
  }
  // The view must have all that was applied. A replica is woken when its own edits are written.
  if (other != nullptr && !other->IsWritten()) {
    context_->loader.Wake(state_->range());
  } else if (state_->IsWritten() && !sliced_->is_unwritten) {
    context_->loader.RunBefore(*context_->ports, state_->scope(), index,
                               sliced_->NewJob(engine.NewView()), loading_);
  }
  return std::optional<uint64_t>();
}

void EntryExecutor::OnCommitted() {
  if (sliced_ != nullptr) sliced_->is_unwritten = false;
}

void EntryExecutor::ForgetSlices() {
  sliced_.reset();
  sliced_outcome_.reset();
}

}  // namespace rasputin::range
