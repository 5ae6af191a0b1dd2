// See subscriber_watch.h.

#include "server/front/autopilot/subscriber_watch.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <utility>

#include "range/types/formats.h"
#include "rasputin/storage/v1/storage.pb.h"
#include "rasputin/storage/v1/subscriber.pb.h"
#include "server/front/history/version_time.h"

namespace rasputin::server {
namespace {

using inspection::v1::SubscriberLag;

constexpr uint32_t kWatchedSubscribersPage = 500;
constexpr size_t kWatchedSubscribersMax = 1000;
constexpr Duration kSubscriberPageTime = std::chrono::seconds(10);

double UsedShareOfRetention(const SubscriberLag& lag) {
  if (lag.orphaned() || lag.retention_ms() == 0) return std::numeric_limits<double>::max();
  return static_cast<double>(lag.lag_ms()) / static_cast<double>(lag.retention_ms());
}

}  // namespace

std::vector<SubscriberLag> SubscriberWatch::List() const {
  return leads() ? lags_ : std::vector<SubscriberLag>();
}

Task<> SubscriberWatch::Lead() {
  lags_.clear();
  while (options_->backups_period > Duration::zero()) {
    if (version_->in_force() >= range::kChangeIndexVersion) co_await Refresh();
    co_await Sleep(options_->backups_period);
  }
}

// A pause follows each page, so the work in a second does not grow with the subscribers.
Task<> SubscriberWatch::Refresh() {
  std::vector<SubscriberLag> found;
  storage::v1::MetaQuery query;
  query.mutable_subscribers();
  query.set_limit(kWatchedSubscribersPage);
  while (true) {
    const Instant deadline = now().boot + kSubscriberPageTime;
    const uint64_t clock = store_->ClockVersion(now());
    const auto page = co_await meta_->Query(query, deadline);
    if (!page.ok()) co_return;
    AnswerOr<type::v1::Collection> collection;
    for (int i = 0; i < page->subscribers_size(); ++i) {
      const storage::v1::SubscriberRecord& record = page->subscribers(i);
      const storage::v1::SubscriberName& name = record.name();
      if (i == 0 || name.collection() != found.back().collection()) {
        collection = co_await meta_->FindCollection(name.collection(), deadline);
        if (collection.ok() && collection->id() != record.collection_id())
          collection = co_await meta_->ReadCollection(name.collection(), deadline);
        // A collection that is closed or unfinished comes with a failure.
        if (collection->id() == 0 && collection.outcome() != range::Outcome::kNotFound) co_return;
      }
      SubscriberLag& lag = found.emplace_back();
      lag.set_collection(name.collection());
      lag.set_user(name.user());
      lag.set_name(name.name());
      lag.set_lag_ms(WholeMs(TimeBetween(record.complete_to(), clock)));
      lag.set_retention_ms(collection->options().history_retention_ms());
      lag.set_orphaned(collection->id() != record.collection_id() || collection->dropping());
      *query.mutable_subscribers()->mutable_after() = name;
    }
    if (!page->more()) break;
    co_await Sleep(options_->backups_period);
  }
  std::stable_sort(found.begin(), found.end(), [](const auto& one, const auto& other) {
    return UsedShareOfRetention(one) > UsedShareOfRetention(other);
  });
  found.resize(std::min(found.size(), kWatchedSubscribersMax));
  lags_ = std::move(found);
}

}  // namespace rasputin::server
