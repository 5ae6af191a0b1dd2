// See lease_driver.h.

#include "range/leases/lease_driver.h"

#include <chrono>

namespace rasputin::range {
namespace {

using consensus::Instant;
using consensus::log::Recovered;
using storage::v1::StoreManifest;

consensus::lease::LeaseOptions ToLeaseOptions(const StoreOptions& options, StoreId self) {
  consensus::lease::LeaseOptions lease;
  lease.self = self;
  lease.lease_duration = options.lease_duration;
  lease.clock_rate_error_max = options.clock_rate_error_max;
  lease.seed = options.seed;
  return lease;
}

}  // namespace

LeaseDriver::LeaseDriver(const StoreOptions& options, const StoreManifest& manifest,
                         const Recovered& recovered, consensus::log::SharedLog* log,
                         const ClockReading& now)
    : log_(log),
      forgotten_(manifest.forgotten_store_ids().begin(), manifest.forgotten_store_ids().end()) {
  const consensus::lease::LeaseOptions lease =
      ToLeaseOptions(options, StoreId(manifest.store_id()));
  consensus::lease::DurableLeases durable = recovered.leases;
  // A store that joined observes the restart wait even if it never had a replica, because its first
  // replicas become members of running groups [H-14].
  durable.was_member = !recovered.ranges.empty() || manifest.joined();
  durable.longest_promise =
      std::chrono::microseconds(static_cast<int64_t>(manifest.longest_promise_us()));
  store_leases_ = std::make_unique<consensus::lease::StoreLeases>(lease, durable, now);
  promise_duration_ = consensus::lease::PromiseDuration(lease);
}

void LeaseDriver::Tick(const ClockReading& now) {
  store_leases_->Tick(now);
  CollectEffects();
}

void LeaseDriver::Step(const ClockReading& now, const consensus::lease::LeaseMessage& message) {
  if (forgotten_.count(message.from.value()) != 0) return;
  store_leases_->Step(now, message);
  CollectEffects();
}

bool LeaseDriver::OnLogDurable(const ClockReading& now, const consensus::DualInstant& started,
                               consensus::log::Lsn durable) {
  store_leases_->OnLogWriteCompleted(now, started);
  uint64_t sequence = 0;
  while (!undurable_.empty() && undurable_.front().first <= durable) {
    sequence = undurable_.front().second;
    undurable_.pop_front();
  }
  if (sequence != 0) store_leases_->OnPersisted(now, sequence);
  CollectEffects();
  return sequence != 0;
}

void LeaseDriver::SetLoopBusySince(std::optional<Instant> since) {
  store_leases_->SetLoopBusySince(since);
}

LeaseWithdrawal LeaseDriver::Withdraw(const ClockReading& now, StoreId peer) {
  const consensus::lease::Withdrawal outcome = store_leases_->Withdraw(now, peer);
  CollectEffects();
  return {outcome, store_leases_->LowestAccepted(peer)};
}

LeaseOutput LeaseDriver::TakeOutput() { return std::exchange(output_, {}); }

Instant LeaseDriver::NextDeadline() const { return store_leases_->NextDeadline(); }

void LeaseDriver::CollectEffects() {
  consensus::lease::LeaseEffects effects = store_leases_->TakeEffects();
  if (effects.persist_sequence != 0) {
    const consensus::log::Lsn lsn = log_->AppendLeases(effects.persist, effects.persist_counter);
    undurable_.emplace_back(lsn, effects.persist_sequence);
  } else if (effects.write_disk_probe) {
    log_->AppendDiskProbe();
  }
  for (const auto& message : effects.send) output_.send.push_back(message);
  for (const auto& update : effects.updates) output_.updates.push_back(update);
  for (const auto& event : effects.events) output_.events.push_back(event);
}

}  // namespace rasputin::range
