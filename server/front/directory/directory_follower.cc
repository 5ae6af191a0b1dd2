// See directory_follower.h.
//
// The pages of a reload are read at different times. That does no harm: the position in the feed is
// taken before the first page, so the feed repeats whatever changed meanwhile.

#include "server/front/directory/directory_follower.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "api/base/random/splitmix64.h"
#include "server/front/directory/meta_client.h"

namespace rasputin::server {

namespace {

constexpr uint32_t kRowsPerRead = 1000;
constexpr Duration kReadDuration = std::chrono::seconds(5);
constexpr int kPeriodsMax = 4;

// Adds up to a tenth, so that nodes that started together do not keep reading at the same time.
Duration WithJitter(Duration wait, uint64_t seed) {
  return wait +
         Duration(wait.count() / 10 * static_cast<int64_t>(api::SplitMix64(seed) % 1000) / 1000);
}

}  // namespace

bool IsBeingCreated(const type::v1::Collection& collection) {
  return !collection.ready() && !collection.dropping() && collection.closed_by() == 0;
}

DirectoryFollower::DirectoryFollower(PartList* parts, const FrontOptions* options,
                                     FrontCounters* counters, api::Router* router, MetaClient* meta)
    : FrontPart(parts),
      options_(options),
      counters_(counters),
      router_(router),
      meta_(meta),
      copy_([this](uint64_t range_id) { return router_->Leader(range_id); }) {
  if (options_->directory_period > Duration::zero()) tasks_.Spawn(Follow());
}

Task<> DirectoryFollower::Follow() {
  const Duration period = options_->directory_period;
  const bool serves_keyspaces = options_->on_keyspaces != nullptr;
  Duration wait = period;
  uint64_t stale_routes_seen = 0;
  while (true) {
    const bool changed = co_await CatchUp();
    has_tried_ = true;
    const bool stale = counters_->stale_routes != stale_routes_seen;
    stale_routes_seen = counters_->stale_routes;
    const bool wanted = changed || serves_keyspaces || subscribers_ > 0 || stale;
    wait = wanted ? period : std::min(wait * 2, period * kPeriodsMax);
    co_await due_.Wait(now().boot + WithJitter(wait, options_->seed ^ reads_));
  }
}

Task<bool> DirectoryFollower::CatchUp() {
  while (true) {
    due_.Lower();
    ++reads_;
    storage::v1::MetaQuery query;
    query.set_changes_after(feed_position_);
    query.set_limit(kRowsPerRead);
    auto result = co_await meta_->Query(std::move(query), now().boot + kReadDuration);
    if (!result.ok()) co_return false;
    read_at_ = now().boot;
    const uint64_t last_change = result->last_change();
    if (result->everything()) {
      const bool reloaded = co_await Reload(std::move(*result));
      // After a partial reload, the next read starts from the beginning.
      feed_position_ = reloaded ? last_change : 0;
      if (reloaded) collections_change_ = last_change;
      co_return reloaded;
    }
    const bool changed = last_change != feed_position_;
    feed_position_ = last_change;
    for (const uint64_t id : result->gone_range_ids()) router_->Forget(id);
    copy_.Apply(*result);
    for (const type::v1::Collection& collection : result->collections()) {
      NoteCollection(collection);
      if (collection.dropping()) collections_.erase(collection.id());
      has_newer_collections_ = true;
    }
    if (result->more()) continue;
    if (std::exchange(has_newer_collections_, false)) collections_change_ = last_change;
    co_return changed;
  }
}

void DirectoryFollower::NoteCollection(const type::v1::Collection& collection) {
  collections_[collection.id()] = collection;
  if (IsBeingCreated(collection)) {
    creations_.emplace(collection.id(), now().boot);
  } else {
    creations_.erase(collection.id());
  }
}

// The time ends with the last read, so a node that is cut off suspects nothing.
std::set<uint64_t> DirectoryFollower::ListStuckCreations() const {
  constexpr Duration kCreationStuckAfter = std::chrono::seconds(30);
  std::set<uint64_t> ids;
  for (const auto& [id, since] : creations_) {
    if (read_at_ >= since + kCreationStuckAfter) ids.insert(id);
  }
  return ids;
}

storage::v1::KnownCollections DirectoryFollower::ListCollections() const {
  storage::v1::KnownCollections known;
  known.set_change(collections_change_);
  for (const auto& [id, collection] : collections_) {
    if (collection.ready() && !collection.dropping()) *known.add_collections() = collection;
  }
  return known;
}

Task<bool> DirectoryFollower::Reload(storage::v1::MetaQueryResult page) {
  DirectoryCopy::Ranges ranges;
  while (true) {
    for (const auto& range : page.ranges()) {
      type::v1::RangeDescriptor& known = ranges[range.range_id()];
      if (known.generation() <= range.generation()) known = range;
    }
    const std::optional<std::string> from = MetaClient::NextKey(page);
    if (!from.has_value()) break;
    auto next = co_await meta_->ReadRanges(*from, now().boot + kReadDuration);
    if (!next.ok()) co_return false;
    page = std::move(*next);
  }
  const auto stores = co_await meta_->ReadStores(now().boot + kReadDuration);
  if (!stores.ok()) co_return false;
  copy_.Replace(std::exchange(ranges, {}), *stores);

  // The missed changes may include a dropped collection, so the router's collections are replaced.
  // One that is not listed is looked up by name when a client asks for it.
  const auto collections = co_await meta_->ReadCollections(now().boot + kReadDuration);
  if (!collections.ok()) co_return false;
  router_->ForgetCollections();
  collections_.clear();
  for (const type::v1::Collection& one : *collections) NoteCollection(one);
  std::erase_if(creations_, [this](const auto& one) { return !collections_.contains(one.first); });
  storage::v1::MetaQueryResult all;
  all.mutable_collections()->Add(collections->begin(), collections->end());
  meta_->Learn(all);
  co_return true;
}

}  // namespace rasputin::server
