// See retention_keeper.h.

#include "server/front/history/retention_keeper.h"

#include <chrono>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "api/restores/closed_name.h"
#include "server/front/directory/meta_client.h"
#include "server/front/history/range_closer.h"
#include "server/front/tasks/waits.h"

namespace rasputin::server {

using type::v1::Collection;

namespace {

// Checking in slices keeps the turns short.
constexpr int kRangesPerSlice = 128;
constexpr Duration kSlicePause = std::chrono::milliseconds(10);
constexpr Duration kRepairDuration = std::chrono::seconds(10);

uint64_t RetentionOf(const Collection& collection) {
  return collection.options().history_retention_ms();
}

}  // namespace

RetentionKeeper::RetentionKeeper(PartList* parts, const FrontOptions* options, StorePort* store,
                                 api::Router* router, MetaClient* meta, RangeCloser* closer)
    : FrontPart(parts),
      options_(options),
      store_(store),
      router_(router),
      meta_(meta),
      closer_(closer) {
  if (options_->history.retention_period > Duration::zero()) tasks_.Spawn(KeepChecking());
}

Task<RangeAnswer> RetentionKeeper::Apply(Collection collection, Instant deadline) {
  return Shield(&tasks_, Spread(std::move(collection), deadline));
}

Task<RangeAnswer> RetentionKeeper::Spread(Collection collection, Instant deadline) {
  while (true) {
    RangeCloser::Request request;
    request.retention_ms = RetentionOf(collection);
    const auto closed = co_await closer_->CloseCollection(collection.id(), request, deadline);
    if (!closed.ok()) co_return closed;
    // These commands may have overtaken those of a later update.
    const auto newest = co_await meta_->ReadCollection(api::ServedName(collection), deadline);
    if (newest->id() != collection.id()) co_return newest;
    if (RetentionOf(*newest) == RetentionOf(collection)) co_return RangeAnswer();
    collection = *newest;
  }
}

Task<> RetentionKeeper::KeepChecking() {
  while (true) {
    std::vector<LedRange> unchecked = store_->ListLed(now());
    for (int checked = 0; !unchecked.empty(); ++checked) {
      if (checked > 0 && checked % kRangesPerSlice == 0) co_await Sleep(kSlicePause);
      Check(unchecked.back().range);
      unchecked.pop_back();
    }
    co_await Sleep(options_->history.retention_period);
  }
}

// The cache only raises the suspicion. Trusting a stale one would throw history away.
void RetentionKeeper::Check(RangeId range) {
  const std::optional<ReplicaSummary> replica = store_->FindReplica(now(), range);
  if (!replica.has_value() || replica->descriptor.dropped()) return;
  const uint64_t id = replica->descriptor.collection_id();
  const std::string* name = router_->CollectionName(id);
  const Collection* cached = name == nullptr ? nullptr : router_->FindCollection(*name);
  const uint64_t present_ms = replica->versions.retention_ms;
  if (cached == nullptr) return;
  // [T-121] A retention from before an upgrade has not begun a change index.
  const bool lacks_index = present_ms != 0 && !replica->versions.has_change_index &&
                           cached->type() == type::v1::COLLECTION_TYPE_KV && closer_->Indexes();
  if (RetentionOf(*cached) == present_ms && !lacks_index) return;
  if (repairing_.insert(id).second) tasks_.Spawn(Repair(*cached, lacks_index ? 0 : present_ms));
}

Task<> RetentionKeeper::Repair(Collection cached, uint64_t present_ms) {
  const Instant deadline = now().boot + kRepairDuration;
  const auto newest = co_await meta_->ReadCollection(api::ServedName(cached), deadline);
  if (newest->id() == cached.id() && RetentionOf(*newest) != present_ms) {
    co_await Spread(*newest, deadline);
  }
  repairing_.erase(cached.id());
}

}  // namespace rasputin::server
