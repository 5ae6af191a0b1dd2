// See real_time_order.h.

#include "server/front/history/real_time_order.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "range/types/formats.h"
#include "server/front/history/version_time.h"

namespace rasputin::server {

using range::Outcome;
using type::v1::Collection;

namespace {

// A read may close a range this far ahead of its clock [T-2]. A version that is further ahead comes
// from a wrong clock, which must cost only the order.
constexpr Duration kAheadMax = std::chrono::seconds(1);
constexpr Duration kReadDuration = std::chrono::seconds(5);
constexpr Duration kReadPause = std::chrono::milliseconds(200);
constexpr Duration kTellPause = std::chrono::milliseconds(20);

}  // namespace

struct RealTimeOrder::Announcement {
  Collection collection;
  Instant tell_until;
  Instant deadline;
  Dispatcher::Timer done;
  size_t untold = 0;
};

RealTimeOrder::RealTimeOrder(const FrontOptions* options, StorePort* store,
                             const ClusterVersion* cluster_version, MetaClient* meta,
                             Dispatcher* dispatcher, const client::Router* router)
    : options_(options),
      store_(store),
      meta_(meta),
      dispatcher_(dispatcher),
      router_(router),
      default_unknown_(options->directory_period > Duration::zero() &&
                       cluster_version->in_force() >= range::kTransactionsClusterVersion) {}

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

void RealTimeOrder::WhenPast(const ClockReading& now, uint64_t version, Dispatcher::Timer then) {
  const Duration wait = WaitFor(now, version);
  if (wait == Duration::zero()) return then(now);
  dispatcher_->After(now, wait, std::move(then));
}

uint64_t RealTimeOrder::Latest(const ClockReading& now) const {
  return store_->ClockVersion(now) + VersionsIn(options_->history.clock_distance_max);
}

void RealTimeOrder::Announce(const ClockReading& now, const Collection& collection,
                             Instant deadline, Dispatcher::Timer done) {
  const auto stores = router_->Stores();
  if (stores.empty()) return done(now);
  const auto news = std::make_shared<Announcement>(
      Announcement{collection, std::min(deadline, now.boot + options_->status_wait), deadline,
                   std::move(done), stores.size()});
  for (const auto& store : stores) Tell(now, news, StoreId(store.store_id()));
}

void RealTimeOrder::Tell(const ClockReading& now, const std::shared_ptr<Announcement>& news,
                         StoreId store) {
  RangeCall call;
  call.kind = ForwardKind::kCollectionChanged;
  call.store = store;
  call.body = absl::Cord(news->collection.SerializeAsString());
  call.repeatable = true;
  call.deadline = news->tell_until;
  dispatcher_->Send(
      now, std::move(call), [this, news, store](const ClockReading& when, const RangeAnswer& told) {
        if (told.response.outcome != Outcome::kOk && when.boot + kTellPause < news->tell_until) {
          return dispatcher_->After(
              when, kTellPause,
              [this, news, store](const ClockReading& later) { Tell(later, news, store); });
        }
        if (--news->untold > 0) return;
        if (!news->collection.options().real_time_order()) return news->done(when);
        dispatcher_->After(when,
                           std::min(options_->history.permit_duration, news->deadline - when.boot),
                           news->done);
      });
}

// The store reads the collection instead of taking it over, because the message may be late.
range::Response RealTimeOrder::OnAnnounced(const ClockReading& now, const absl::Cord& body) {
  range::Response response;
  Collection told;
  if (!told.ParseFromString(std::string(body))) {
    response.outcome = Outcome::kInvalidArgument;
    return response;
  }
  const Collection* known = router_->FindCollection(told.name());
  if (known != nullptr && known->options().real_time_order() == told.options().real_time_order()) {
    return response;
  }
  dispatcher_->After(now, Duration::zero(), [this, name = told.name()](const ClockReading& when) {
    meta_->ReadCollection(when, name, when.boot + kReadDuration,
                          [](const ClockReading&, const RangeAnswer&, const Collection&) {});
  });
  response.outcome = Outcome::kFailedPrecondition;
  return response;
}

void RealTimeOrder::ReadDefault(const ClockReading& now) {
  reading_ = true;
  meta_->ReadCollection(
      now, "", now.boot + kReadDuration,
      [this](const ClockReading& when, const RangeAnswer& answer, const Collection&) {
        default_unknown_ = answer.response.outcome != Outcome::kOk;
        if (!default_unknown_) return;
        dispatcher_->After(when, kReadPause,
                           [this](const ClockReading& later) { ReadDefault(later); });
      });
}

}  // namespace rasputin::server
