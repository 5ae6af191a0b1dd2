// See watch_service.h. This file keeps the feeds and the streams, and lets the streams take turns.

#include "server/front/etcd/watch/watch_service.h"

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

}  // namespace

Task<CallResult> WatchService::Watch(KeyspaceCall call) {
  const CallId id = call.id;
  const std::shared_ptr<Watched> watched = FindOrStartFeed(call.keyspace);
  WatchStream stream(now(), std::move(call), &watched->feed, [this, id] { Wake(id); });
  watched->calls.insert(id);
  watched->used_at = now().boot;
  open_[id].stream = &stream;
  const absl::Cleanup close = [&] {
    watched->calls.erase(id);
    open_.erase(id);
  };
  stream.Tick(now());  // A client that needs a leader learns at once if there is none.
  while (!stream.failure().has_value()) {
    Wake(id);
    // Whoever finds that the stream has failed resumes its call too.
    co_await calls_->AwaitResume(id);
    stream.Resume();
  }
  co_return *stream.failure();
}

std::shared_ptr<WatchService::Watched> WatchService::FindOrStartFeed(uint64_t keyspace) {
  std::shared_ptr<Watched>& watched = watched_[keyspace];
  if (watched == nullptr) {
    watched = std::make_shared<Watched>(now(), WatchContext(*this, keyspaces_, keyspace));
    tasks_.Spawn(Tend(keyspace));
  }
  return watched;
}

Task<> WatchService::Tend(uint64_t keyspace) {
  Watched& watched = *watched_.at(keyspace);  // Only this task erases it.
  do {
    co_await Sleep(kFeedTickPeriod);
    for (const CallId id : watched.calls) {
      WatchStream& stream = *open_.at(id).stream;
      stream.Tick(now());
      if (stream.failure().has_value()) calls_->Resume(id);
    }
    watched.feed.Tick();
    if (!watched.calls.empty()) watched.used_at = now().boot;
  } while (!watched.feed.failure().has_value() && now().boot < watched.used_at + kFeedKeptFor);
  watched_.erase(keyspace);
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
    stream.Run(&left);
    steps -= kWatchStreamSteps - left;
    if (stream.failure().has_value()) calls_->Resume(id);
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
