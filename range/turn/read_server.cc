// See read_server.h.

#include "range/turn/read_server.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "range/turn/read_permits.h"

namespace rasputin::range {
namespace {

using consensus::Instant;

constexpr consensus::Duration kRetryInterval = std::chrono::milliseconds(10);

}  // namespace

ReadServer::ReadServer(Clock* clock, ReplicaTable* replicas, Outbox* outbox)
    : clock_(clock), replicas_(replicas), outbox_(outbox) {
  replicas_->OnDrop([this](Replica* replica) {
    EraseReplica(replica, &reading_);
    held_.Forget(replica, outbox_->answers());
    RevokeReadPermit(replica);
    permitted_.erase(replica->range());
  });
}

absl::Status ReadServer::Serve(const ClockReading& now) {
  replicas_->context().read_jobs.AdmitQueued();
  for (Replica* replica : held_.Release(now, outbox_->answers())) {
    Enqueue(replica);
    replicas_->Wake(replica);
  }
  const RangeId last = std::exchange(filled_by_, RangeId());
  if (reading_.empty()) return absl::OkStatus();
  std::sort(reading_.begin(), reading_.end(),
            [](const Replica* a, const Replica* b) { return a->range() < b->range(); });
  reading_.erase(std::unique(reading_.begin(), reading_.end()), reading_.end());
  const auto was_served = [last](const Replica* replica) { return replica->range() <= last; };
  std::rotate(reading_.begin(), std::partition_point(reading_.begin(), reading_.end(), was_served),
              reading_.end());
  std::vector<ReadAnswer> done;
  uint64_t bytes = 0;
  for (Replica* replica : reading_) {
    const uint64_t closes = replicas_->context().closes_on_demand;
    const size_t first = done.size();
    absl::Status status = replica->reader().ExecuteReads(now, &done, outbox_->answers(), &bytes);
    if (!status.ok()) return status;
    if (bytes >= ReplicaReader::kTurnBytesMax && !filled_by_.IsSet()) filled_by_ = replica->range();
    for (size_t i = first; i < done.size(); ++i) done[i].replica = replica;
    // A close must be logged, and a read that now waits for a lock needs a timer.
    if (replicas_->context().closes_on_demand != closes ||
        replica->lock_waits().due() < replica->scheduled) {
      replicas_->Wake(replica);
    }
  }
  const ClockReading after = done.empty() ? now : clock_->Now();
  for (ReadAnswer& read : done) {
    Replica& replica = *read.replica;
    const Request& request = read.pending.request;
    const bool same_range = read.generation.value() == replica.descriptor().generation();
    if (same_range && (!read.by_lease || replica.group().core().MayServeRead(after))) {
      replica.reader().RecordRead(now, after, read);
      if (read.by_lease && kv::HasTrait(request.operation, kv::Trait::kEarnsPermit)) {
        GrantReadPermit(now, request, replicas_->context(), &replica);
        permitted_[replica.range()] = &replica;
      }
      if (kv::HasTrait(request.operation, kv::Trait::kAwaitsNews) && held_.Hold(now, &read))
        continue;
      outbox_->answers()->push_back(std::move(read.answer));
    } else if (same_range) {
      replica.reader().Requeue(now, std::move(read));
      replicas_->Wake(&replica);
    } else {
      outbox_->answers()->push_back({request.completion, replicas_->Mismatch(request)});
    }
  }
  reading_.erase(
      std::remove_if(reading_.begin(), reading_.end(),
                     [](const Replica* replica) { return !replica->reader().HasReads(); }),
      reading_.end());
  return absl::OkStatus();
}

void ReadServer::OnLeasesChanged(const ClockReading& now) {
  std::erase_if(permitted_, [&now](const auto& one) { return !ExtendReadPermit(now, one.second); });
}

Instant ReadServer::NextDeadline() const {
  if (replicas_->context().read_jobs.CanAdmitQueued()) return Instant::min();
  if (reading_.empty()) return held_.NextDeadline();
  if (filled_by_.IsSet()) return Instant::min();
  return std::min<Instant>(held_.NextDeadline(), replicas_->context().turn_began + kRetryInterval);
}

}  // namespace rasputin::range
