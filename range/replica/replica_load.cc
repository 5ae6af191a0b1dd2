// See replica.h: loading the rows of committed entries before they are applied, and slices.

#include <iterator>
#include <memory>
#include <utility>
#include <vector>

#include "kv/range_state/apply_once.h"
#include "kv/types/table.h"
#include "range/changes/change_server.h"
#include "range/replica/replica.h"

namespace rasputin::range {

bool Replica::LoadAhead() {
  RowLoader& loader = context_->loader;
  const consensus::Instant now = context_->turn_began;
  if (deferred_.empty()) {
    deferred_ = group_->TakeApplicable(context_->apply_entries_max);
  } else if (deferred_.size() < context_->apply_entries_max) {
    std::vector<consensus::Entry> more =
        group_->TakeApplicable(context_->apply_entries_max - deferred_.size());
    deferred_.insert(deferred_.end(), std::make_move_iterator(more.begin()),
                     std::make_move_iterator(more.end()));
  }
  if (!loading_.waits_at.IsSet() && !loader.IsProbing(now, scope().collection_id)) {
    return true;
  }
  // A probe tries commands out. After a crash only applying may do that, to tell which one it was.
  CrashJournal* const journal = JournalOfNext();
  if (journal != nullptr && suspected_) {
    loader.Probe(now, *context_->ports, data_, IsWritten(), {}, &loading_);
  } else {
    if (journal != nullptr) journal->Enter(range(), applied().Next());
    loader.Probe(now, *context_->ports, data_, IsWritten(), deferred_, &loading_);
    if (journal != nullptr) journal->Leave();
  }
  return loading_.Allows(applied().Next());
}

absl::StatusOr<std::optional<uint64_t>> Replica::RunInSlices(
    absl::FunctionRef<kv::SlicedWork()> plan, kv::IndexedBatch* batch, const Replica* other) {
  const kv::Engine& engine = *context_->ports->engine;
  const consensus::Index index = applied().Next();
  if (sliced_ == nullptr) {
    kv::SlicedWork work = plan();
    if (work.phases.empty()) return std::optional<uint64_t>(0);
    absl::StatusOr<kv::SliceProgress> from = kv::SliceProgress{index.value(), {}};
    if (half_applied_ == index && !work.is_idempotent) {
      from = kv::ReadSliceProgress(range().value(), engine);
      if (!from.ok()) return log_failure_ = from.status();
      if (from->index != index.value()) from = kv::SliceProgress{index.value(), {}};
    } else if (SlicedEntry::IsShort(work, engine, context_->slice_rows)) {
      const absl::StatusOr<uint64_t> carried = kv::RunAtOnce(work, batch);
      if (!carried.ok()) return carried.status();
      return std::optional(*carried);
    }
    if (!work.is_idempotent) half_applied_ = index;
    sliced_ = std::make_unique<SlicedEntry>(range().value(), std::move(work), *std::move(from),
                                            context_->slice_rows);
  }
  if (sliced_->has_job()) {
    absl::StatusOr<std::optional<uint64_t>> carried = sliced_->Write(batch);
    if (!carried.ok() || carried->has_value()) sliced_.reset();
    return carried;
  }
  // The view must have all that was applied. A replica is woken when its own edits are written.
  if (other != nullptr && !other->IsWritten()) {
    context_->loader.Wake(range());
  } else if (IsWritten() && !sliced_->is_unwritten) {
    context_->loader.RunBefore(*context_->ports, scope(), index, sliced_->NewJob(engine.NewView()),
                               &loading_);
  }
  return std::optional<uint64_t>();
}

absl::StatusOr<kv::Outcome> Replica::ApplyUnlimited(const kv::Command& command,
                                                    consensus::Term term, kv::IndexedBatch* batch) {
  if (sliced_ == nullptr) {
    const size_t edits = batch->edit_count();
    absl::StatusOr<kv::Outcome> outcome = data_.Apply(context_->turn_began, term, command, batch);
    if (!outcome.ok() || outcome->code != kv::OutcomeCode::kTooLong) return outcome;
    // The request id is new. It is admitted again with the last slice.
    batch->RollBack(edits);
    data_.sessions().Clear();
    sliced_outcome_ = std::make_shared<kv::Outcome>();
  }
  const auto carried = RunInSlices(
      [&] { return kv::TypeOf(scope()).PlanSlices(scope(), command, sliced_outcome_); }, batch);
  if (sliced_ != nullptr) return kv::Outcome();
  const std::shared_ptr<kv::Outcome> outcome = std::exchange(sliced_outcome_, nullptr);
  if (!carried.ok()) return carried.status();
  context_->changes->Forget(range());  // It has not been told of the slices' changes.
  return kv::ApplyOnce(scope(), command, batch, [&] { return std::move(*outcome); });
}

}  // namespace rasputin::range
