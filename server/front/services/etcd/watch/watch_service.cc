// See watch_service.h. This file keeps the feeds and the streams, and lets the streams take turns.

#include "server/front/services/etcd/watch/watch_service.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "absl/cleanup/cleanup.h"

namespace rasputin::server {
namespace {

constexpr Duration kFeedTickPeriod = std::chrono::seconds(1);
// A feed outlives its last stream by this much, so that a client that comes back finds its events.
constexpr Duration kFeedKeptFor = std::chrono::seconds(5);
// A step is the examination of one event. One Run sends about 2,000 responses.
constexpr int64_t kWatchRunSteps = 256 << 10;
constexpr int64_t kWatchStreamSteps = 32 << 10;
constexpr int64_t kWatchCloseSteps = 1 << 10;
constexpr size_t kReviewedStreamsMax = 2048;  // A review pauses after this many.
// A node sends at most 2,000 notices of progress a second.
constexpr Duration kWatchNotifyPeriodMin = std::chrono::seconds(5);
constexpr Duration kWatchNotifyPeriodPerWatch = std::chrono::microseconds(500);

CallResult PastDeadline() {
  return {absl::StatusCode::kDeadlineExceeded, "context deadline exceeded", {}, {}};
}

}  // namespace

Task<CallResult> WatchService::Watch(KeyspaceCall call) {
  const CallId id = call.id;
  const Instant deadline = call.deadline;
  WatchStream& stream = *OpenStream(std::move(call));
  const absl::Cleanup close = [this, id] { Close(id); };
  stream.Review(now());  // A client that needs a leader learns at once if there is none.
  Instant notify_at = Instant::max();
  while (!stream.failure().has_value()) {
    if (now().boot >= deadline) co_return PastDeadline();
    if (now().boot >= notify_at) stream.Notify();
    if (now().boot >= notify_at || notify_at == Instant::max()) {
      notify_at = stream.has_notified_watches() ? now().boot + NotifyPeriod() : Instant::max();
    }
    Wake(id);
    // Whoever finds that the stream has failed resumes its call too.
    co_await calls_->AwaitResume(id, std::min(deadline, notify_at));
    stream.Resume();
  }
  co_return *stream.failure();
}

WatchStream* WatchService::OpenStream(KeyspaceCall call) {
  const CallId id = call.id;
  Open& open = open_[id];
  Watched& watched = *(open.watched = FindOrStartFeed(call.keyspace));
  if (watched.collection == nullptr) {
    watched.collection = std::make_shared<const Collection>(std::move(call.collection));
  }
  watched.calls.insert(id);
  watched.used_at = now().boot;
  open.stream = std::make_unique<WatchStream>(std::move(call), watched.collection, &watched.feed,
                                              [this, id] { Wake(id); });
  return open.stream.get();
}

void WatchService::Close(CallId id) {
  Open& open = open_.at(id);
  open.watched->calls.erase(id);
  open.is_closed = true;
  int64_t steps = kWatchCloseSteps;
  if (!open.stream->Dismantle(&steps)) return Wake(id);
  open_.erase(id);
}

Duration WatchService::NotifyPeriod() const {
  const auto watches = static_cast<int64_t>(counters_->subscriptions.watches);
  return std::max(kWatchNotifyPeriodMin, kWatchNotifyPeriodPerWatch * watches);
}

std::shared_ptr<WatchService::Watched> WatchService::FindOrStartFeed(uint64_t keyspace) {
  std::shared_ptr<Watched>& watched = watched_[keyspace];
  if (watched == nullptr) {
    watched =
        std::make_shared<Watched>(now(), WatchContext(options_, counters_, router_, scheduler_,
                                                      dispatcher_, calls_, keyspaces_, keyspace));
    tasks_.Spawn(Tend(keyspace));
  }
  return watched;
}

Task<> WatchService::Tend(uint64_t keyspace) {
  const std::shared_ptr<Watched> watched = watched_.at(keyspace);  // Only this task erases it.
  uint64_t users_stamp = keyspaces_->UsersStamp(keyspace);
  while (true) {
    co_await Sleep(kFeedTickPeriod);
    watched->feed.Tick();
    if (!watched->calls.empty()) watched->used_at = now().boot;
    if (watched->feed.failure().has_value() || now().boot >= watched->used_at + kFeedKeptFor) break;
    const uint64_t earlier_stamp = std::exchange(users_stamp, keyspaces_->UsersStamp(keyspace));
    const bool users_changed = users_stamp != earlier_stamp;
    if (users_changed || WatchStream::NeedsReview(now(), &watched->feed)) {
      co_await ReviewStreams(watched.get(), users_changed);
    }
  }
  watched_.erase(keyspace);
  co_await ReviewStreams(watched.get(), /*wakes=*/false);
}

Task<> WatchService::ReviewStreams(Watched* watched, bool wakes) {
  size_t count = 0;
  for (auto next = watched->calls.begin(); next != watched->calls.end();) {
    const CallId id = *next;
    WatchStream& stream = *open_.at(id).stream;
    stream.Review(now());
    if (stream.failure().has_value()) calls_->Resume(id);
    if (wakes) Wake(id);
    if (++count % kReviewedStreamsMax == 0) co_await Sleep(std::chrono::milliseconds(1));
    next = watched->calls.upper_bound(id);
  }
}

void WatchService::Wake(CallId id) {
  const auto found = open_.find(id);
  if (found != open_.end() && !std::exchange(found->second.is_queued, true)) queue_.push_back(id);
}

bool WatchService::Run() {
  if (!HasWork()) return false;
  for (const auto& [keyspace, watched] : watched_) watched->feed.rows().Run();
  for (int64_t steps = kWatchRunSteps; steps > 0 && !queue_.empty();) {
    const CallId id = queue_.front();
    queue_.pop_front();
    const auto found = open_.find(id);
    if (found == open_.end()) continue;
    found->second.is_queued = false;
    WatchStream& stream = *found->second.stream;
    int64_t left = kWatchStreamSteps;
    if (!found->second.is_closed) {
      stream.Run(&left);
      if (stream.failure().has_value()) calls_->Resume(id);
    } else if (stream.Dismantle(&left)) {
      open_.erase(found);
    } else {
      Wake(id);
    }
    steps -= kWatchStreamSteps - left + 1;
  }
  // After true the front end would call again at once, and the store would not get its turn.
  return queue_.empty();
}

bool WatchService::HasWork() const {
  return !queue_.empty() || std::any_of(watched_.begin(), watched_.end(), [](const auto& entry) {
    return entry.second->feed.rows().HasWork();
  });
}

}  // namespace rasputin::server
