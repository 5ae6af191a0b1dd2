// See lease_driver.h.

#include "range/leases/lease_driver.h"

#include <algorithm>
#include <chrono>
#include <variant>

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
  lease.fast_failover = options.fast_failover;
  lease.seed = options.seed;
  return lease;
}

// Such a request is still answered, with a refusal, and that carries the incarnation histories
// [S-10].
consensus::lease::LeaseMessage WithoutSupport(consensus::lease::LeaseMessage message) {
  if (auto* request = std::get_if<consensus::lease::SupportRequest>(&message.body)) {
    request->echo = consensus::Nonce();
  } else {
    auto& reply = std::get<consensus::lease::SupportReply>(message.body);
    reply.supported = false;
    reply.lowest_accepted = consensus::Epoch();
  }
  return message;
}

}  // namespace

LeaseDriver::LeaseDriver(const StoreOptions& options, const StoreManifest& manifest,
                         const Recovered& recovered, consensus::log::SharedLog* log,
                         RollbackDetector* detector, const ClockReading& now)
    : self_(manifest.store_id()),
      log_(log),
      rollback_detector_(detector),
      forgotten_(manifest.forgotten_store_ids().begin(), manifest.forgotten_store_ids().end()),
      vitals_(self_, options.lease_duration) {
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

void LeaseDriver::SetPeers(const std::vector<StoreId>& peers) {
  peers_ = peers;
  rollback_detector_->SetPeers(peers);
  store_leases_->SetPeers(peers);
}

void LeaseDriver::Tick(const ClockReading& now) {
  rollback_detector_->Tick(now.boot);
  vitals_.OnTick(now.boot, tick_due_);
  store_leases_->Tick(now);
  CollectEffects(now.boot);
  tick_due_ = std::max(NextDeadline(), now.boot);
}

void LeaseDriver::Step(const ClockReading& now, const consensus::lease::LeaseMessage& message) {
  if (forgotten_.count(message.from.value()) != 0) return;
  vitals_.Hear(now.boot, message);
  store_leases_->Step(now, rollback_detector_->Admit(message) ? message : WithoutSupport(message));
  CollectEffects(now.boot);
}

void LeaseDriver::HearUnknownStore(const ClockReading& now,
                                   const consensus::lease::LeaseMessage& message) {
  rollback_detector_->HearUnknownStore(message);
  CollectEffects(now.boot);
}

void LeaseDriver::SetConnected(const ClockReading& now, StoreId peer, bool is_connected) {
  if (!is_connected) rollback_detector_->OnDisconnected(peer);
  store_leases_->SetConnected(now, peer, is_connected);
  CollectEffects(now.boot);
}

bool LeaseDriver::OnLogDurable(const ClockReading& now, const consensus::DualInstant& started,
                               consensus::log::Lsn durable) {
  vitals_.OnSync(now.boot, now.boot - started.boot);
  store_leases_->OnLogWriteCompleted(now, started);
  uint64_t sequence = 0;
  while (!undurable_.empty() && undurable_.front().first <= durable) {
    sequence = undurable_.front().second;
    undurable_.pop_front();
  }
  if (sequence != 0) store_leases_->OnPersisted(now, sequence);
  CollectEffects(now.boot);
  return sequence != 0;
}

void LeaseDriver::SetLoopBusySince(std::optional<Instant> since) {
  store_leases_->SetLoopBusySince(since);
}

LeaseWithdrawal LeaseDriver::Withdraw(const ClockReading& now, StoreId peer) {
  const consensus::lease::Withdrawal outcome = store_leases_->Withdraw(now, peer);
  CollectEffects(now.boot);
  return {outcome, store_leases_->LowestAccepted(peer)};
}

LeaseOutput LeaseDriver::TakeOutput() { return std::exchange(output_, {}); }

Instant LeaseDriver::NextDeadline() const {
  return std::min(
      {store_leases_->NextDeadline(), rollback_detector_->NextDeadline(), vitals_.NextDeadline()});
}

void LeaseDriver::CollectEffects(Instant now) {
  consensus::lease::LeaseEffects effects = store_leases_->TakeEffects();
  if (effects.persist_sequence != 0) {
    const consensus::log::Lsn lsn = log_->AppendLeases(effects.persist, effects.persist_counter);
    undurable_.emplace_back(lsn, effects.persist_sequence);
  } else if (effects.write_disk_probe) {
    rollback_detector_->Save();
    log_->AppendDiskProbe();
  }
  ApplyStanding(&effects);
  vitals_.Tell(now, &effects.send);
  for (auto& message : effects.send) {
    rollback_detector_->AddStamp(&message);
    output_.send.push_back(std::move(message));
  }
  for (const auto& update : effects.updates) output_.updates.push_back(update);
  for (const auto& event : effects.events) output_.events.push_back(event);
}

void LeaseDriver::ApplyStanding(consensus::lease::LeaseEffects* effects) {
  const RollbackDetector::Standing standing = rollback_detector_->standing();
  if (std::exchange(last_standing_, standing) != standing) {
    // An update causes a turn, which acts on a verdict.
    if (effects->updates.empty() && last_update_) effects->updates.push_back(*last_update_);
    // The peers hear of it at once. A reply to no round has no other effect.
    for (const StoreId peer : peers_) {
      effects->send.push_back({self_, peer, consensus::lease::SupportReply()});
    }
  }
  for (consensus::lease::LeaseUpdate& update : effects->updates) {
    last_update_ = update;
    // [S-11] Silence alone would not stop a range with one replica.
    if (standing != RollbackDetector::Standing::kSound) {
      update.may_vote_from = {Instant::max(), Instant::max()};
    }
  }
}

}  // namespace rasputin::range
