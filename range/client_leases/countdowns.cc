// See countdowns.h.

#include "range/client_leases/countdowns.h"

#include <algorithm>
#include <chrono>

#include "kv/client_leases/lease_keys.h"
#include "kv/client_leases/lease_rows.h"

namespace rasputin::range {
namespace {

using consensus::Duration;
using consensus::Instant;
using std::chrono::milliseconds;
using storage::v1::ClientLease;
using storage::v1::ClientLeaseRead;
using storage::v1::ClientLeaseResult;

constexpr int kListedMax = CountdownPace::kListedMax;
constexpr uint64_t kAttachesUntilPruningMin = 16;
// A lease whose keys cannot be deleted is listed ever less often, down to once in this many
// periods.
constexpr uint8_t kRetryPeriodsMax = 4;

}  // namespace

Countdowns::Countdowns(consensus::Term term, double clock_rate_error_max)
    : term_(term), pace_(clock_rate_error_max) {}

Countdowns::Countdown& Countdowns::Find(Instant now, uint64_t lease_id, const ClientLease& lease) {
  const auto [place, is_new] = by_id_.try_emplace(lease_id);
  if (is_new) SetDue(lease_id, lease.ended() ? now : now + pace_.LifeOf(lease.ttl_ms()));
  return place->second;
}

void Countdowns::SetDue(uint64_t lease_id, Instant due) {
  by_due_.erase({std::exchange(by_id_.at(lease_id).due, due), lease_id});
  by_due_.emplace(due, lease_id);
}

void Countdowns::OnGranted(Instant now, uint64_t lease_id, const ClientLease& lease) {
  Find(now, lease_id, lease).attaches_until_pruning = kAttachesUntilPruningMin;
}

void Countdowns::Forget(uint64_t lease_id) {
  const auto place = by_id_.find(lease_id);
  if (place == by_id_.end()) return;
  by_due_.erase({place->second.due, lease_id});
  to_prune_.erase(lease_id);
  by_id_.erase(place);
}

// A lease that leaves may be kept alive elsewhere and then return by a merge. Its old countdown
// would end it early. Only the end of a range ever moves.
void Countdowns::OnBoundsChanged(const kv::RangeScope& scope) {
  while (!by_id_.empty() && !scope.end.empty() &&
         kv::ClientLeaseKey(by_id_.rbegin()->first) >= scope.end) {
    Forget(by_id_.rbegin()->first);
  }
  unsearched_ = "";
}

absl::Status Countdowns::Ask(Instant now, const kv::RangeScope& scope, const ClientLeaseRead& read,
                             const kv::Engine& engine, ClientLeaseResult* result) {
  const uint64_t lease_id = read.lease_ids(0);
  result->set_state(ClientLeaseResult::STATE_ABSENT);
  // A split has overtaken this read, so its answer will be discarded [H-10].
  if (!scope.end.empty() && kv::ClientLeaseKey(lease_id) >= scope.end) return absl::OkStatus();
  const auto stored = kv::ReadClientLease(scope, lease_id, engine);
  if (!stored.ok() || !stored->has_value()) return stored.status();
  const ClientLease& lease = (*stored)->lease;
  const bool is_foreign = !read.any_user() && read.user() != lease.user();
  if (is_foreign || lease.ended()) {
    result->set_state(is_foreign ? ClientLeaseResult::STATE_FOREIGN
                                 : ClientLeaseResult::STATE_ENDED);
    return absl::OkStatus();
  }
  Countdown& countdown = Find(now, lease_id, lease);
  if (read.kind() == ClientLeaseRead::KIND_REVOKE && !countdown.run_out) {
    countdown.run_out = true;
    // The node that revokes gets one period to finish the work itself.
    SetDue(lease_id, std::min<Instant>(countdown.due, now + milliseconds(read.period_ms())));
  }
  if (countdown.run_out) {
    result->set_state(ClientLeaseResult::STATE_RUN_OUT);
    return absl::OkStatus();
  }
  if (read.kind() == ClientLeaseRead::KIND_KEEP_ALIVE) {
    SetDue(lease_id, now + pace_.LifeOf(lease.ttl_ms()));
  }
  CountAttaches(read, &countdown);
  result->set_state(ClientLeaseResult::STATE_ALIVE);
  *result->mutable_lease() = lease;
  result->set_version((*stored)->version);
  const Duration left = std::max(countdown.due - now, Duration::zero());
  result->set_remaining_ms(static_cast<uint64_t>(left / pace_.stretch() / milliseconds(1)));
  return absl::OkStatus();
}

// A pruning reads all attachments. So the next one waits for as many attaches as it has kept.
void Countdowns::CountAttaches(const ClientLeaseRead& read, Countdown* countdown) {
  uint64_t& left = countdown->attaches_until_pruning;
  if (read.attachments_kept() > kAttachesUntilPruningMin) {
    left = read.attachments_kept();
    to_prune_.erase(read.lease_ids(0));
  }
  if (read.attaches() <= left) {
    left -= read.attaches();
    return;
  }
  left = kAttachesUntilPruningMin;
  to_prune_.insert(read.lease_ids(0));
}

absl::Status Countdowns::ListDue(Instant now, const kv::RangeScope& scope, Duration period,
                                 const kv::Engine& engine, ClientLeaseResult* result) {
  if (unsearched_.has_value()) {
    auto next =
        kv::ScanClientLeases(scope, *unsearched_, engine,
                             [&](uint64_t id, const ClientLease& lease) { Find(now, id, lease); });
    if (!next.ok()) return next.status();
    unsearched_ = *std::move(next);
  }
  const Instant horizon = pace_.BeginListing(now, period);
  const auto first_due = [&] { return by_due_.empty() ? Instant::max() : by_due_.begin()->first; };
  for (int i = 0; i < kListedMax && first_due() <= horizon; ++i) {
    if (absl::Status status = ListFirst(now, scope, period, engine, result); !status.ok())
      return status;
  }
  while (!to_prune_.empty() && result->to_prune_size() < kListedMax) {
    result->add_to_prune(to_prune_.extract(to_prune_.begin()).value());
  }
  const Duration wait =
      pace_.EndListing(now, period, first_due(), !to_prune_.empty() || unsearched_.has_value());
  result->set_remaining_ms(static_cast<uint64_t>(std::chrono::ceil<milliseconds>(wait).count()));
  result->set_counted(by_id_.size());
  return absl::OkStatus();
}

absl::Status Countdowns::ListFirst(Instant now, const kv::RangeScope& scope, Duration period,
                                   const kv::Engine& engine, ClientLeaseResult* result) {
  const uint64_t lease_id = by_due_.begin()->second;
  const auto stored = kv::ReadClientLease(scope, lease_id, engine);
  if (!stored.ok()) return stored.status();
  Countdown& countdown = by_id_.at(lease_id);
  if (!stored->has_value()) {
    Forget(lease_id);
  } else if ((*stored)->lease.ended()) {
    if (countdown.listed_as_ended < kRetryPeriodsMax) ++countdown.listed_as_ended;
    SetDue(lease_id, now + period * countdown.listed_as_ended);
    result->add_ended(lease_id);
  } else {
    countdown.run_out = true;
    SetDue(lease_id, now + period);
    result->add_run_out(lease_id);
  }
  return absl::OkStatus();
}

}  // namespace rasputin::range
