// See replica.h: applying committed entries.

#include <glog/logging.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kv/engine/bulk_values.h"
#include "kv/range_state/session_transfer.h"
#include "kv/txn/dead_runs.h"
#include "kv/types/survey.h"
#include "kv/types/table.h"
#include "range/async/early_ledger.h"
#include "range/async/early_window.h"
#include "range/meta/meta_state.h"
#include "range/replica/future_versions.h"
#include "range/replica/integrity_book.h"
#include "range/replica/lock_queue.h"
#include "range/replica/refusals.h"
#include "range/replica/replica.h"
#include "range/types/descriptor.h"
#include "range/types/merge.h"
#include "rasputin/storage/v1/storage.pb.h"

namespace rasputin::range {
namespace {

bool MayFillBulkFiles(const consensus::Entry& entry, const kv::RangeScope& scope,
                      const kv::BulkValues& bulk) {
  return entry.payload.size() >= kv::TypeOf(scope).BulkValueBytesMin(bulk.value_bytes_min());
}

bool MayChangeLocks(kv::Operation operation) {
  return operation == kv::Operation::kPrepare || !kv::IsOfClients(operation);
}

}  // namespace

absl::StatusOr<bool> Replica::ApplyCommitted(kv::IndexedBatch* batch, ApplyResults* results,
                                             uint64_t bytes_max) {
  if (absorbed_ || !MayApply()) return false;
  std::vector<consensus::Entry> entries = std::move(deferred_);
  deferred_.clear();
  if (entries.empty()) entries = group_->TakeApplicable(context_->apply_entries_max);
  if (entries.empty()) return false;
  // Large entries wait while the bulk files are behind, or the kernel would hold up the whole turn.
  const kv::BulkValues* bulk = context_->ports->engine->bulk();
  const bool is_behind = bulk != nullptr && bulk->IsBehind();
  // A merge may now wait for the bulk files instead of its right range, which wakes nobody again.
  awaited_.reset();
  size_t next = 0;
  for (; next < entries.size() && !awaits_view_; ++next) {
    if (next > 0 && batch->SizeBytes() >= bytes_max) break;
    const consensus::Entry& entry = entries[next];
    if (!loading_.Allows(entry.index)) break;
    if (is_behind && MayFillBulkFiles(entry, scope(), *bulk)) break;
    CHECK_EQ(entry.index.value(), applied_.index + 1) << "range " << range();
    const absl::StatusOr<bool> applied = ApplyEntry(entry, batch, results);
    if (!applied.ok()) return applied.status();
    if (!*applied) break;
  }
  deferred_.assign(std::make_move_iterator(entries.begin() + static_cast<ptrdiff_t>(next)),
                   std::make_move_iterator(entries.end()));
  if (next == 0) return sliced_ != nullptr && sliced_->is_unwritten;
  kv::WriteAppliedState(range().value(), applied_, batch);
  if (!blocked && !halted_) TellChangeServer();
  return true;
}

absl::StatusOr<bool> Replica::ApplyEntry(const consensus::Entry& entry, kv::IndexedBatch* batch,
                                         ApplyResults* results) {
  if (entry.type == consensus::EntryType::kConfig) {
    if (absl::Status status = ApplyConfiguration(entry, batch, results); !status.ok())
      return status;
  } else {
    AnswerChange(entry, std::nullopt, &results->answers);
  }
  const CrashJournal::Advice advice =
      entry.type == consensus::EntryType::kCommand ? EnterNext() : CrashJournal::Advice::kSkip;
  if (advice == CrashJournal::Advice::kHalt) return false;
  if (advice == CrashJournal::Advice::kSkip) {
    applied_.index = entry.index.value();
    applied_.term = entry.term.value();
    data_.SetTerm(applied_.term);
    AnswerWaiters(entry, nullptr, nullptr, false, results);
    return true;
  }
  absl::StatusOr<kv::Command> command = kv::DecodeCommand(entry.payload);
  if (!command.ok()) return FailEntry(command.status());
  const bool compares = kv::IsOfComparisons(command->operation);
  if (compares && !ApplyComparison(*command, batch)) return false;
  data_.BeforeCommand(command->version, batch);
  const bool mismatch = command->generation != descriptor_.generation();
  kv::Outcome outcome;
  if (!mismatch && !compares) {
    awaited_ = Awaits(*command);
    if (awaited_.has_value()) return false;
    absl::StatusOr<bool> applied = TryApply(*command, entry, batch, results, &outcome);
    if (!applied.value_or(false)) return applied;
    if (sliced_ != nullptr) return false;
    if (command->early) RecordEarlyWrites(range(), entry.term, *command, batch);
  }
  applied_.index = entry.index.value();
  applied_.term = entry.term.value();
  applied_.version_floor = std::max(applied_.version_floor, command->version);
  highest_version_ = std::max(highest_version_, command->version);
  data_.SetFloor(applied_.version_floor);
  data_.SetTerm(applied_.term);
  if (command->operation == kv::Operation::kClose) TellChangeServer();
  if (lock_queue_ != nullptr && MayChangeLocks(command->operation)) lock_queue_->OnChange();
  AnswerWaiters(entry, &*command, &outcome, mismatch, results);
  ReportApplied(entry, command->operation);
  return true;
}

absl::StatusOr<bool> Replica::TryApply(const kv::Command& command, const consensus::Entry& entry,
                                       kv::IndexedBatch* batch, ApplyResults* results,
                                       kv::Outcome* outcome) {
  kv::ValueWatch watch;
  const size_t edits = batch->edit_count();
  const uint64_t failed_reads = batch->failed_reads();
  absl::StatusOr<kv::Outcome> applied = ApplyCommand(command, entry, batch, results);
  if (!watch.failure().ok()) {
    Block(watch, edits, batch);
    return false;
  }
  if (applied.ok()) {
    *outcome = *std::move(applied);
    return true;
  }
  // A failing disk stops the store [H-18]. So do splits and merges, which change two replicas.
  if (batch->failed_reads() != failed_reads || !log_failure_.ok() ||
      command.operation == kv::Operation::kSplit || command.operation == kv::Operation::kMerge) {
    return applied.status();
  }
  // Any other error may come at every member, and must not cost all their stores.
  batch->RollBack(edits);
  return FailEntry(applied.status());
}

void Replica::ReportApplied(const consensus::Entry& entry, kv::Operation operation) {
  if (kv::IsOfKeys(operation)) context_->keys_applied_at = context_->turn_began;
  if (kv::IsOfItems(operation)) context_->item_bytes_applied += entry.payload.size();
  context_->ports->observer->OnApplied(range(), entry.index, entry.term, entry.payload);
  if (!Leads()) context_->loads->OnFollowed(entry.payload.size());
}

// Compares term, index and origin [H-17], because another leader's entry may have the same index.
bool Replica::IsProposalOf(const Waiter& waiter, const consensus::Entry& entry,
                           const kv::Command& command) const {
  return waiter.index == entry.index && waiter.term == entry.term &&
         command.origin == context_->store.value() &&
         command.origin_sequence == waiter.origin_sequence;
}

bool Replica::ProposedHere(const consensus::Entry& entry, const kv::Command& command) const {
  return std::any_of(waiters_.begin() + static_cast<ptrdiff_t>(waiters_head_), waiters_.end(),
                     [&](const Waiter& waiter) { return IsProposalOf(waiter, entry, command); });
}

void Replica::OnCommitted() {
  group_->core().OnApplied(applied());
  if (blocked) ReloadData();
  if (awaits_view_) TakeViewForHash();
  if (sliced_ != nullptr) sliced_->is_unwritten = false;
  if (early_ != nullptr) early_->OnApplied(applied());
}

absl::StatusOr<kv::Outcome> Replica::ApplyCommand(const kv::Command& command,
                                                  const consensus::Entry& entry,
                                                  kv::IndexedBatch* batch, ApplyResults* results) {
  if (IsRewind(command.operation, command.body)) return ApplyRewind(command, batch);
  if (IsMergeStep(command.operation)) return ApplyMergeStep(command, batch, results);
  if (command.unlimited) return ApplyUnlimited(command, entry.term, batch);
  switch (command.operation) {
    case kv::Operation::kSplit:
      return ApplySplit(command, ProposedHere(entry, command), batch, results);
    case kv::Operation::kMeta:
      CHECK_EQ(range().value(), kMetaRangeId) << "a meta command in another range";
      return ApplyMetaCommand(command.body, batch, (command.version >> 16) / 1000);
    case kv::Operation::kCommit:
    case kv::Operation::kPrepare: {
      const auto plan = [&] {
        return kv::CrossDeadRuns(scope(), command, *context_->ports->engine, *batch->empty_spans(),
                                 2 * context_->slice_rows);
      };
      const auto crossed = RunInSlices(plan, batch);
      if (!crossed.ok()) return crossed.status();
      if (!crossed->has_value()) return kv::Outcome();
      [[fallthrough]];
    }
    default:
      return data_.Apply(context_->turn_began, entry.term, command, batch);
  }
}

std::string Replica::RoundSplitKey(const std::string& key) const {
  const auto allowed =
      kv::NearestSplitKey(scope(), UserKey(key), kv::IndexedBatch(context_->ports->engine));
  return allowed.ok() ? CollectionPrefix(descriptor_.collection_id()) + *allowed : "";
}

absl::StatusOr<kv::Outcome> Replica::ApplySplit(const kv::Command& command, bool proposed_here,
                                                kv::IndexedBatch* batch, ApplyResults* results) {
  storage::v1::SplitCommand split;
  if (!split.ParseFromString(std::string(command.body))) {
    return absl::DataLossError("a committed split does not parse");
  }
  const absl::string_view split_key(split.split_key());
  if (absl::Status status = ValidateSplit(descriptor_, split_key, split.child_collection_id());
      !status.ok()) {
    return kv::Outcome{kv::OutcomeCode::kFailedPrecondition, {}, std::string(status.message())};
  }
  const bool begins_collection = split.child_collection_id() != descriptor_.collection_id();
  if (!begins_collection) {
    // [C-9] Commands that were applied since the proposal may have made the key unfit.
    const auto allowed = kv::NearestSplitKey(scope(), UserKey(split_key), *batch);
    if (!allowed.ok()) return allowed.status();
    if (*allowed != UserKey(split_key)) {
      return kv::Outcome{
          kv::OutcomeCode::kInvalidArgument,
          {},
          "the split key would part rows that change together; ask for the split again"};
    }
  }
  const uint64_t child = split.child_range_id();
  // A split may be repeated after its child was absorbed. The id must not be used again.
  const absl::StatusOr<uint64_t> absorbed = kv::ReadHighestAbsorbed(range().value(), *batch);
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
    replays_to_ = std::max(replays_to_, applied().Next());
    const auto copied =
        RunInSlices([&] { return kv::CopySessions(range().value(), child); }, batch);
    if (!copied.ok()) return copied.status();
    if (!copied->has_value()) return kv::Outcome();
  }
  if (*absorbed != 0) kv::WriteHighestAbsorbed(child, *absorbed, batch);
  SplitDescriptors halves = Split(descriptor_, split_key, child, split.child_collection_id());
  if (begins_collection) halves.right.set_collection_type(split.child_collection_type());
  if (begins_collection && split.child_is_vacant()) SetVacant(true, &halves.right);
  kv::WriteDescriptor(range().value(), halves.left.SerializeAsString(), batch);
  kv::WriteDescriptor(child, halves.right.SerializeAsString(), batch);
  kv::AppliedState first;
  first.index = kFirstIndex;
  first.term = kFirstTerm;
  first.version_floor = std::max(applied_.version_floor, command.version);
  kv::WriteAppliedState(child, first, batch);
  absl::Status status = data_.Split(halves.right, batch);
  if (!begins_collection) status.Update(context_->integrity->Split(range(), RangeId(child), batch));
  if (!status.ok()) return status;
  storage::v1::SplitResult result;
  *result.mutable_left() = halves.left;
  *result.mutable_right() = halves.right;
  kv::Outcome outcome;
  outcome.response = absl::Cord(result.SerializeAsString());
  descriptor_ = halves.left;
  data_.OnDescriptor();
  data_.client_leases().OnBoundsChanged(scope());
  results->effects.emplace_back(SplitEffect{
      std::move(halves.left), std::move(halves.right), ReplicaId(split.child_leader_replica_id()),
      first.version_floor, proposed_here && split.child_leader_replica_id() == self_.value()});
  return outcome;
}

void Replica::AnswerWaiters(const consensus::Entry& entry, const kv::Command* command,
                            const kv::Outcome* outcome, bool mismatch, ApplyResults* results) {
  std::vector<Answer>* const answers = &results->answers;
  while (waiters_head_ < waiters_.size() && waiters_[waiters_head_].index <= entry.index) {
    const Waiter& waiter = waiters_[waiters_head_++];
    Response response;
    if (command == nullptr || !IsProposalOf(waiter, entry, *command)) {
      response = NotLeader();
    } else if (mismatch) {
      response = Mismatch();
    } else if (scope().locks != nullptr && WaitAfterApplying(waiter, *command, *outcome, answers)) {
      continue;
    } else if (waiter.operation == kv::Operation::kFreeze &&
               outcome->code == kv::OutcomeCode::kOk) {
      freezes_.push_back({applied_position(), waiter.until, waiter.completion});
      continue;
    } else {
      response = ToResponse(*outcome);
      const consensus::Duration latency = context_->turn_began - waiter.arrived;
      const uint64_t bytes = waiter.request_bytes + response.body.size();
      context_->loads->OnAnswer(waiter.operation, latency, bytes, &load);
    }
    answers->push_back({waiter.completion, std::move(response)});
  }
  // Under steady load somebody always waits, so the answered ones cannot stay until nobody does.
  if (waiters_head_ * 2 >= waiters_.size()) {
    waiters_.erase(waiters_.begin(), waiters_.begin() + static_cast<ptrdiff_t>(waiters_head_));
    waiters_head_ = 0;
  }
}

}  // namespace rasputin::range
