// See replica_applier.h.

#include "range/replica/replica_applier.h"

#include <glog/logging.h>

#include <algorithm>
#include <iterator>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kv/engine/blob_values.h"
#include "kv/types/table.h"
#include "range/async/leader_only_ledger.h"
#include "range/changes/change_server.h"
#include "range/replica/batch_weight.h"
#include "range/replica/damaged_values.h"
#include "range/replica/integrity_book.h"
#include "rasputin/storage/v1/storage.pb.h"

namespace rasputin::range {
namespace {

using consensus::Index;

bool MayFillBlobFiles(const consensus::Entry& entry, const kv::RangeScope& scope,
                      const kv::BlobValues& blob) {
  return entry.payload.size() >= kv::TypeOf(scope).BlobValueBytesMin(blob.value_bytes_min());
}

}  // namespace

ReplicaApplier::ReplicaApplier(ReplicaState* state, Proposals* proposals, LockWaits* locks)
    : state_(state),
      context_(state->context),
      proposals_(proposals),
      locks_(locks),
      executor_(state, proposals, &loading_) {
  TellChangeServer();
}

void ReplicaApplier::OnStart() {
  const CrashJournal* crashes = JournalOfNext();
  suspected_ = crashes != nullptr && crashes->Suspects(state_->range(), state_->applied());
}

absl::StatusOr<Index> ReplicaApplier::LastSplitInto(
    const std::function<bool(RangeId)>& is_wanted) const {
  Index found;
  std::set<RangeId> seen;
  const Index last = context_->log->Last(state_->range()).index;
  for (Index next = state_->applied().Next(); next <= last;) {
    absl::StatusOr<std::vector<consensus::Entry>> entries =
        context_->log->ReadEntries(state_->range(), next, last, 1 << 20);
    if (!entries.ok()) return entries.status();
    for (const consensus::Entry& entry : *entries) {
      next = entry.index.Next();
      if (entry.type != consensus::EntryType::kCommand) continue;
      if (kv::PeekOperation(entry.payload) != kv::Operation::kSplit) continue;
      const absl::StatusOr<kv::Command> command = kv::DecodeCommand(entry.payload);
      if (!command.ok()) return command.status();
      storage::v1::SplitCommand split;
      if (!split.ParseFromString(std::string(command->body))) continue;
      // If several splits name the same child, the first one created it.
      const RangeId child(split.child_range_id());
      if (is_wanted(child) && seen.insert(child).second) found = entry.index;
    }
  }
  return found;
}

bool ReplicaApplier::LoadAhead() {
  RowLoader& loader = context_->loader;
  const consensus::Instant now = context_->turn_began;
  if (deferred_.empty()) {
    deferred_ = state_->group->TakeApplicable(context_->apply_entries_max);
  } else if (deferred_.size() < context_->apply_entries_max) {
    std::vector<consensus::Entry> more =
        state_->group->TakeApplicable(context_->apply_entries_max - deferred_.size());
    deferred_.insert(deferred_.end(), std::make_move_iterator(more.begin()),
                     std::make_move_iterator(more.end()));
  }
  if (!loading_.waits_at.IsSet() && !loader.IsProbing(now, state_->scope().collection_id)) {
    return true;
  }
  // A probe tries commands out. After a crash only applying may do that, to tell which one it was.
  CrashJournal* const journal = JournalOfNext();
  if (journal != nullptr && suspected_) {
    loader.Probe(now, *context_->ports, state_->data, state_->IsWritten(), {}, &loading_);
  } else {
    if (journal != nullptr) journal->Enter(state_->range(), state_->applied().Next());
    loader.Probe(now, *context_->ports, state_->data, state_->IsWritten(), deferred_, &loading_);
    if (journal != nullptr) journal->Leave();
  }
  return loading_.Allows(state_->applied().Next());
}

absl::StatusOr<bool> ReplicaApplier::ApplyCommitted(kv::IndexedBatch* batch, ApplyResults* results,
                                                    uint64_t bytes_max) {
  if (!state_->apply_state.MayTry()) return false;
  std::vector<consensus::Entry> entries = std::move(deferred_);
  deferred_.clear();
  if (entries.empty()) entries = state_->group->TakeApplicable(context_->apply_entries_max);
  if (entries.empty()) return false;
  // Large entries wait while the blob files are behind, or the kernel would hold up the event loop.
  const kv::BlobValues* blob = context_->ports->engine->blob();
  const bool is_behind = blob != nullptr && blob->IsBehind();
  // A merge may now wait for the blob files instead of its right range, which wakes nobody again.
  state_->apply_state.Enter(executor_.progress());
  size_t next = 0;
  while (next < entries.size()) {
    if (next > 0 && WeighedBytesOf(*batch) + results->outcome_bytes >= bytes_max) break;
    const consensus::Entry& entry = entries[next];
    if (!loading_.Allows(entry.index)) break;
    if (is_behind && MayFillBlobFiles(entry, state_->scope(), *blob)) break;
    CHECK_EQ(entry.index.value(), state_->last_applied.index + 1) << "range " << state_->range();
    if (absl::Status status = ApplyEntry(entry, batch, results); !status.ok()) return status;
    const bool is_applied = state_->applied() == entry.index;
    CHECK_EQ(is_applied, Is(ApplyState::kReady) || Is(ApplyState::kAwaitsView))
        << "range " << state_->range() << " is " << state_->apply_state.name();
    if (is_applied) ++next;
    if (!Is(ApplyState::kReady)) break;
  }
  deferred_.assign(std::make_move_iterator(entries.begin() + static_cast<ptrdiff_t>(next)),
                   std::make_move_iterator(entries.end()));
  if (next == 0) return executor_.HasUnwrittenSlice();
  kv::WriteAppliedState(state_->range().value(), state_->last_applied, batch);
  if (!Is(ApplyState::kBlocked) && !Is(ApplyState::kHalted)) TellChangeServer();
  return true;
}

absl::Status ReplicaApplier::ApplyEntry(const consensus::Entry& entry, kv::IndexedBatch* batch,
                                        ApplyResults* results) {
  std::optional<bool> joint;
  if (entry.type == consensus::EntryType::kConfig) {
    const absl::StatusOr<bool> is_joint = executor_.ApplyConfiguration(entry, batch, results);
    if (!is_joint.ok()) return is_joint.status();
    joint = *is_joint;
  }
  proposals_->AnswerChange(entry, joint, &results->answers);
  const CrashJournal::Advice advice =
      entry.type == consensus::EntryType::kCommand ? EnterNext() : CrashJournal::Advice::kSkip;
  if (advice == CrashJournal::Advice::kHalt) return absl::OkStatus();
  if (advice == CrashJournal::Advice::kSkip) {
    MarkApplied(entry);
    proposals_->AnswerUpTo(entry, nullptr, nullptr, &results->answers);
    return absl::OkStatus();
  }
  const absl::StatusOr<kv::Command> command = kv::DecodeCommand(entry.payload);
  if (!command.ok()) {
    FailEntry(command.status());
    return absl::OkStatus();
  }
  const bool compares = kv::IsOfComparisons(command->operation);
  if (compares) ApplyComparison(*command, batch);
  if (Is(ApplyState::kHalted)) return absl::OkStatus();
  state_->data.BeforeCommand(command->version, batch);
  const bool mismatch = command->generation != state_->descriptor.generation();
  kv::Outcome outcome;
  if (!mismatch && !compares) {
    absl::Status status = TryApply(*command, entry, batch, results, &outcome);
    if (!status.ok() || !Is(ApplyState::kReady)) return status;
    if (command->early) RecordLeaderOnlyWrites(state_->range(), entry.term, *command, batch);
  }
  MarkApplied(entry);
  state_->last_applied.version_floor =
      std::max(state_->last_applied.version_floor, command->version);
  state_->highest_version = std::max(state_->highest_version, command->version);
  // [T-119] A snapshot's version may lie below its close, and its subscriber should need no search.
  if (command->operation == kv::Operation::kClose) TellChangeServer();
  state_->data.SetFloor(state_->last_applied.version_floor);
  locks_->OnApplied(command->operation);
  results->outcome_bytes += outcome.response.size();
  proposals_->AnswerUpTo(entry, &*command, mismatch ? nullptr : &outcome, &results->answers);
  ReportApplied(entry, command->operation);
  return absl::OkStatus();
}

void ReplicaApplier::MarkApplied(const consensus::Entry& entry) {
  CHECK_GE(entry.term.value(), state_->last_applied.term)
      << "the terms of range " << state_->range() << " fall";
  state_->last_applied.index = entry.index.value();
  state_->last_applied.term = entry.term.value();
  state_->data.SetTerm(state_->last_applied.term);
}

absl::Status ReplicaApplier::TryApply(const kv::Command& command, const consensus::Entry& entry,
                                      kv::IndexedBatch* batch, ApplyResults* results,
                                      kv::Outcome* outcome) {
  if (const std::optional<AwaitedRange> awaited = executor_.Awaits(command)) {
    awaited_ = *awaited;
    state_->apply_state.Enter(ApplyState::kAwaitsNeighbour);
    return absl::OkStatus();
  }
  kv::ValueWatch watch;
  const size_t edits = batch->edit_count();
  const uint64_t failed_reads = batch->failed_reads();
  absl::StatusOr<kv::Outcome> applied = executor_.ApplyCommand(command, entry, batch, results);
  if (!watch.failure().ok()) {
    Block(watch, edits, batch);
    return absl::OkStatus();
  }
  if (applied.ok()) {
    *outcome = *std::move(applied);
    state_->apply_state.Enter(executor_.progress());
    return absl::OkStatus();
  }
  // A failing disk stops the store [H-18]. So do splits and merges, which change two replicas.
  if (batch->failed_reads() != failed_reads || !state_->log_failure.ok() ||
      command.operation == kv::Operation::kSplit || command.operation == kv::Operation::kMerge) {
    return applied.status();
  }
  // Any other error may come at every member, and must not cost all their stores.
  batch->RollBack(edits);
  FailEntry(applied.status());
  return absl::OkStatus();
}

// Neither command is skipped for its generation, since the descriptor may be the wrong row.
void ReplicaApplier::ApplyComparison(const kv::Command& command, kv::IndexedBatch* batch) {
  const std::string body(command.body);
  if (command.operation == kv::Operation::kHash) {
    IntegrityBook::DueSlice slice{StoreId(command.origin), {}, state_->descriptor, nullptr};
    if (!slice.command.ParseFromString(body)) return;
    if (command.generation == state_->descriptor.generation()) {
      context_->integrity->NoteSlice(state_->range(), slice.command);
    }
    // A replay hashes nothing. A leader that still waits asks again.
    if (state_->applied() < state_->logged_at_start) return;
    context_->integrity->due_slices[state_->range()] = std::move(slice);
    state_->apply_state.Enter(ApplyState::kAwaitsView);
    return;
  }
  type::v1::RangeComparison verdict;
  if (!verdict.ParseFromString(body)) return;
  bool outvoted = false;
  std::vector<StoreId> sound_stores;
  for (const type::v1::ReplicaDigest& one : verdict.replicas()) {
    outvoted = outvoted || (one.outvoted() && one.replica_id() == state_->self.value());
    if (!one.outvoted() && !one.absent()) sound_stores.emplace_back(one.store_id());
  }
  // After a recovery from this replica alone, there are no better rows.
  const consensus::Configuration& members = state_->group->core().configuration();
  const bool is_alone = members.voters.size() == 1 && members.voters[0].replica == state_->self;
  if (outvoted && !state_->is_being_revived && (!is_alone || members.IsJoint())) {
    HaltBeforeNext("its rows differ from those of the other replicas", std::move(sound_stores));
    return;
  }
  if (command.generation == state_->descriptor.generation()) {
    context_->integrity->Record(state_->range(), body, batch);
  }
}

void ReplicaApplier::ReportApplied(const consensus::Entry& entry, kv::Operation operation) {
  if (kv::IsOfKeys(operation)) context_->keys_applied_at = context_->turn_began;
  if (kv::IsOfItems(operation)) context_->item_bytes_applied += entry.payload.size();
  context_->ports->observer->OnApplied(state_->range(), entry.index, entry.term, entry.payload);
  if (!state_->Leads()) context_->loads->OnFollowed(entry.payload.size());
}

void ReplicaApplier::OnCommitted() {
  state_->group->core().OnApplied(state_->applied());
  if (Is(ApplyState::kBlocked)) ReloadData();
  if (Is(ApplyState::kAwaitsView)) {
    context_->integrity->due_slices.at(state_->range()).view = context_->ports->engine->NewView();
    state_->apply_state.Enter(ApplyState::kReady);
  }
  executor_.OnCommitted();
}

void ReplicaApplier::TellChangeServer() {
  if (!state_->data.window().empty() || state_->scope().changes != nullptr)
    context_->changes->OnApplied(state_);
}

void ReplicaApplier::Block(const kv::ValueWatch& watch, size_t edits, kv::IndexedBatch* batch) {
  batch->RollBack(edits);
  state_->data.sessions().Clear();
  // The change server may have been told of some of the command's changes.
  context_->changes->Forget(state_->range());
  context_->damaged->Block(state_->range(), watch);
  executor_.ForgetSlices();
  state_->apply_state.Enter(ApplyState::kBlocked);
  if (state_->IsWritten()) ReloadData();
}

void ReplicaApplier::ReloadData() {
  CHECK(state_->IsWritten()) << "range " << state_->range() << " would lose the locks in its batch";
  state_->log_failure.Update(state_->data.Load(context_->ports->engine));
  TellChangeServer();
}

void ReplicaApplier::Unblock() {
  CHECK(Is(ApplyState::kBlocked) && state_->IsWritten()) << "range " << state_->range();
  state_->apply_state.Enter(ApplyState::kReady);
}

void ReplicaApplier::HaltBeforeNext(std::string reason, std::vector<StoreId> sound_stores) {
  const Halt halt{state_->range(), state_->applied().Next(), !sound_stores.empty(),
                  std::move(reason)};
  context_->integrity->halted[state_->range()] = {halt, std::move(sound_stores)};
  context_->integrity->has_new_halts = true;
  executor_.ForgetSlices();
  state_->apply_state.Enter(ApplyState::kHalted);
  context_->changes->Forget(state_->range());
  if (const auto granted = state_->permit.lock()) granted->revoked.store(true);
}

void ReplicaApplier::FailEntry(const absl::Status& failure) {
  HaltBeforeNext(absl::StrCat("the entry cannot be applied (", failure.message(), ")"), {});
}

// An entry that ends the process is in the log at the next start, so later ones need no journal.
CrashJournal* ReplicaApplier::JournalOfNext() const {
  return state_->applied() < state_->logged_at_start ? context_->ports->crashes : nullptr;
}

CrashJournal::Advice ReplicaApplier::EnterNext() {
  CrashJournal* const journal = JournalOfNext();
  if (journal == nullptr) return CrashJournal::Advice::kApply;
  const CrashJournal::Advice advice = journal->Judge(state_->range(), state_->applied().Next());
  if (advice == CrashJournal::Advice::kApply)
    journal->Enter(state_->range(), state_->applied().Next());
  if (advice == CrashJournal::Advice::kHalt) {
    HaltBeforeNext("the node has crashed at that entry several times", {});
  }
  return advice;
}

}  // namespace rasputin::range
