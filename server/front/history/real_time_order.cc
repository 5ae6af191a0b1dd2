// See real_time_order.h.

#include "server/front/history/real_time_order.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "server/front/directory/meta_client.h"
#include "server/front/history/version_time.h"
#include "server/front/tasks/waits.h"

namespace rasputin::server {

using range::Outcome;
using type::v1::Collection;

namespace {

// A read may close a range this far ahead of its clock [T-2]. A version that is further ahead comes
// from a wrong clock, which must cost only the order.
constexpr Duration kAheadMax = std::chrono::seconds(1);
constexpr Duration kOptionsReadDuration = std::chrono::seconds(5);
constexpr Duration kReadPause = std::chrono::milliseconds(200);
constexpr Duration kTellPause = std::chrono::milliseconds(20);

}  // namespace

RealTimeOrder::RealTimeOrder(PartList* parts, const FrontOptions* options, StorePort* store,
                             api::Router* router, Dispatcher* dispatcher, MetaClient* meta)
    : FrontPart(parts),
      options_(options),
      store_(store),
      router_(router),
      dispatcher_(dispatcher),
      meta_(meta),
      default_unknown_(options_->directory_period > Duration::zero()) {
  if (default_unknown_) tasks_.Spawn(ReadDefault());
}

bool RealTimeOrder::AppliesTo(uint64_t collection_id) const {
  const std::string* name = router_->CollectionName(collection_id);
  const Collection* collection = name == nullptr ? nullptr : router_->FindCollection(*name);
  return collection == nullptr || AppliesTo(*collection);
}

Duration RealTimeOrder::WaitFor(const ClockReading& now, uint64_t version) const {
  const Duration distance = options_->history.clock_distance_max;
  return std::min(TimeBetween(store_->ClockVersion(now), version + VersionsIn(distance) + 1),
                  kAheadMax + 2 * distance);
}

Task<> RealTimeOrder::WhenPast(uint64_t version) {
  const Duration wait = WaitFor(now(), version);
  if (wait > Duration::zero()) co_await Sleep(wait);
}

uint64_t RealTimeOrder::Latest(const ClockReading& now) const {
  return store_->ClockVersion(now) + VersionsIn(options_->history.clock_distance_max);
}

Task<> RealTimeOrder::Announce(Collection collection, Instant deadline) {
  const Instant until = std::min(deadline, now().boot + options_->status_wait);
  const absl::Cord news(collection.SerializeAsString());
  std::vector<Task<bool>> tellings;
  for (const auto& store : router_->Stores()) {
    tellings.push_back(Tell(StoreId(store.store_id()), news, until));
  }
  if (tellings.empty()) co_return;
  co_await Shield(&tasks_, WhenAll(scheduler_, std::move(tellings)));
  if (!collection.options().real_time_order()) co_return;
  co_await SleepUntil(std::min(deadline, now().boot + options_->history.permit_duration));
}

Task<bool> RealTimeOrder::Tell(StoreId store, absl::Cord collection, Instant until) {
  RangeCall call;
  call.kind = ForwardKind::kCollectionChanged;
  call.store = store;
  call.body = std::move(collection);
  call.repeatable = true;
  call.deadline = until;
  Backoff pauses(scheduler_, kTellPause, kTellPause);
  for (bool has_time = true; has_time;) {
    const RangeAnswer told = co_await dispatcher_->Send(call);
    if (told.ok()) co_return true;
    has_time = co_await pauses.Wait(until);
  }
  co_return false;
}

// The store reads the collection instead of taking it over, because the message may be late.
range::Response RealTimeOrder::OnAnnounced(const absl::Cord& body) {
  Collection told;
  if (!told.ParseFromString(std::string(body))) return range::Refuse(Outcome::kInvalidArgument, "");
  const Collection* known = router_->FindCollection(told.name());
  if (known != nullptr && known->options().real_time_order() == told.options().real_time_order()) {
    return {};
  }
  tasks_.Spawn(Read(told.name()));
  return range::Refuse(Outcome::kFailedPrecondition, "");
}

Task<bool> RealTimeOrder::Read(std::string name) {
  const auto read =
      co_await meta_->ReadCollection(std::move(name), now().boot + kOptionsReadDuration);
  co_return read.ok();
}

Task<> RealTimeOrder::ReadDefault() {
  while (true) {
    const bool known = co_await Read("");
    if (known) break;
    co_await Sleep(kReadPause);
  }
  default_unknown_ = false;
}

}  // namespace rasputin::server
