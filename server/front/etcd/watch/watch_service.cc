// See watch_service.h. This file keeps the feeds and the streams, and lets the streams take turns.

#include "server/front/etcd/watch/watch_service.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <deque>
#include <map>
#include <set>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "server/front/etcd/watch/keyspace_feed.h"
#include "server/front/etcd/watch/watch_stream.h"

namespace rasputin::server {
namespace {

constexpr Duration kFeedTickPeriod = std::chrono::seconds(1);
// A feed outlives its last stream by this much, so that a client that comes back finds its events.
constexpr Duration kFeedKeptFor = std::chrono::seconds(5);
// A step is the examination of one event. One Run sends about 2,000 responses.
constexpr int64_t kWatchRunSteps = 256 << 10;
constexpr int64_t kWatchStreamSteps = 32 << 10;

class FeedWatchService final : public WatchService {
 public:
  explicit FeedWatchService(Keyspaces* keyspaces) : keyspaces_(keyspaces) {}

  void Start(const ClockReading& now, CallId id, ClientCall call,
             const type::v1::Collection& keyspace) override;
  void Resume(const ClockReading& now, CallId id) override;
  void Cancel(CallId id) override;
  bool Run(const ClockReading& now) override;
  bool HasWork() const override;

 private:
  struct Watched {
    Watched(const ClockReading& now, const WatchContext& context) : feed(now, context) {}

    KeyspaceFeed feed;
    std::set<CallId> calls;
    Instant used_at;
  };
  struct Open {
    std::unique_ptr<WatchStream> stream;
    Watched* watched = nullptr;
    bool is_queued = false;
  };

  void Wake(CallId id);
  void EndIfFailed(CallId id, const WatchStream& stream);
  void TickLater(const ClockReading& now, uint64_t keyspace);
  void Tick(const ClockReading& now, uint64_t keyspace);

  Keyspaces* const keyspaces_;
  std::map<uint64_t, Watched> watched_;     // The key is the keyspace. Only its Tick erases one.
  absl::flat_hash_map<CallId, Open> open_;  // This map is never iterated.
  std::deque<CallId> queue_;
};

void FeedWatchService::Start(const ClockReading& now, CallId id, ClientCall call,
                             const type::v1::Collection& keyspace) {
  const auto [at, is_new] =
      watched_.try_emplace(keyspace.id(), now, WatchContext{keyspaces_, keyspace.id()});
  if (is_new) TickLater(now, at->first);
  Watched& watched = at->second;
  watched.calls.insert(id);
  watched.used_at = now.boot;
  Open& open = open_[id];
  open.watched = &watched;
  open.stream = std::make_unique<WatchStream>(now, id, std::move(call), keyspace, &watched.feed,
                                              [this, id] { Wake(id); });
  Wake(id);
  open.stream->Tick(now);  // A client that needs a leader learns at once if there is none.
}

void FeedWatchService::Resume(const ClockReading& /*now*/, CallId id) {
  const auto found = open_.find(id);
  if (found == open_.end()) return;
  found->second.stream->Resume();
  Wake(id);
}

void FeedWatchService::Cancel(CallId id) {
  const auto found = open_.find(id);
  if (found == open_.end()) return;
  found->second.watched->calls.erase(id);
  open_.erase(found);
}

void FeedWatchService::Wake(CallId id) {
  const auto found = open_.find(id);
  if (found != open_.end() && !std::exchange(found->second.is_queued, true)) queue_.push_back(id);
}

void FeedWatchService::EndIfFailed(CallId id, const WatchStream& stream) {
  if (!stream.failure().has_value()) return;
  keyspaces_->calls().Finish(id, *stream.failure());
  Cancel(id);
}

bool FeedWatchService::Run(const ClockReading& now) {
  if (!HasWork()) return false;
  for (auto& [keyspace, watched] : watched_) watched.feed.rows().Run();
  for (int64_t steps = kWatchRunSteps; steps > 0 && !queue_.empty();) {
    const CallId id = queue_.front();
    queue_.pop_front();
    const auto found = open_.find(id);
    if (found == open_.end()) continue;
    found->second.is_queued = false;
    WatchStream& stream = *found->second.stream;
    int64_t left = kWatchStreamSteps;
    stream.Run(now, &left);
    steps -= kWatchStreamSteps - left;
    EndIfFailed(id, stream);
  }
  // After true the front end would call again at once, and the store would not get its turn.
  return queue_.empty();
}

bool FeedWatchService::HasWork() const {
  return !queue_.empty() || std::any_of(watched_.begin(), watched_.end(), [](const auto& entry) {
    return entry.second.feed.rows().HasWork();
  });
}

void FeedWatchService::TickLater(const ClockReading& now, uint64_t keyspace) {
  keyspaces_->items().dispatcher().After(
      now, kFeedTickPeriod, [this, keyspace](const ClockReading& when) { Tick(when, keyspace); });
}

void FeedWatchService::Tick(const ClockReading& now, uint64_t keyspace) {
  Watched& watched = watched_.at(keyspace);
  for (auto next = watched.calls.begin(); next != watched.calls.end();) {
    const CallId id = *next++;
    WatchStream& stream = *open_.at(id).stream;
    stream.Tick(now);
    EndIfFailed(id, stream);
  }
  watched.feed.Tick(now);
  if (!watched.calls.empty()) watched.used_at = now.boot;
  if (watched.feed.failure().has_value() || now.boot >= watched.used_at + kFeedKeptFor) {
    watched_.erase(keyspace);
  } else {
    TickLater(now, keyspace);
  }
}

}  // namespace

std::unique_ptr<WatchService> NewWatchService(Keyspaces* keyspaces) {
  return std::make_unique<FeedWatchService>(keyspaces);
}

}  // namespace rasputin::server
