// See log_truncator.h.

#include "range/turn/log_truncator.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <tuple>
#include <utility>

#include "kv/range_state/range_rows.h"
#include "kv/range_state/range_snapshot.h"
#include "range/replica/disk_rules.h"
#include "range/types/descriptor.h"

namespace rasputin::range {
namespace {

using consensus::Index;
using consensus::Instant;

constexpr consensus::Duration kRunInterval = std::chrono::milliseconds(500);
constexpr size_t kRangesPerRun = 128;
// At kRunInterval, one pass over 10,000 ranges would take 39 s. Meanwhile the log would outgrow its
// limit and force a flush in every run.
constexpr consensus::Duration kBusyRunInterval = std::chrono::milliseconds(10);
constexpr consensus::Duration kSmallFlushInterval = std::chrono::seconds(15);
// A range keeps this many times less for a dead member than for one that answers.
constexpr uint64_t kDeadWindowDivisor = 8;
// Void records between the kept ones can triple their room on the disk.
constexpr uint64_t kFreeBytesPerKeptByte = 8;
// `log_live_bytes_max` is fitted to the memory that entries of this size take in the log's index.
constexpr uint64_t kLiveBytesPerEntry = 320;

}  // namespace

LogTruncator::LogTruncator(const StoreOptions* options, kv::Engine* engine,
                           consensus::log::SharedLog* log,
                           const consensus::lease::LeaseTable* leases, ReplicaTable* replicas,
                           AbsorbedRanges* absorbed, OutgoingSnapshots* outgoing,
                           const ClockReading& now)
    : options_(options),
      engine_(engine),
      log_(log),
      leases_(leases),
      replicas_(replicas),
      absorbed_(absorbed),
      receivers_(&outgoing->receivers()),
      opened_at_(now.boot),
      next_run_(now.boot) {
  replicas_->OnDrop([this](Replica* replica) {
    EraseReplica(replica, &dirty_);
    TakeKept(replica->range());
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
  if (kept_.empty() && receivers_->empty()) return absl::OkStatus();
  const LogAmount budget = Budget();
  CutToBudget(budget);
  receivers_->Review(now, budget, [this](const Replica& replica) {
    return WindowBytes(replica, Absences(), /*has_lost_member=*/false, ~uint64_t{0});
  });
  return absl::OkStatus();
}

// Only entries that the engine would still have after a crash may go.
absl::StatusOr<bool> LogTruncator::Truncate(const ClockReading& now, Replica* replica) {
  const RangeId range = replica->range();
  if (!replica->started()) return true;
  absl::StatusOr<kv::AppliedState> flushed = kv::ReadPersistedAppliedState(range.value(), *engine_);
  if (!flushed.ok()) return flushed.status();
  receivers_->AdoptLearners(now, *replica);
  const Index up_to(flushed->index);
  if (up_to >= log_->Start(range).index) CutAndKeep(now, replica, up_to);
  return flushed->index == replica->applied().value() &&
         !receivers_->NeededAfter(range).has_value();
}

void LogTruncator::CutAndKeep(const ClockReading& now, Replica* replica, Index up_to) {
  const RangeId range = replica->range();
  consensus::Core& core = replica->group().core();
  const Index start = log_->Start(range).index;
  const Index held = std::clamp(core.held_by_all(), start, up_to);
  const std::optional<Index> needed = receivers_->NeededAfter(range);
  Kept kept = TakeKept(range);
  kept.has_lost_member &= core.held_by_all() < start;
  Index cut = held;
  Absences absences;
  if (held < up_to) {
    absences = AbsencesOf(now, replica->descriptor());
    const uint64_t window = WindowBytes(*replica, absences, kept.has_lost_member,
                                        log_->BytesBetween(range, held, up_to));
    cut = std::max(held, log_->KeepingBytes(range, up_to, window));
  }
  cut = std::min(cut, needed.value_or(cut));
  if (cut > start) {
    log_->Cut(range, cut);
    ++cuts_;
  }
  if (core.held_by_all() >= up_to && std::exchange(kept.was_long, false)) {
    // Followers learn this only from appends, so those of an idle range would keep their logs.
    core.AnnounceHeldByAll();
    replicas_->Wake(replica);
  }
  if (held == up_to && cut == up_to) return;
  cut = std::max(cut, start);
  kept.amount = {log_->BytesBetween(range, cut, up_to), up_to.value() - cut.value()};
  kept.up_to = up_to;
  kept.has_lost_member |= cut > held;
  kept.was_long |= held < up_to && kept.amount.bytes > options_->log_retain_dead_bytes;
  const bool is_lost = kept.has_lost_member && !absences.has_live_learner;
  kept.claim = needed.has_value() ? Claim::kReceiver
               : is_lost          ? Claim::kLostMember
                                  : Claim::kMember;
  kept_total_.bytes += kept.amount.bytes;
  kept_total_.entries += kept.amount.entries;
  kept_.emplace(range, kept);
}

LogTruncator::Kept LogTruncator::TakeKept(RangeId range) {
  const auto node = kept_.extract(range);
  if (node.empty()) return {};
  kept_total_.bytes -= node.mapped().amount.bytes;
  kept_total_.entries -= node.mapped().amount.entries;
  return node.mapped();
}

// Only the leader knows where a receiver stands. So the window slides, and never starts afresh.
uint64_t LogTruncator::WindowBytes(const Replica& replica, const Absences& absences,
                                   bool has_lost_member, uint64_t lacked_bytes) const {
  const RangeDescriptor& descriptor = replica.descriptor();
  // [C-34] A full member may lack the room for the entries before a drop, but not for a snapshot.
  if (descriptor.dropped() && HasFullPeer(replicas_->context())) return 0;
  if (log_->OutOfSpace()) return options_->log_retain_dead_bytes;
  const bool is_for_dead = absences.has_dead_member && !absences.has_live_learner;
  const uint64_t least = is_for_dead ? options_->log_retain_dead_bytes : options_->log_retain_bytes;
  // A dead member that has lost its place gets a snapshot of a later state, whatever is kept now.
  if (lacked_bytes <= least || descriptor.dropped() || (is_for_dead && has_lost_member)) {
    return least;
  }
  const kv::KeySpan rows =
      kv::SpansOf({descriptor.range_id(), descriptor.start_key(), descriptor.end_key()})[0];
  const uint64_t bytes =
      options_->log_retain_sizes * engine_->ApproximateBytes(rows.begin, rows.end);
  return std::max(least, is_for_dead ? bytes / kDeadWindowDivisor : bytes);
}

LogAmount LogTruncator::Budget() const {
  LogAmount budget{options_->log_kept_bytes_max, options_->log_kept_entries_max};
  // The disk is not asked as long as the least budget is enough.
  if (kept_total_.bytes <= options_->log_retain_bytes && receivers_->empty()) return budget;
  const ReplicaContext& context = replicas_->context();
  const uint64_t free =
      IsShortOfSpace(context) ? 0 : context.ports->directory->FreeBytes().value_or(0);
  budget.bytes =
      std::min(budget.bytes, std::max(free / kFreeBytesPerKeptByte, options_->log_retain_bytes));
  return budget;
}

// A part of what a member lacks is of no use to it. So a few ranges lose all, and not all a little.
void LogTruncator::CutToBudget(const LogAmount& budget) {
  if (kept_total_.ShareOf(budget) <= 1) return;
  std::vector<std::tuple<Claim, double, RangeId>> order;
  for (const auto& [range, kept] : kept_) {
    if (kept.amount.entries > 0)
      order.emplace_back(kept.claim, -kept.amount.ShareOf(budget), range);
  }
  std::sort(order.begin(), order.end());
  for (const auto& [claim, share, range] : order) {
    if (kept_total_.ShareOf(budget) <= 1) return;
    Kept kept = TakeKept(range);
    log_->Cut(range, kept.up_to);
    kept.amount = {};
    kept.has_lost_member = true;
    kept_.emplace(range, kept);
  }
}

bool LogTruncator::IsLogTooLong() const {
  // [C-8] Overwrites and deletions can fill a disk with log long before their flush is due.
  if (log_->stats().bytes_live > options_->log_segment_bytes &&
      engine_->BytesAwaitingFlush() > options_->log_segment_bytes / 8 &&
      IsShortOfSpace(replicas_->context())) {
    return true;
  }
  // A flush would not shorten the kept logs, so only the memory of their entries counts.
  const uint64_t counted = std::min(kept_total_.bytes, kept_total_.entries * kLiveBytesPerEntry);
  return log_->stats().bytes_live > options_->log_live_bytes_max + (kept_total_.bytes - counted);
}

// No flush shortens a log that members or the own backlog still need. One in each run would flood
// level 0 with tiny tables, so that a single slow follower would stall the engines of all others.
bool LogTruncator::ShouldFlushForLog(const ClockReading& now) const {
  if (!IsLogTooLong()) return false;
  return log_->stats().bytes_written - log_bytes_at_flush_ >= options_->log_live_bytes_max / 4 ||
         now.boot >= next_small_flush_ || IsShortOfSpace(replicas_->context());
}

LogTruncator::Absences LogTruncator::AbsencesOf(const ClockReading& now,
                                                const RangeDescriptor& descriptor) const {
  Absences absences;
  for (const auto& member : descriptor.replicas()) {
    const StoreId store(member.store_id());
    if (store == replicas_->store()) continue;
    const Instant heard = std::max(opened_at_, leases_->HeldSupportFrom(store).until.boot);
    const bool is_dead = now.boot >= heard + options_->dead_after;
    absences.has_dead_member |= is_dead;
    absences.has_live_learner |= !is_dead && IsLearner(member);
  }
  return absences;
}

}  // namespace rasputin::range
