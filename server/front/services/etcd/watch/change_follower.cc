// See change_follower.h.

#include "server/front/services/etcd/watch/change_follower.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <iterator>
#include <utility>

#include "server/front/calls/call_status.h"
#include "server/front/services/etcd/link/etcd_errors.h"

namespace rasputin::server {
namespace {

constexpr uint64_t kFollowedBytes = 1 << 20;
// A larger revision is not kept whole; see large_revision.h.
constexpr uint64_t kFollowedRevisionBytesMax = 16 << 20;
constexpr Duration kFollowRetryPause = std::chrono::milliseconds(50);
// The leader is read for this long after the own replica was found to lag.
constexpr Duration kFollowLeaderFor = std::chrono::seconds(8);
// A message costs far more than an event in it. So after waking many watches, the next read waits
// for about as long as their messages take, and brings more events for each.
constexpr uint64_t kUnpacedWatchesMax = 64;
constexpr Duration kPacePerWatch = std::chrono::microseconds(20);
constexpr Duration kPaceMax = std::chrono::milliseconds(25);

}  // namespace

void ChangeFollower::Start(uint64_t position) {
  CHECK(position_ == 0 && position != 0);
  SkipTo(position);
  tasks_.Spawn(Follow());
}

Task<> ChangeFollower::Follow() {
  while (!failure_.has_value()) {
    const Duration pause = co_await ReadNews();
    if (pause > Duration::zero()) co_await scheduler_->Sleep(pause);
  }
}

Task<Duration> ChangeFollower::ReadNews() {
  if (skipped_ == 0) with_previous_ = sink_->WantsPrevious();
  const uint64_t shown = Shown();
  ++counters().reads;
  auto answer = co_await dispatcher_->Ask<storage::v1::KeyspaceAnswer>(NewCall());
  std::optional<std::vector<WatchEvent>> events = DecodeWatchEvents(*answer);
  if (!events.has_value()) {
    answer.response.outcome = range::Outcome::kDataLoss;
    answer.response.message = "a store sent malformed events; watch again";
  }
  if (IsNotExecuted(answer.outcome()) && !answer.wrong_collection) {
    at_leader_until_ = Instant::min();
    co_return kFollowRetryPause;
  }
  if (!answer.ok()) {
    failure_ = ToEtcdResult(ToCallResult(answer, *router_));
    co_return Duration::zero();
  }
  const uint64_t revision = answer->state().revision();
  keyspaces_->Note(keyspace_, answer->state());
  if (answer->refusal() == storage::v1::KEYSPACE_REFUSAL_COMPACTED && revision > position_) {
    SkipTo(revision);
    co_return Duration::zero();
  }
  if (answer->refusal() != storage::v1::KEYSPACE_REFUSAL_UNSPECIFIED) co_return range::kWaitMax;
  if (revision <= position_) {
    // The replica has waited in vain for a revision that existed before it was asked.
    if (revision < shown) at_leader_until_ = scheduler_->now().boot + kFollowLeaderFor;
    co_return Duration::zero();
  }
  const uint64_t woken = Take(*answer, *std::move(events));
  if (woken <= kUnpacedWatchesMax || position_ < revision) co_return Duration::zero();
  co_return std::min<Duration>(kPacePerWatch * static_cast<int64_t>(woken), kPaceMax);
}

RangeCall ChangeFollower::NewCall() const {
  storage::v1::KeyspaceRead read;
  read.set_any_replica(scheduler_->now().boot >= at_leader_until_);
  storage::v1::KeyspaceChangesRead& changes = *read.mutable_changes();
  changes.set_from(position_ + 1);
  changes.set_skipped(skipped_);
  if (is_large_) changes.set_until(position_ + 1);
  changes.set_bytes_wanted(kFollowedBytes);
  changes.set_with_previous(with_previous_);
  changes.set_wait_us(range::kWaitMax / std::chrono::microseconds(1));
  RangeCall call = Keyspaces::NewRead(
      keyspace_, kv::Operation::kKeyspaceChanges, absl::Cord(read.SerializeAsString()),
      scheduler_->now().boot + range::kWaitMax + 2 * options_->attempt_wait);
  call.any_replica = read.any_replica();
  return call;
}

uint64_t ChangeFollower::Take(const storage::v1::KeyspaceAnswer& answer,
                              std::vector<WatchEvent> events) {
  CHECK_GT(answer.revision(), position_);
  skipped_ = answer.skipped();
  if (is_large_) {
    is_large_ = answer.revision() == position_ + 1;
    position_ = answer.revision() - 1;
    sink_->OnLargeRevision(events, /*is_complete=*/!is_large_, with_previous_);
    return 0;
  }
  if (answer.revision() > position_ + 1) partial_bytes_ = 0;
  for (WatchEvent& event : events) {
    if (event.revision == answer.revision()) partial_bytes_ += event.MemoryBytes();
    partial_.push_back(std::move(event));
  }
  uint64_t woken = 0;
  if (const uint64_t through = answer.revision() - 1; through > position_) {
    const auto end = std::partition_point(partial_.begin(), partial_.end(),
                                          [&](const auto& one) { return one.revision <= through; });
    std::vector<WatchEvent> whole(std::make_move_iterator(partial_.begin()),
                                  std::make_move_iterator(end));
    partial_.erase(partial_.begin(), end);
    position_ = through;
    woken = sink_->OnEvents(std::move(whole), through, with_previous_);
  }
  is_large_ = partial_bytes_ > std::min(kFollowedRevisionBytesMax, limits().memory_bytes / 8);
  if (is_large_) {
    partial_bytes_ = 0;
    sink_->OnLargeRevision(std::exchange(partial_, {}), /*is_complete=*/false, with_previous_);
  }
  return woken;
}

void ChangeFollower::SkipTo(uint64_t position) {
  position_ = position;
  partial_.clear();
  partial_bytes_ = 0;
  is_large_ = false;
  skipped_ = 0;
  sink_->OnGap(position);
}

}  // namespace rasputin::server
