// The lease side of a store: it runs StoreLeases and writes what must be durable to the shared log.
//
// It shares only the log, the rollback detector and the vitals with the rest of the store, so it
// may run in a thread of its own. It is not thread-safe itself. store.h describes the calls, under
// "Lease side".

#ifndef RASPUTIN_RANGE_LEASES_LEASE_DRIVER_H_
#define RASPUTIN_RANGE_LEASES_LEASE_DRIVER_H_

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "consensus/lease/store_leases.h"
#include "consensus/log/shared_log.h"
#include "range/health/vitals_exchange.h"
#include "range/leases/rollback_detector.h"
#include "range/state/store_options.h"
#include "range/types/lease_output.h"
#include "range/types/ports.h"
#include "range/types/request.h"
#include "rasputin/storage/v1/storage.pb.h"

namespace rasputin::range {

class LeaseDriver {
 public:
  // `log` and `detector` must outlive the object. promise_duration() must be in the manifest before
  // the first Step.
  LeaseDriver(const StoreOptions& options, const storage::v1::StoreManifest& manifest,
              const consensus::log::Recovered& recovered, consensus::log::SharedLog* log,
              RollbackDetector* detector, const ClockReading& now);

  // Returns P, the length of the promises that this process gives.
  consensus::Duration promise_duration() const { return promise_duration_; }
  VitalsExchange* vitals() { return &vitals_; }

  void SetPeers(const std::vector<StoreId>& peers);
  void Tick(const ClockReading& now);
  void Step(const ClockReading& now, const consensus::lease::LeaseMessage& message);
  void HearUnknownStore(const ClockReading& now, const consensus::lease::LeaseMessage& message);
  void SetConnected(const ClockReading& now, StoreId peer, bool is_connected);
  bool OnLogDurable(const ClockReading& now, const consensus::DualInstant& started,
                    consensus::log::Lsn durable);
  void SetLoopBusySince(std::optional<consensus::Instant> since);
  LeaseWithdrawal Withdraw(const ClockReading& now, StoreId peer);
  LeaseOutput TakeOutput();
  consensus::Instant NextDeadline() const;

 private:
  void CollectEffects(consensus::Instant now);
  void ApplyStanding(consensus::lease::LeaseEffects* effects);

  const StoreId self_;
  consensus::log::SharedLog* const log_;
  RollbackDetector* const rollback_detector_;
  const std::set<uint64_t> forgotten_;  // Messages from these stores are dropped.
  VitalsExchange vitals_;
  consensus::Instant tick_due_ = consensus::Instant::max();  // As of the last tick.
  consensus::Duration promise_duration_{};
  std::unique_ptr<consensus::lease::StoreLeases> store_leases_;
  std::vector<StoreId> peers_;
  LeaseOutput output_;
  // This is the last update as StoreLeases made it, and the standing with which it was passed on.
  std::optional<consensus::lease::LeaseUpdate> last_update_;
  RollbackDetector::Standing last_standing_ = RollbackDetector::Standing::kSound;
  // Holds the appends that are not durable yet, in order, each with its persist sequence.
  std::deque<std::pair<consensus::log::Lsn, uint64_t>> undurable_;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_LEASES_LEASE_DRIVER_H_
