// See range_data.h.

#include "range/replica/range_data.h"

#include <glog/logging.h>

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "kv/history/close.h"
#include "kv/history/rewind.h"
#include "kv/locks/lock_rows.h"
#include "kv/locks/lock_table.h"
#include "kv/range_state/session_table.h"
#include "kv/range_state/session_transfer.h"
#include "kv/txn/txn_commands.h"
#include "kv/types/range_rewind.h"
#include "kv/types/table.h"
#include "range/types/descriptor.h"
#include "rasputin/storage/v1/history.pb.h"

namespace rasputin::range {

RangeData::RangeData(const RangeDescriptor* descriptor, uint64_t floor)
    : descriptor_(descriptor), removal_version_(floor) {
  scope_.range_id = descriptor->range_id();
  scope_.collection_id = descriptor->collection_id();
  scope_.floor = floor;
  scope_.window = &window_;
  scope_.sessions = &sessions_;
  scope_.read_sets = &read_sets_;
  scope_.removal_version = &removal_version_;
  OnDescriptor();
}

RangeData::~RangeData() = default;

absl::Status RangeData::Load(kv::Engine* engine) {
  auto locks =
      kv::LoadLocks(descriptor_->start_key(), descriptor_->end_key(), kv::IndexedBatch(engine));
  if (!locks.ok()) return locks.status();
  SetLocks(*std::move(locks));
  return window_.Load(scope_.range_id, *engine);
}

void RangeData::CopyVersions(const RangeData& original) {
  window_ = original.window_.Copy();
  removal_version_ = original.removal_version_;
  scope_.term = original.scope_.term;
  scope_.is_trial = true;  // A copy takes no other commands.
}

void RangeData::CopyLocks(const RangeData& original) {
  if (original.locks_ == nullptr) return;
  SetLocks(std::make_unique<kv::LockTable>());
  for (const auto& [attempt, rows] : original.locks_->attempts()) {
    for (const kv::Lock& lock : rows) {
      if (lock.kind != kv::LockKind::kOutcome) locks_->Add(lock);
    }
  }
}

void RangeData::SetLocks(std::unique_ptr<kv::LockTable> locks) {
  locks_ = std::move(locks);
  scope_.locks = locks_.get();
}

void RangeData::FreeLocksIfEmpty() {
  if (locks_ != nullptr && locks_->empty()) SetLocks(nullptr);
}

void RangeData::OnDescriptor() {
  read_sets_.Clear();
  // A vacant range gets its type when it is claimed.
  if (const kv::TypeEntry* type = kv::FindType(descriptor_->collection_type())) {
    scope_.item_type = &type->get();
  }
  const std::string prefix = CollectionPrefix(scope_.collection_id);
  const auto user_key = [&prefix](const std::string& bound) {
    return absl::StartsWith(bound, prefix) ? UserKey(bound) : absl::string_view();
  };
  scope_.start = user_key(descriptor_->start_key());
  scope_.end = user_key(descriptor_->end_key());
}

absl::StatusOr<kv::Outcome> RangeData::Apply(consensus::Instant now, consensus::Term term,
                                             const kv::Command& command, kv::IndexedBatch* batch) {
  scope_.term = term.value();
  scope_.bounded = command.bounded;
  scope_.frugal = command.frugal;
  scope_.unconfirmed_ms = command.unconfirmed_ms;
  scope_.lead_ms = kv::LeadMsOf(command.session.value_or(kv::RequestId()), command.version >> 16,
                                command.unconfirmed_ms);
  switch (kv::FamilyOf(command.operation)) {
    case kv::Family::kTransactions: {
      if (command.operation == kv::Operation::kPrepare && locks_ == nullptr) {
        SetLocks(std::make_unique<kv::LockTable>());
      }
      absl::StatusOr<kv::Outcome> outcome = kv::ApplyTxn(scope_, command, batch);
      FreeLocksIfEmpty();
      return outcome;
    }
    case kv::Family::kHistory:
      return kv::ApplyClose(scope_, command, batch);
    case kv::Family::kSessions: {
      const absl::StatusOr<bool> more = kv::SessionTable(scope_, command.version, batch).Sweep();
      if (!more.ok()) return more.status();
      return kv::Outcome{kv::OutcomeCode::kOk, absl::Cord(*more ? "more" : ""), ""};
    }
    default:
      if (kv::HasTrait(command.operation, kv::Trait::kCountdowns) &&
          !kv::IsOfOtherType(scope_, command.operation)) {
        return client_leases_.Apply(now, term, scope_, command, batch);
      }
      return kv::TypeOf(scope_).Apply(scope_, command, batch);
  }
}

absl::Status RangeData::Split(const RangeDescriptor& child, kv::IndexedBatch* batch) {
  if (child.collection_id() != scope_.collection_id) return absl::OkStatus();
  window_.Split(child.range_id(), scope_.floor, batch);
  if (const kv::TypeEntry* type = kv::FindType(child.collection_type())) {
    absl::Status status = type->get().OnSplit(scope_.range_id, child.range_id(), batch);
    if (!status.ok()) return status;
  }
  if (locks_ == nullptr) return absl::OkStatus();
  absl::Status status = kv::SplitLocks(child.start_key(), locks_.get(), batch);
  FreeLocksIfEmpty();
  return status;
}

void RangeData::Absorb(RangeData* right, uint64_t right_floor, kv::IndexedBatch* batch) {
  sessions_.Clear();  // The tables are joined even if the right range was dropped.
  if (right->descriptor_->dropped()) return;
  window_.Merge(scope_, right->window_, right_floor, batch);
  removal_version_ = std::max({removal_version_, scope_.floor, right_floor});
  if (right->locks_ == nullptr) return;
  if (locks_ == nullptr) SetLocks(std::make_unique<kv::LockTable>());
  locks_->Merge(right->locks_.get());
  right->SetLocks(nullptr);
}

void RangeData::Drop(kv::IndexedBatch* batch) {
  CHECK(locks_ == nullptr) << "range " << scope_.range_id << " is dropped with its locks";
  sessions_.Clear();
  window_.Drop(scope_.range_id, batch);
}

absl::Status RangeData::SkipLostRevisions(consensus::Term term, uint64_t unix_ms,
                                          kv::IndexedBatch* batch) {
  if (descriptor_->dropped()) return absl::OkStatus();
  scope_.term = term.value();
  return kv::TypeOf(scope_).SkipLostRevisions(scope_, unix_ms, batch);
}

// The rows of the meta range have no versions, and a dropped range has none at all.
bool RangeData::HasVersionedRows() const {
  return scope_.range_id != kMetaRangeId && !descriptor_->dropped();
}

kv::SlicedWork RangeData::PlanRewind(uint64_t version) const {
  return HasVersionedRows() ? kv::RewindRange(scope_, version)
                            : kv::RewindSessions(scope_.range_id, version);
}

void RangeData::EndRewind(uint64_t version, uint64_t carried, kv::IndexedBatch* batch) {
  sessions_.Clear();  // Its times lie in the future.
  if (HasVersionedRows()) kv::RewindWindow(scope_, version, carried, batch);
  removal_version_ = version;
  read_sets_.Clear();
}

VersionSummary RangeData::Summarize() const {
  VersionSummary summary;
  summary.floor = scope_.floor;
  summary.horizon = window_.Horizon(scope_.floor);
  summary.window_open = window_.IsOpen(scope_.floor);
  if (summary.window_open) {
    storage::v1::CloseResult state;
    CHECK(state.ParseFromString(std::string(window_.Describe(scope_.floor))));
    summary.retention_ms = state.window().retention_ms();
    summary.has_change_index = state.window().indexed_since() != 0;
    summary.holds = static_cast<uint64_t>(state.window().holds_size());
  }
  if (locks_ == nullptr) return summary;
  summary.oldest_lock_version = scope_.floor;
  for (const auto& [attempt, rows] : locks_->attempts()) {
    summary.locks += rows.size();
    for (const kv::Lock& lock : rows) {
      summary.oldest_lock_version = std::min(summary.oldest_lock_version, lock.version);
    }
  }
  return summary;
}

}  // namespace rasputin::range
