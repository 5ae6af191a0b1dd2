// See log_truncator.h.

#include "range/turn/log_truncator.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>

#include "kv/range_state/range_rows.h"

namespace rasputin::range {
namespace {

using consensus::Instant;

constexpr consensus::Duration kRunInterval = std::chrono::milliseconds(500);
constexpr size_t kRangesPerRun = 128;
// At kRunInterval, one pass over 10,000 ranges would take 39 s. Meanwhile the log would outgrow its
// limit and force a flush in every run.
constexpr consensus::Duration kBusyRunInterval = std::chrono::milliseconds(10);

}  // namespace

LogTruncator::LogTruncator(const StoreOptions* options, kv::Engine* engine,
                           consensus::log::SharedLog* log,
                           const consensus::lease::LeaseTable* leases, ReplicaTable* replicas,
                           AbsorbedRanges* absorbed, const OutgoingSnapshots* outgoing,
                           const ClockReading& now)
    : options_(options),
      engine_(engine),
      log_(log),
      leases_(leases),
      replicas_(replicas),
      absorbed_(absorbed),
      outgoing_(outgoing),
      opened_at_(now.boot),
      next_run_(now.boot) {
  replicas_->OnDrop([this](Replica* replica) { EraseReplica(replica, &dirty_); });
}

absl::Status LogTruncator::Run(const ClockReading& now) {
  next_run_ = now.boot + kRunInterval;
  item_bytes_at_run_ = item_bytes();
  if (item_bytes() - item_bytes_at_flush_ > options_->flush_bytes) next_flush_ = now.boot;
  if (now.boot >= next_flush_ && (engine_->BytesAwaitingFlush() > options_->flush_bytes ||
                                  log_->stats().bytes_live > options_->log_live_bytes_max)) {
    next_flush_ = now.boot + kRunInterval;
    item_bytes_at_flush_ = item_bytes();
    // On a full disk the flush waits for space like everything else: reads go on.
    absl::Status status = engine_->StartFlush();
    if (!status.ok() && !absl::IsResourceExhausted(status)) return status;
  }
  if (absl::Status status = absorbed_->RemoveRetiredLogs(); !status.ok()) return status;
  // The replicas that are skipped are not touched, and come first in the next run.
  const bool skips = dirty_.size() > kRangesPerRun;
  const auto end = skips ? dirty_.begin() + kRangesPerRun : dirty_.end();
  const std::vector<Replica*> taken(dirty_.begin(), end);
  dirty_.erase(dirty_.begin(), end);
  const uint64_t cuts_before = cuts_;
  for (Replica* replica : taken) {
    const absl::StatusOr<bool> done = Truncate(now, replica);
    if (!done.ok()) return done.status();
    replica->dirty = !*done;
    if (replica->dirty) dirty_.push_back(replica);
  }
  if (skips && cuts_ > cuts_before) next_run_ = now.boot + kBusyRunInterval;
  return absl::OkStatus();
}

// Only entries that the engine would still have after a crash may go. Members that lag hold the
// truncation back up to a limit; beyond it they need a snapshot.
absl::StatusOr<bool> LogTruncator::Truncate(const ClockReading& now, Replica* replica) {
  if (!replica->started()) return true;
  const RangeId range = replica->range();
  absl::StatusOr<kv::AppliedState> flushed = kv::ReadPersistedAppliedState(range.value(), *engine_);
  if (!flushed.ok()) return flushed.status();
  const consensus::Index up_to(flushed->index);
  const consensus::Index start = log_->Start(range).index;
  if (up_to > start) {
    consensus::Index safe = std::min(up_to, replica->group().core().held_by_all());
    if (safe < up_to) {
      const uint64_t limit = HasDeadMember(now, replica->descriptor())
                                 ? options_->log_retain_dead_bytes
                                 : options_->log_retain_bytes;
      safe = std::max(safe, log_->KeepingBytes(range, up_to, limit));
      safe = std::min(safe, outgoing_->TruncationLimit(range));
    }
    if (safe > start) {
      log_->Cut(range, safe);
      ++cuts_;
    }
  }
  return flushed->index == replica->applied().value();
}

bool LogTruncator::HasDeadMember(const ClockReading& now, const RangeDescriptor& descriptor) const {
  for (const auto& member : descriptor.replicas()) {
    const StoreId store(member.store_id());
    if (store == replicas_->store()) continue;
    const Instant heard = std::max(opened_at_, leases_->SupportFrom(store).until.boot);
    if (now.boot >= heard + options_->dead_after) return true;
  }
  return false;
}

}  // namespace rasputin::range
