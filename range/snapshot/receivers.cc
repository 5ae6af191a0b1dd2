// See receivers.h.

#include "range/snapshot/receivers.h"

#include <algorithm>
#include <iterator>

#include "range/snapshot/snapshot_format.h"
#include "range/types/descriptor.h"
#include "range/types/health.h"

namespace rasputin::range {
namespace {

using consensus::Index;
using consensus::Instant;
using consensus::MemberProgress;

std::optional<MemberProgress> ProgressOfReceiver(const ClockReading& now, const Replica& replica,
                                                 ReplicaId member) {
  for (const MemberProgress& progress : replica.group().core().ListProgress(now)) {
    if (progress.id == member) return progress;
  }
  return std::nullopt;
}

}  // namespace

double LogAmount::ShareOf(const LogAmount& whole) const {
  const auto ratio = [](uint64_t part, uint64_t all) {
    return static_cast<double>(part) / static_cast<double>(std::max<uint64_t>(all, 1));
  };
  return std::max(ratio(bytes, whole.bytes), ratio(entries, whole.entries));
}

Receivers::Receiver Receivers::NewReceiver(Instant now, RangeId range, Index position) const {
  Receiver receiver;
  receiver.position = position;
  receiver.moved_at = receiver.measured_at = now;
  receiver.measured_last = log_->Last(range).index;
  return receiver;
}

void Receivers::OnCopying(Instant now, RangeId range, ReplicaId member, Index position,
                          uint64_t bytes) {
  const auto [found, is_new] = receivers_.try_emplace({range, member});
  Receiver& receiver = found->second;
  if (is_new || !receiver.is_copying) receiver = NewReceiver(now, range, position);
  receiver.is_copying = true;
  if (std::exchange(receiver.copied_bytes, bytes) < bytes) {
    receiver.moved_at = now;
    receiver.has_moved = true;
  }
  // The budget has taken its entries, so nothing would be gained by keeping later ones.
  if (position < log_->Start(range).index) receivers_.erase(found);
}

void Receivers::OnCopyEnded(Instant now, RangeId range, ReplicaId member, bool installed) {
  const auto found = receivers_.find({range, member});
  if (found == receivers_.end()) return;
  found->second.is_copying = false;
  found->second.moved_at = now;
  if (installed) return;
  receivers_.erase(found);
  limits_.erase(range);
}

void Receivers::AdoptLearners(const ClockReading& now, const Replica& replica) {
  const RangeId range = replica.range();
  for (const auto& member : replica.descriptor().replicas()) {
    if (!IsLearner(member)) continue;
    const auto progress = ProgressOfReceiver(now, replica, ReplicaId(member.replica_id()));
    if (!progress.has_value() || !progress->supported || progress->needs_snapshot ||
        progress->caught_up || progress->match < log_->Start(range).index) {
      continue;
    }
    receivers_.try_emplace({range, progress->id}, NewReceiver(now.boot, range, progress->match));
  }
}

void Receivers::Forget(RangeId range) {
  receivers_.erase(receivers_.lower_bound({range, ReplicaId()}),
                   receivers_.lower_bound({range.Next(), ReplicaId()}));
  limits_.erase(range);
}

std::vector<CopyReport::Copy> Receivers::ListAdvancing(Instant now) const {
  std::vector<CopyReport::Copy> copies;
  for (const auto& [name, receiver] : receivers_) {
    const auto [range, id] = name;
    const Instant stalls_at = receiver.moved_at + kSnapshotTimeoutLeases * options_->lease_duration;
    const auto* member = FindReplica(replicas_->Find(range)->descriptor(), id);
    if (member == nullptr || !receiver.has_moved || now >= stalls_at) continue;
    copies.push_back({range, StoreId(member->store_id()), receiver.copied_bytes});
  }
  return copies;
}

std::optional<Index> Receivers::NeededAfter(RangeId range) const {
  std::optional<Index> needed;
  for (auto it = receivers_.lower_bound({range, ReplicaId()});
       it != receivers_.end() && it->first.first == range; ++it) {
    needed = std::min(needed.value_or(it->second.position), it->second.position);
  }
  return needed;
}

void Receivers::Review(const ClockReading& now, const LogAmount& budget, WindowBytes window_bytes) {
  for (auto it = receivers_.begin(); it != receivers_.end();) {
    const auto [range, member] = it->first;
    const Replica& replica = *replicas_->Find(range);
    Receiver& receiver = it->second;
    bool stays = receiver.position >= log_->Start(range).index;
    if (stays && now.boot >= receiver.measured_at + kInterval) {
      stays = Measure(now.boot, replica, ProgressOfReceiver(now, replica, member), window_bytes,
                      &receiver);
    }
    it = stays ? std::next(it) : receivers_.erase(it);
  }
  SetLimits(now, budget);
}

bool Receivers::Measure(Instant now, const Replica& replica,
                        const std::optional<MemberProgress>& progress, WindowBytes window_bytes,
                        Receiver* receiver) const {
  const RangeId range = replica.range();
  const Index last = log_->Last(range).index;
  uint64_t taken = receiver->copied_bytes - receiver->measured_copied_bytes;
  if (receiver->is_copying) {
    receiver->is_losing |= LagOf(range, receiver->position).bytes > window_bytes(replica) / 2;
  } else {
    if (!progress.has_value() || progress->needs_snapshot) return false;
    // The core counts entries, and a few large ones may be much.
    if (progress->caught_up && progress->match >= receiver->measured_last) return false;
    if (progress->match > receiver->position) {
      taken += log_->BytesBetween(range, receiver->position, progress->match);
      receiver->position = progress->match;
      receiver->moved_at = now;
      receiver->has_moved = true;
    }
    if (now >= receiver->moved_at + kSnapshotTimeoutLeases * options_->lease_duration) return false;
    const uint64_t written = log_->BytesBetween(range, receiver->measured_last, last);
    receiver->is_losing |= receiver->was_replaying && 4 * written > 3 * taken;
    receiver->was_replaying = receiver->moved_at == now;
  }
  const std::chrono::duration<double> interval = now - std::exchange(receiver->measured_at, now);
  receiver->bytes_per_second = static_cast<double>(taken) / interval.count();
  receiver->measured_last = last;
  receiver->measured_copied_bytes = receiver->copied_bytes;
  return true;
}

void Receivers::SetLimits(const ClockReading& now, const LogAmount& budget) {
  limits_.clear();
  LogAmount lags;
  for (const auto& [name, receiver] : receivers_) {
    const LogAmount lag = LagOf(name.first, receiver.position);
    lags.bytes += lag.bytes;
    lags.entries += lag.entries;
  }
  // This falls from 1 to 0 in the second half of the budget.
  const double room = std::min(1.0, 2 * (1 - lags.ShareOf(budget)));
  const auto lowest = static_cast<double>(options_->copy_paced_bytes_per_second_min);
  for (const auto& [name, receiver] : receivers_) {
    const auto [range, member] = name;
    if (!receiver.is_losing && room == 1) continue;
    // A receiver that is dead, stuck or hopelessly slow gains nothing from slower writers.
    if (receiver.bytes_per_second < 2 * lowest) continue;
    const Replica& replica = *replicas_->Find(range);
    const auto progress = ProgressOfReceiver(now, replica, member);
    if (!progress.has_value() || !progress->supported) continue;
    const StoreId store = replica.group().core().configuration().Find(member)->store;
    if (IsSick(replicas_->context().health.OfPeer(store).fitness)) continue;
    const WriteLimit limit{store, std::max(lowest, room * receiver.bytes_per_second / 2)};
    WriteLimit& set = limits_.try_emplace(range, limit).first->second;
    if (limit.bytes_per_second < set.bytes_per_second) set = limit;
  }
}

LogAmount Receivers::LagOf(RangeId range, Index position) const {
  const Index last = std::max(log_->Last(range).index, position);
  return {log_->BytesBetween(range, position, last), last.value() - position.value()};
}

}  // namespace rasputin::range
