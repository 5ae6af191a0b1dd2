// See quota_watch.h.

#include "server/front/autopilot/quota_watch.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <string>
#include <utility>

#include "absl/strings/cord.h"
#include "client/route/full_key.h"
#include "rasputin/storage/v1/storage.pb.h"

namespace rasputin::server {
namespace {

using range::Outcome;

constexpr Duration kStepDuration = std::chrono::seconds(5);
// These reads cover about half a million small rows.
constexpr uint64_t kCountsMax = 256;
// A measurement with more reads is followed by a longer pause.
constexpr uint64_t kReadsPerPeriod = 64;
constexpr int kPeriodsPerWarningCount = 30;

bool IsNearQuota(uint64_t bytes, uint64_t quota) { return bytes > quota - quota / 5; }

}  // namespace

void QuotaWatch::OnLeader(RangeId range, StoreId leader) {
  if (range.value() == client::kMetaRangeId) leads_ = leader == items_->dispatcher().self();
}

bool QuotaWatch::Run(const ClockReading& now) {
  if (!HasWork()) return false;
  Tick(now);
  return true;
}

std::vector<uint64_t> QuotaWatch::ListNearQuota() const {
  std::vector<uint64_t> ids;
  for (const auto& [id, watched] : watched_) {
    if (leads_ && watched.is_near) ids.push_back(id);
  }
  return ids;
}

void QuotaWatch::Tick(const ClockReading& now) {
  ticking_ = leads_;
  if (!leads_) return;
  std::map<uint64_t, Watched> before = std::exchange(watched_, {});
  for (const Collection& collection : items_->router().Collections()) {
    if (collection.options().quota_bytes() == 0) continue;
    Watched& watched = watched_[collection.id()] = before[collection.id()];
    if (now.boot < watched.due) continue;
    watched.due = Instant::max();
    Measure(now, collection, 0,
            [this, collection](const ClockReading& when, const Tally& estimate) {
              OnEstimate(when, collection, estimate);
            });
  }
  items_->dispatcher().After(now, items_->options().quota_period,
                             [this](const ClockReading& when) { Tick(when); });
}

void QuotaWatch::Measure(const ClockReading& now, const Collection& collection, uint64_t counts_max,
                         Tallied then) {
  const auto tally = std::make_shared<Tally>();
  const uint64_t id = collection.id();
  ItemWalk walk;
  walk.call = [tally, id, counts_max](const ClockReading& when, const std::string& from) {
    storage::v1::SurveyRead read;
    read.set_key(from);
    if (tally->reads++ < counts_max) {
      read.set_count(true);
    } else {
      read.set_estimate(true);
    }
    return ItemRead(kv::Operation::kSurvey, id, from, absl::Cord(read.SerializeAsString()),
                    when.boot + kStepDuration);
  };
  walk.step = [tally](const ClockReading&, RangeAnswer answer) {
    const auto result = DecodeRangeAnswer<storage::v1::SurveyResult>(&answer);
    tally->bytes += result.bytes();
    tally->floors += result.floor();
    return ItemWalk::Step{false, result.key()};
  };
  walk.done = [this, tally, id, then = std::move(then)](const ClockReading& when,
                                                        const RangeAnswer& answer) {
    if (answer.response.outcome == Outcome::kOk) return then(when, *tally);
    watched_[id].due = when.boot;
  };
  items_->Walk(now, std::move(walk));
}

// The estimate includes deleted rows until they are compacted, which may be never. So it can only
// acquit. That of a keyspace is exact, so a sweep lifts the refusal within one period.
void QuotaWatch::OnEstimate(const ClockReading& now, const Collection& collection,
                            const Tally& estimate) {
  const uint64_t quota = collection.options().quota_bytes();
  if (collection.type() == type::v1::COLLECTION_TYPE_ETCD || !IsNearQuota(estimate.bytes, quota)) {
    return Judge(now, collection, estimate.bytes, estimate.reads);
  }
  const auto state = std::make_tuple(quota, estimate.bytes, estimate.floors);
  const Watched& last = watched_[collection.id()];
  // A count for the warning must not delay an acquittal.
  const bool count_can_wait =
      estimate.bytes <= quota && (collection.over_quota() || now.boot < last.recount_at);
  if (last.counted_for == state || count_can_wait) {
    return Judge(now, collection, std::min(estimate.bytes, last.counted_bytes), estimate.reads);
  }
  Measure(now, collection, kCountsMax,
          [this, collection, estimate, state](const ClockReading& when, const Tally& count) {
            Watched& watched = watched_[collection.id()];
            watched.counted_for = state;
            watched.counted_bytes = count.bytes;
            watched.recount_at =
                when.boot + items_->options().quota_period * kPeriodsPerWarningCount;
            Judge(when, collection, std::min(estimate.bytes, count.bytes), count.reads);
          });
}

void QuotaWatch::Judge(const ClockReading& now, const Collection& collection, uint64_t bytes,
                       uint64_t reads) {
  const uint64_t id = collection.id();
  const bool exceeded = bytes > collection.options().quota_bytes();
  watched_[id].is_near = !exceeded && IsNearQuota(bytes, collection.options().quota_bytes());
  const Instant due =
      now.boot + items_->options().quota_period * static_cast<int64_t>(reads / kReadsPerPeriod);
  if (exceeded == collection.over_quota()) {
    watched_[id].due = due;
    return;
  }
  storage::v1::MetaCommand command;
  command.mutable_judge_quota()->set_collection_id(id);
  command.mutable_judge_quota()->set_quota_bytes(collection.options().quota_bytes());
  command.mutable_judge_quota()->set_exceeded(exceeded);
  auto on_result = [this, id, due](const ClockReading&, const RangeAnswer&,
                                   const storage::v1::MetaResult& result) {
    watched_[id].due = due;
    storage::v1::MetaQueryResult learnt;
    if (result.has_collection()) *learnt.add_collections() = result.collection();
    items_->meta().Learn(learnt);
  };
  items_->meta().Command(now, command, /*repeatable=*/true, now.boot + kStepDuration, on_result);
}

}  // namespace rasputin::server
