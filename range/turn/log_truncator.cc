// See log_truncator.h.

#include "range/turn/log_truncator.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>

#include "kv/range_state/range_rows.h"
#include "kv/range_state/range_snapshot.h"
#include "kv/types/survey.h"
#include "range/replica/disk_rules.h"

namespace rasputin::range {
namespace {

using consensus::Instant;

constexpr consensus::Duration kRunInterval = std::chrono::milliseconds(500);
constexpr size_t kRangesPerRun = 128;
// At kRunInterval, one pass over 10,000 ranges would take 39 s. Meanwhile the log would outgrow its
// limit and force a flush in every run.
constexpr consensus::Duration kBusyRunInterval = std::chrono::milliseconds(10);
constexpr consensus::Duration kSmallFlushInterval = std::chrono::seconds(15);
constexpr uint64_t kLongerLogBytesMax = uint64_t{4} << 30;
// Each entry takes 32 bytes of memory, and `log_live_bytes_max` is fitted to the node's memory. So
// a longer log may have one entry for so many bytes of that limit.
constexpr uint64_t kLiveBytesPerKeptEntry = 512;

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
  replicas_->OnDrop([this](Replica* replica) {
    EraseReplica(replica, &dirty_);
    longer_logs_.erase(replica->range());
  });
}

absl::Status LogTruncator::Run(const ClockReading& now) {
  next_run_ = now.boot + kRunInterval;
  item_bytes_at_run_ = item_bytes();
  if (item_bytes() - item_bytes_at_flush_ > options_->flush_bytes) next_flush_ = now.boot;
  if (now.boot >= next_flush_ &&
      (engine_->BytesAwaitingFlush() > options_->flush_bytes || ShouldFlushForLog(now))) {
    log_bytes_at_flush_ = log_->stats().bytes_written;
    next_small_flush_ = now.boot + kSmallFlushInterval;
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
  const RangeId range = replica->range();
  longer_logs_.erase(range);
  if (!replica->started()) return true;
  absl::StatusOr<kv::AppliedState> flushed = kv::ReadPersistedAppliedState(range.value(), *engine_);
  if (!flushed.ok()) return flushed.status();
  const consensus::Index up_to(flushed->index);
  const consensus::Index start = log_->Start(range).index;
  if (up_to > start) {
    consensus::Index safe = std::min(up_to, replica->group().core().held_by_all());
    if (safe < up_to) {
      const uint64_t limit = UsualLogBytes(now, replica->descriptor());
      if (const uint64_t longer = LongerLogBytes(*replica, std::max(safe, start), up_to, limit)) {
        longer_logs_[range] = longer;
      } else {
        safe = std::max(safe, log_->KeepingBytes(range, up_to, limit));
      }
      safe = std::min(safe, outgoing_->TruncationLimit(range));
    }
    if (safe > start) {
      log_->Cut(range, safe);
      ++cuts_;
    }
  }
  // A longer log stays under watch, because it must yield when the disk fills.
  return flushed->index == replica->applied().value() && longer_logs_.count(range) == 0;
}

// A log that has outgrown its limit is cut to the usual one, because the member needs a snapshot
// anyway. It then grows again: a new leader does not know how far an absent member has come.
uint64_t LogTruncator::LongerLogBytes(const Replica& replica, consensus::Index after,
                                      consensus::Index up_to, uint64_t usual_bytes) const {
  const RangeDescriptor& descriptor = replica.descriptor();
  if (!kv::IsNeverSplit(descriptor.collection_type()) || descriptor.dropped()) return 0;
  if (up_to.value() - after.value() > options_->log_live_bytes_max / kLiveBytesPerKeptEntry) {
    return 0;
  }
  if (IsShortOfSpace(replicas_->context())) return 0;
  const kv::KeySpan rows =
      kv::SpansOf({descriptor.range_id(), descriptor.start_key(), descriptor.end_key()})[0];
  const uint64_t limit =
      std::min(engine_->ApproximateBytes(rows.begin, rows.end) / 4, kLongerLogBytesMax);
  if (limit <= usual_bytes) return 0;
  // KeepingBytes looks at every entry, so it is spared while the whole log fits.
  const bool fits = log_->stats().bytes_live <= limit ||
                    log_->KeepingBytes(replica.range(), up_to, limit) <= after;
  return fits ? limit : 0;
}

uint64_t LogTruncator::UsualLogBytes(const ClockReading& now,
                                     const RangeDescriptor& descriptor) const {
  // [C-34] A full member may lack the room for the entries before a drop, but not for a snapshot.
  if (descriptor.dropped() && HasFullPeer(replicas_->context())) return 0;
  return HasDeadMember(now, descriptor) || log_->OutOfSpace() ? options_->log_retain_dead_bytes
                                                              : options_->log_retain_bytes;
}

bool LogTruncator::IsLogTooLong() const {
  // [C-8] Overwrites and deletions can fill a disk with log long before their flush is due.
  if (log_->stats().bytes_live > options_->log_segment_bytes &&
      engine_->BytesAwaitingFlush() > options_->log_segment_bytes / 8 &&
      IsShortOfSpace(replicas_->context())) {
    return true;
  }
  // A flush would not shorten the longer logs.
  uint64_t limit = options_->log_live_bytes_max;
  for (const auto& [range, bytes] : longer_logs_) limit += bytes;
  return log_->stats().bytes_live > limit;
}

// No flush shortens a log that members or the own backlog still need. One in each run would flood
// level 0 with tiny tables, so that a single slow follower would stall the engines of all others.
bool LogTruncator::ShouldFlushForLog(const ClockReading& now) const {
  if (!IsLogTooLong()) return false;
  return log_->stats().bytes_written - log_bytes_at_flush_ >= options_->log_live_bytes_max / 4 ||
         now.boot >= next_small_flush_ || IsShortOfSpace(replicas_->context());
}

bool LogTruncator::HasDeadMember(const ClockReading& now, const RangeDescriptor& descriptor) const {
  for (const auto& member : descriptor.replicas()) {
    const StoreId store(member.store_id());
    if (store == replicas_->store()) continue;
    const Instant heard = std::max(opened_at_, leases_->HeldSupportFrom(store).until.boot);
    if (now.boot >= heard + options_->dead_after) return true;
  }
  return false;
}

}  // namespace rasputin::range
