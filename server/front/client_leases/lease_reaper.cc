// See lease_reaper.h.

#include "server/front/client_leases/lease_reaper.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <string>
#include <utility>

#include "client/route/full_key.h"
#include "kv/client_leases/lease_keys.h"
#include "rasputin/storage/v1/client_lease.pb.h"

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

LeaseReaper::LeaseReaper(Duration period, const StorePort* store, Dispatcher* dispatcher,
                         const client::Router* router, LeaseRanges* ranges, LeaseSweeper* sweeper,
                         FrontCounters* counters)
    : period_(period),
      store_(store),
      dispatcher_(dispatcher),
      router_(router),
      ranges_(ranges),
      sweeper_(sweeper),
      counters_(counters),
      searched_to_(client::kDefaultCollectionId) {}

void LeaseReaper::OnLeader(RangeId range, StoreId leader) {
  if (leader == dispatcher_->self()) newly_led_.insert(range);
}

bool LeaseReaper::Run(const ClockReading& now) {
  if (!HasWork()) return false;
  uint64_t highest_unknown = 0;
  for (const RangeId range : std::exchange(newly_led_, {})) {
    const std::optional<ReplicaSummary> replica = store_->FindReplica(now, range);
    // A vacant range is older than its collection. It is reported again when it is claimed.
    if (!replica.has_value() || replica->descriptor.vacant()) continue;
    const uint64_t collection = replica->descriptor.collection_id();
    if (ranges_->collection_id() != 0) {
      if (collection == ranges_->collection_id() && polled_.emplace(range, 0).second)
        Poll(now, range);
      continue;
    }
    const std::string* name = router_->CollectionName(collection);
    if (collection > searched_to_ && (name == nullptr || *name == kv::kClientLeaseCollection)) {
      highest_unknown = std::max(highest_unknown, collection);
      newly_led_.insert(range);
    }
  }
  if (highest_unknown != 0) FindCollection(now, highest_unknown);
  return true;
}

// A collection is registered before it has a range, and ids rise. So one read settles the question
// for all collections that were seen before it.
void LeaseReaper::FindCollection(const ClockReading& now, uint64_t highest_seen) {
  finding_ = true;
  ranges_->FindCollection(now, now.boot + kRequestTime,
                          [=, this](const ClockReading& when, const RangeAnswer& answer,
                                    const MetaClient::Collection&) {
                            if (answer.response.outcome != range::Outcome::kOk) {
                              return dispatcher_->After(
                                  when, period_, [this](const ClockReading&) { finding_ = false; });
                            }
                            searched_to_ = highest_seen;
                            finding_ = false;
                          });
}

void LeaseReaper::Poll(const ClockReading& now, RangeId range) {
  const std::optional<ReplicaSummary> replica = store_->FindReplica(now, range);
  if (!replica.has_value()) {
    counters_->client_leases_counted -= polled_.extract(range).mapped();
    return;
  }
  const auto poll = [=, this](const ClockReading& when) { Poll(when, range); };
  if (replica->leader_store != dispatcher_->self()) {
    counters_->client_leases_counted -= std::exchange(polled_.at(range), 0);
    // The child of a split knows no leader until it has started.
    if (!replica->leader_store.IsSet()) return dispatcher_->After(now, period_, poll);
    polled_.erase(range);
    return;
  }
  storage::v1::ClientLeaseRead read;
  read.set_kind(storage::v1::ClientLeaseRead::KIND_LIST_DUE);
  read.set_period_ms(static_cast<uint64_t>(period_ / milliseconds(1)));
  const auto on_answer = [=, this](const ClockReading& when, const RangeAnswer& answer,
                                   const LeaseRanges::Result& due) {
    if (answer.response.outcome != range::Outcome::kOk)
      return dispatcher_->After(when, period_ / 10, poll);
    counters_->client_leases_counted +=
        due.counted() - std::exchange(polled_.at(range), due.counted());
    OnDue(when, range, due);
  };
  ranges_->Read(now, replica->descriptor.start_key(), read, now.boot + kRequestTime, on_answer);
}

void LeaseReaper::OnDue(const ClockReading& now, RangeId range, const LeaseRanges::Result& due) {
  for (const uint64_t id : due.ended()) {
    if (to_sweep_.known.insert(id).second) to_sweep_.waiting.push_back(id);
  }
  for (const uint64_t id : due.to_prune()) {
    if (to_prune_.known.insert(id).second) to_prune_.waiting.push_back(id);
  }
  StartJobs(now);
  const auto poll_later =
      [this, range, next = now.boot + milliseconds(due.remaining_ms())](const ClockReading& when) {
        dispatcher_->After(when, std::max(next - when.boot, Duration::zero()),
                           [=, this](const ClockReading& later) { Poll(later, range); });
      };
  // [T-61] Ends skip admission, and a lease is listed again while its end is under way. A slow log
  // would thus get ever more of them. A few that wait for locks hold up no others.
  const size_t count = static_cast<size_t>(due.run_out_size());
  ending_ += count;
  const bool awaits_end = ending_ >= kEndingMax;
  if (!awaits_end) poll_later(now);
  sweeper_->End(now, due.leadership(), {due.run_out().begin(), due.run_out().end()},
                [=, this](const ClockReading& when, const LeaseSweeper::Ids& ended) {
                  ending_ -= count;
                  if (awaits_end) poll_later(when);
                  counters_->client_leases_expired += ended.size();
                  // These go before the leases whose keys could not be deleted at the first try.
                  for (const uint64_t id : ended) {
                    if (to_sweep_.known.insert(id).second) to_sweep_.waiting.push_front(id);
                  }
                  StartJobs(when);
                });
}

void LeaseReaper::StartJobs(const ClockReading& now, bool has_time) {
  const auto take = [](size_t count, Backlog* backlog) {
    ++backlog->jobs;
    LeaseSweeper::Ids leases;
    for (; leases.size() < count && !backlog->waiting.empty(); backlog->waiting.pop_front()) {
      leases.push_back(backlog->waiting.front());
    }
    return leases;
  };
  const auto release = [this](const LeaseSweeper::Ids& leases, Backlog* backlog) {
    return [this, leases, backlog](const ClockReading& when, bool /*complete*/) {
      --backlog->jobs;
      for (const uint64_t id : leases) backlog->known.erase(id);
      StartJobs(when);
    };
  };
  // [T-61] Sweeps that begin together make one long turn, which all renewals have to await.
  if (to_sweep_.jobs < (has_time ? kSweepsMax : 1) && !to_sweep_.waiting.empty()) {
    const LeaseSweeper::Ids leases = take(kLeasesPerSweep, &to_sweep_);
    sweeper_->Sweep(now, leases, release(leases, &to_sweep_));
  }
  if (!to_sweep_.waiting.empty() && !std::exchange(pausing_, true)) {
    dispatcher_->After(now, kSweepPause, [=, this](const ClockReading& when) {
      pausing_ = false;
      StartJobs(when, when.boot < now.boot + 2 * kSweepPause);
    });
  }
  while (to_prune_.jobs < kPrunesMax && !to_prune_.waiting.empty()) {
    const LeaseSweeper::Ids leases = take(1, &to_prune_);
    sweeper_->Prune(now, leases.front(), release(leases, &to_prune_));
  }
}

}  // namespace rasputin::server
