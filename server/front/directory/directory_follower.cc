// See directory_follower.h.
//
// The pages of a reload are read at different times. That does no harm: the position in the feed is
// taken before the first page, so the feed repeats whatever changed meanwhile.

#include "server/front/directory/directory_follower.h"

#include <algorithm>
#include <utility>

namespace rasputin::server {

using range::Outcome;

namespace {

constexpr uint32_t kRowsPerRead = 1000;
constexpr Duration kReadDuration = std::chrono::seconds(5);
constexpr int kPeriodsMax = 4;

// Adds up to a tenth, so that nodes that started together do not keep reading at the same time.
Duration WithJitter(Duration wait, uint64_t seed) {
  seed = (seed + 0x9e3779b97f4a7c15) * 0xbf58476d1ce4e5b9;
  seed = (seed ^ (seed >> 31)) * 0x94d049bb133111eb;
  return wait + Duration(wait.count() / 10 * static_cast<int64_t>((seed >> 40) % 1000) / 1000);
}

}  // namespace

DirectoryFollower::DirectoryFollower(const FrontOptions& options, MetaClient* meta,
                                     Dispatcher* dispatcher, client::Router* router,
                                     const FrontCounters* counters)
    : period_(options.directory_period),
      seed_(options.seed),
      serves_keyspaces_(options.on_keyspaces != nullptr),
      meta_(meta),
      dispatcher_(dispatcher),
      router_(router),
      counters_(counters),
      copy_([router](uint64_t range_id) { return router->Leader(range_id); }),
      due_(period_ > Duration::zero()),
      wait_(period_) {}

bool DirectoryFollower::Run(const ClockReading& now) {
  if (!HasWork()) return false;
  Read(now);
  return true;
}

void DirectoryFollower::Read(const ClockReading& now) {
  due_ = false;
  busy_ = true;
  ++reads_;
  storage::v1::MetaQuery query;
  query.set_changes_after(feed_position_);
  query.set_limit(kRowsPerRead);
  meta_->Query(
      now, query, now.boot + kReadDuration,
      [this](const ClockReading& when, RangeAnswer answer, storage::v1::MetaQueryResult result) {
        OnRead(when, answer.response.outcome == Outcome::kOk, result);
      });
}

void DirectoryFollower::OnRead(const ClockReading& now, bool succeeded,
                               const storage::v1::MetaQueryResult& result) {
  if (!succeeded) return ScheduleRead(now, false);
  const bool changed = result.last_change() != feed_position_;
  feed_position_ = result.last_change();
  if (result.everything()) {
    reloaded_.clear();
    CollectRanges(result);
    const std::string next = MetaClient::NextKey(result);
    return next.empty() ? ReadStores(now) : ReadRangesFrom(now, next);
  }
  for (const uint64_t id : result.gone_range_ids()) router_->Forget(id);
  copy_.Apply(result);
  if (result.more()) return Read(now);
  ScheduleRead(now, changed);
}

void DirectoryFollower::ReadRangesFrom(const ClockReading& now, const std::string& from) {
  MetaClient::RangeWalk walk;
  walk.from = from;
  walk.read_duration = kReadDuration;
  walk.page = [this](const ClockReading&, const storage::v1::MetaQueryResult& page) {
    CollectRanges(page);
    return true;
  };
  walk.done = [this](const ClockReading& when, const RangeAnswer& answer) {
    if (answer.response.outcome != Outcome::kOk) return AbortReload(when);
    ReadStores(when);
  };
  meta_->WalkRanges(now, std::move(walk));
}

void DirectoryFollower::CollectRanges(const storage::v1::MetaQueryResult& page) {
  for (const auto& range : page.ranges()) {
    type::v1::RangeDescriptor& known = reloaded_[range.range_id()];
    if (known.generation() <= range.generation()) known = range;
  }
}

void DirectoryFollower::ReadStores(const ClockReading& now) {
  meta_->ReadStores(now, now.boot + kReadDuration,
                    [this](const ClockReading& when, const RangeAnswer& answer,
                           const std::vector<type::v1::StoreDescriptor>& stores) {
                      if (answer.response.outcome != Outcome::kOk) return AbortReload(when);
                      copy_.Replace(std::exchange(reloaded_, {}), stores);
                      ReadCollections(when);
                    });
}

// The missed changes may include a dropped collection, so the router's collections are replaced.
// One that is not listed is looked up by name when a client asks for it.
void DirectoryFollower::ReadCollections(const ClockReading& now) {
  meta_->ReadCollections(now, now.boot + kReadDuration,
                         [this](const ClockReading& when, const RangeAnswer& answer,
                                const std::vector<type::v1::Collection>& collections) {
                           if (answer.response.outcome != Outcome::kOk) return AbortReload(when);
                           router_->ForgetCollections();
                           storage::v1::MetaQueryResult all;
                           *all.mutable_collections() = {collections.begin(), collections.end()};
                           meta_->Learn(all);
                           ScheduleRead(when, true);
                         });
}

void DirectoryFollower::AbortReload(const ClockReading& now) {
  feed_position_ = 0;
  ScheduleRead(now, false);
}

void DirectoryFollower::ScheduleRead(const ClockReading& now, bool changed) {
  busy_ = false;
  has_tried_ = true;
  const uint64_t stale = counters_->stale_routes;
  const bool wanted =
      changed || serves_keyspaces_ || subscribers_ > 0 || stale != stale_routes_seen_;
  stale_routes_seen_ = stale;
  wait_ = wanted ? period_ : std::min(wait_ * 2, period_ * kPeriodsMax);
  dispatcher_->After(now, WithJitter(wait_, seed_ ^ reads_),
                     [this, reads = reads_](const ClockReading&) { due_ |= reads == reads_; });
}

}  // namespace rasputin::server
