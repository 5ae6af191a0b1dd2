// See lease_reaper.h.

#include "server/front/client_leases/lease_reaper.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <string>
#include <utility>

#include "api/route/full_key.h"
#include "kv/client_leases/lease_keys.h"

namespace rasputin::server {
namespace {

using std::chrono::milliseconds;

constexpr Duration kRequestTime = std::chrono::seconds(3);
constexpr size_t kEndingMax = 512;
constexpr int kSweepsMax = 16;
constexpr Duration kSweepPause = milliseconds(20);
constexpr int kPrunesMax = 16;
constexpr size_t kLeasesPerSweep = 256;

}  // namespace

LeaseReaper::LeaseReaper(PartList* parts, const FrontOptions* options, StoreId self,
                         StorePort* store, FrontCounters* counters, api::Router* router,
                         LeaseRanges* ranges, LeaseSweeper* sweeper)
    : FrontPart(parts),
      options_(options),
      self_(self),
      store_(store),
      counters_(counters),
      router_(router),
      period_(options_->client_lease_ttl_min),
      ranges_(ranges),
      sweeper_(sweeper) {
  tasks_.Spawn(WatchLeaderships());
}

void LeaseReaper::OnLeader(RangeId range, StoreId leader) {
  if (leader != self_) return;
  newly_led_.insert(range);
  began_to_lead_.NotifyAll();
}

Task<> LeaseReaper::WatchLeaderships() {
  // If the collection of the leases has an id up to this one, it has been found.
  uint64_t searched_to = api::kDefaultCollectionId;
  while (true) {
    while (newly_led_.empty()) co_await began_to_lead_.Wait();
    const uint64_t highest_unknown = SortNewlyLed(searched_to);
    if (highest_unknown == 0) continue;
    // A collection is registered before it has a range, and ids rise. So one read settles the
    // question for all collections that were seen before it.
    const auto found = co_await ranges_->FindCollection(now().boot + kRequestTime);
    if (found.ok()) {
      searched_to = highest_unknown;
    } else {
      co_await Sleep(period_);
    }
  }
}

uint64_t LeaseReaper::SortNewlyLed(uint64_t searched_to) {
  uint64_t highest_unknown = 0;
  for (const RangeId range : std::exchange(newly_led_, {})) {
    const std::optional<ReplicaSummary> replica = store_->FindReplica(now(), range);
    // A vacant range is older than its collection. It is reported again when it is claimed.
    if (!replica.has_value() || replica->descriptor.vacant()) continue;
    const uint64_t collection = replica->descriptor.collection_id();
    if (ranges_->collection_id() != 0) {
      if (collection == ranges_->collection_id() && polled_.insert(range).second)
        tasks_.Spawn(Poll(range));
      continue;
    }
    const std::string* name = router_->CollectionName(collection);
    if (collection > searched_to && (name == nullptr || *name == kv::kClientLeaseCollection)) {
      highest_unknown = std::max(highest_unknown, collection);
      newly_led_.insert(range);
    }
  }
  return highest_unknown;
}

Task<> LeaseReaper::Poll(RangeId range) {
  storage::v1::ClientLeaseRead read;
  read.set_kind(storage::v1::ClientLeaseRead::KIND_LIST_DUE);
  read.set_period_ms(static_cast<uint64_t>(period_ / milliseconds(1)));
  uint64_t counted = 0;  // This is the range's share of FrontCounters::client_leases_counted.
  while (true) {
    const std::optional<ReplicaSummary> replica = store_->FindReplica(now(), range);
    if (!replica.has_value() || replica->leader_store != self_) {
      counters_->client_leases_counted -= std::exchange(counted, 0);
      // The child of a split knows no leader until it has started.
      if (!replica.has_value() || replica->leader_store.IsSet()) break;
      co_await Sleep(period_);
      continue;
    }
    const auto due =
        co_await ranges_->Read(replica->descriptor.start_key(), read, now().boot + kRequestTime);
    if (!due.ok()) {
      co_await Sleep(period_ / 10);
      continue;
    }
    const Instant next = now().boot + milliseconds(due->remaining_ms());
    counters_->client_leases_counted += due->counted() - std::exchange(counted, due->counted());
    for (const uint64_t id : due->ended()) {
      if (to_sweep_.known.insert(id).second) to_sweep_.waiting.push_back(id);
    }
    for (const uint64_t id : due->to_prune()) {
      if (to_prune_.known.insert(id).second) to_prune_.waiting.push_back(id);
    }
    StartJobs();
    // [T-61] Ends skip admission, and a lease is listed again while its end is under way. A slow
    // log would thus get ever more of them. A few that wait for locks hold up no others.
    ending_ += static_cast<size_t>(due->run_out_size());
    Task<> end = End(due->leadership(), Ids(due->run_out().begin(), due->run_out().end()));
    if (ending_ >= kEndingMax) {
      co_await end;
    } else {
      tasks_.Spawn(std::move(end));
    }
    co_await SleepUntil(next);
  }
  polled_.erase(range);
}

Task<> LeaseReaper::End(storage::v1::ClientLeaseLeadership leadership, Ids leases) {
  const Ids ended = co_await sweeper_->End(std::move(leadership), leases);
  ending_ -= leases.size();
  counters_->client_leases_expired += ended.size();
  // These go before the leases whose keys could not be deleted at the first try.
  for (const uint64_t id : ended) {
    if (to_sweep_.known.insert(id).second) to_sweep_.waiting.push_front(id);
  }
  StartJobs();
}

void LeaseReaper::StartJobs(bool has_time) {
  // [T-61] Sweeps that begin together make one long turn, which all renewals have to await.
  if (to_sweep_.jobs < (has_time ? kSweepsMax : 1) && !to_sweep_.waiting.empty())
    tasks_.Spawn(Sweep(to_sweep_.BeginJob(kLeasesPerSweep)));
  if (!to_sweep_.waiting.empty() && !std::exchange(pausing_, true))
    tasks_.Spawn(StartJobsAfterPause());
  while (to_prune_.jobs < kPrunesMax && !to_prune_.waiting.empty())
    tasks_.Spawn(Prune(to_prune_.BeginJob(1)));
}

Task<> LeaseReaper::StartJobsAfterPause() {
  const Instant late = now().boot + 2 * kSweepPause;
  co_await Sleep(kSweepPause);
  pausing_ = false;
  StartJobs(/*has_time=*/now().boot < late);
}

Task<> LeaseReaper::Sweep(Ids leases) {
  co_await sweeper_->Sweep(leases);
  to_sweep_.EndJob(leases);
  StartJobs();
}

Task<> LeaseReaper::Prune(Ids leases) {
  co_await sweeper_->Prune(leases.front());
  to_prune_.EndJob(leases);
  StartJobs();
}

LeaseReaper::Ids LeaseReaper::Backlog::BeginJob(size_t count) {
  ++jobs;
  Ids leases;
  for (; leases.size() < count && !waiting.empty(); waiting.pop_front())
    leases.push_back(waiting.front());
  return leases;
}

void LeaseReaper::Backlog::EndJob(const Ids& leases) {
  --jobs;
  for (const uint64_t id : leases) known.erase(id);
}

}  // namespace rasputin::server
