// See quota_watch.h.

#include "server/front/autopilot/quota_watch.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "absl/strings/cord.h"
#include "rasputin/storage/v1/storage.pb.h"
#include "server/front/calls/items.h"

namespace rasputin::server {
namespace {

constexpr Duration kStepDuration = std::chrono::seconds(5);
// These reads cover about half a million small rows.
constexpr uint64_t kCountsMax = 256;
// A measurement with more reads is followed by a longer pause.
constexpr uint64_t kReadsPerPeriod = 64;
constexpr int kPeriodsPerWarningCount = 30;

// Further collections take turns, so that thousands of quotas do not keep an idle cluster busy.
constexpr size_t kMeasurementsPerPeriod = 500;

bool IsNearQuota(uint64_t bytes, uint64_t quota) { return bytes > quota - quota / 5; }

}  // namespace

std::vector<uint64_t> QuotaWatch::ListNearQuota() const {
  std::vector<uint64_t> ids;
  for (const auto& [id, watched] : watched_) {
    if (leads() && watched.is_near) ids.push_back(id);
  }
  return ids;
}

Task<> QuotaWatch::Lead() {
  while (true) {
    StartDueMeasurements();
    co_await Sleep(options_->quota_period);
  }
}

void QuotaWatch::StartDueMeasurements() {
  std::map<uint64_t, Watched> before = std::exchange(watched_, {});
  std::vector<std::pair<Instant, const Collection*>> due;
  router_->VisitCollections([&](const Collection& collection) {
    if (collection.options().quota_bytes() == 0) return;
    const Watched& watched = watched_[collection.id()] = before[collection.id()];
    if (now().boot >= watched.due) due.emplace_back(watched.due, &collection);
  });
  if (due.size() > kMeasurementsPerPeriod) {
    std::stable_sort(due.begin(), due.end(),
                     [](const auto& a, const auto& b) { return a.first < b.first; });
    due.resize(kMeasurementsPerPeriod);
  }
  std::vector<Collection> chosen;  // A measurement may change the router.
  chosen.reserve(due.size());
  for (const auto& [since, collection] : due) chosen.push_back(*collection);
  for (const Collection& collection : chosen) {
    watched_[collection.id()].due = Instant::max();
    // A measurement outlives the leadership, because only its end makes the next one due.
    tasks_.Spawn(Measure(collection));
  }
}

Task<> QuotaWatch::Measure(Collection collection) {
  const uint64_t id = collection.id();
  const uint64_t quota = collection.options().quota_bytes();
  const std::optional<Tally> size = co_await FindSize(collection);
  if (!size.has_value()) {
    watched_[id].due = now().boot;
    co_return;
  }
  const bool exceeded = size->bytes > quota;
  watched_[id].is_near = !exceeded && IsNearQuota(size->bytes, quota);
  const Instant due =
      now().boot + options_->quota_period * static_cast<int64_t>(size->reads / kReadsPerPeriod);
  if (exceeded != collection.over_quota()) {
    storage::v1::MetaCommand command;
    command.mutable_judge_quota()->set_collection_id(id);
    command.mutable_judge_quota()->set_quota_bytes(quota);
    command.mutable_judge_quota()->set_exceeded(exceeded);
    const auto result =
        co_await meta_->Command(command, /*repeatable=*/true, now().boot + kStepDuration);
    storage::v1::MetaQueryResult learnt;
    if (result->has_collection()) *learnt.add_collections() = result->collection();
    meta_->Learn(learnt);
  }
  watched_[id].due = due;
}

// The estimate includes deleted rows until they are compacted, which may be never. So it can only
// acquit. That of a keyspace is exact, so a sweep lifts the refusal within one period.
Task<std::optional<QuotaWatch::Tally>> QuotaWatch::FindSize(Collection collection) {
  const uint64_t id = collection.id();
  const uint64_t quota = collection.options().quota_bytes();
  std::optional<Tally> estimate = co_await Survey(id, /*counts_max=*/0);
  if (!estimate.has_value() || collection.type() == type::v1::COLLECTION_TYPE_ETCD ||
      !IsNearQuota(estimate->bytes, quota)) {
    co_return estimate;
  }

  const auto state = std::make_tuple(quota, estimate->bytes, estimate->floors);
  const Watched last = watched_[id];
  // A count for the warning must not delay an acquittal.
  const bool count_can_wait =
      estimate->bytes <= quota && (collection.over_quota() || now().boot < last.recount_at);
  if (last.counted_for == state || count_can_wait) {
    estimate->bytes = std::min(estimate->bytes, last.counted_bytes);
    co_return estimate;
  }

  std::optional<Tally> count = co_await Survey(id, kCountsMax);
  if (!count.has_value()) co_return std::nullopt;
  Watched& watched = watched_[id];
  watched.counted_for = count->has_expiring ? decltype(state)() : state;
  watched.counted_bytes = count->bytes;
  watched.recount_at = now().boot + options_->quota_period * kPeriodsPerWarningCount;
  count->bytes = std::min(estimate->bytes, count->bytes);
  co_return count;
}

Task<std::optional<QuotaWatch::Tally>> QuotaWatch::Survey(uint64_t collection,
                                                          uint64_t counts_max) {
  Tally tally;
  uint64_t ended_bytes = 0;
  for (std::optional<std::string> from = ""; from.has_value();) {
    storage::v1::SurveyRead read;
    read.set_key(*from);
    if (tally.reads++ < counts_max) {
      read.set_count(true);
    } else {
      read.set_estimate(true);
    }
    RangeCall call = ItemRead(kv::Operation::kSurvey, collection, *from,
                              absl::Cord(read.SerializeAsString()), now().boot + kStepDuration);
    const auto result = co_await dispatcher_->Ask<storage::v1::SurveyResult>(std::move(call));
    if (!result.ok()) co_return std::nullopt;
    tally.bytes += result->bytes();
    ended_bytes += result->ended_bytes();
    tally.has_expiring |= result->has_expiring();
    tally.floors += result->floor();
    from = NextItemKey(result, result->key(), /*end=*/"");
  }
  tally.bytes -= std::min(tally.bytes, ended_bytes);
  co_return tally;
}

}  // namespace rasputin::server
