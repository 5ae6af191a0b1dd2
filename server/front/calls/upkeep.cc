// See upkeep.h.

#include "server/front/calls/upkeep.h"

#include <algorithm>
#include <chrono>
#include <tuple>

#include "api/route/full_key.h"
#include "server/front/calls/items.h"

namespace rasputin::server {

namespace {

// In each period a store looks at about this many of the ranges that had not changed at the last
// look.
constexpr size_t kQuietPerPeriod = 128;
constexpr Duration kUpkeepReadDuration = std::chrono::seconds(5);
constexpr Duration kCentury = std::chrono::hours(24 * 36'525);
// Even a job that wants to go on at once leaves the turn to others.
constexpr Duration kVisitPauseMin = std::chrono::microseconds(100);

// Leaves out the one map, whose encoding has no fixed order.
std::string EncodeOptions(const type::v1::Collection& collection) {
  type::v1::CollectionOptions options = collection.options();
  options.clear_placement();
  return options.SerializeAsString();
}

UpkeepRange RangeToVisit(const type::v1::Collection& collection, const ReplicaSummary& replica) {
  UpkeepRange visited;
  visited.collection = collection;
  visited.descriptor = replica.descriptor;
  visited.start = std::string(api::UserKeyOf(replica.descriptor.start_key()));
  visited.end = KeyAfterRange(replica.descriptor, {}).value_or("");
  visited.floor = replica.versions.floor;
  visited.horizon = replica.versions.horizon;
  visited.approximate_bytes = replica.approximate_bytes;
  return visited;
}

Task<> RunVisit(Scheduler* scheduler, uint64_t renames, Task<Duration> job, Duration* rest) {
  scheduler->SetStamp(renames);
  *rest = co_await job;
}

}  // namespace

void Upkeep::OnLeader(RangeId range, StoreId leader) {
  if (leader != self_) return;
  const range::RangeDescriptor* known = router_->Find(range.value());
  if (known != nullptr && !jobs_.contains(known->collection_type())) return;
  if (tended_.insert(range).second) tasks_.Spawn(Tend(range));
}

Task<> Upkeep::Tend(RangeId range) {
  const Duration period = options_->upkeep_period;
  std::tuple<uint64_t, uint64_t, uint64_t> visited;  // Term, generation and floor.
  std::string visited_options;
  Instant rests_until = Instant::min();
  for (Duration pause = Duration::zero();;) {
    co_await Sleep(std::exchange(pause, period));
    const Semaphore::Permit permit = co_await visits_.Acquire();
    const std::optional<ReplicaSummary> replica = FindLed(range);
    if (!replica.has_value()) break;
    if (!replica->serving || replica->descriptor.has_frozen_by() ||
        replica->descriptor.lost_at() != 0)
      continue;
    const uint64_t id = replica->descriptor.collection_id();
    const std::tuple state(replica->term, replica->descriptor.generation(),
                           replica->versions.floor);
    if (state == visited && now().boot < rests_until &&
        CachedOptions(id, visited_options) == visited_options) {
      const auto periods = static_cast<int64_t>(1 + tended_.size() / kQuietPerPeriod);
      pause = std::clamp(rests_until - now().boot, period, periods * period);
      continue;
    }
    // Jobs delete data by the options, so the cache only raises the suspicion.
    // The permit is kept, because the reading could expire during a wait for the next one.
    if (!readings_.contains(id)) co_await reads_.Join(id, ReadCollection(id));
    const auto reading = readings_.find(id);
    // A job would take what is lost for gone, and remove what belongs to it.
    if (reading == readings_.end() || reading->second.has_loss()) continue;
    const api::Router::Standing standing = router_->StandingOf(id);
    if (standing.closed && reading->second.closed_by() == 0) continue;
    visited = state;
    visited_options = EncodeOptions(reading->second);
    const Job& job = jobs_.at(reading->second.type());
    Duration rest{};
    // Like a client's call, a visit must not outlast the closing of its collection.
    TaskGroup visit(scheduler_, /*is_of_call=*/true);
    visit.Spawn(RunVisit(scheduler_, router_->renames(),
                         job(RangeToVisit(reading->second, *replica)), &rest));
    co_await visit.Join();
    rests_until = now().boot + std::min(rest, kCentury);
    if (rest <= Duration::zero()) pause = kVisitPauseMin;
  }
  tended_.erase(range);
}

std::optional<ReplicaSummary> Upkeep::FindLed(RangeId range) const {
  std::optional<ReplicaSummary> replica = store_->FindReplica(now(), range);
  if (!replica.has_value() || replica->leader_store != self_ || replica->descriptor.dropped() ||
      !jobs_.contains(replica->descriptor.collection_type())) {
    return std::nullopt;
  }
  return replica;
}

std::string Upkeep::CachedOptions(uint64_t collection, const std::string& otherwise) const {
  const std::string* name = router_->CollectionName(collection);
  const type::v1::Collection* cached = name == nullptr ? nullptr : router_->FindCollection(*name);
  return cached == nullptr ? otherwise : EncodeOptions(*cached);
}

Task<bool> Upkeep::ReadCollection(uint64_t collection) {
  storage::v1::MetaQuery query;
  query.set_collection_id(collection);
  const auto result = co_await meta_->Query(query, now().boot + kUpkeepReadDuration);
  if (result->collections().empty() || result->collections(0).dropping()) co_return false;
  readings_[collection] = result->collections(0);
  tasks_.Spawn(ForgetReading(collection));
  co_return true;
}

Task<> Upkeep::ForgetReading(uint64_t collection) {
  co_await Sleep(options_->upkeep_period);
  readings_.erase(collection);
}

}  // namespace rasputin::server
