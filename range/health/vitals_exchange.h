// Measures the store's disk, timers and round trips, and trades the figures with its peers.
//
// They travel on the messages of store leases. For a few seconds after a late round trip or timer,
// the store sends further pings, because those messages alone are too few to show lost packets.
//
// It is thread-safe, because both sides of the store use it.

#ifndef RASPUTIN_RANGE_HEALTH_VITALS_EXCHANGE_H_
#define RASPUTIN_RANGE_HEALTH_VITALS_EXCHANGE_H_

#include <cstdint>
#include <map>
#include <mutex>
#include <vector>

#include "consensus/core/types.h"
#include "consensus/lease/message.h"
#include "range/health/diagnosis.h"
#include "range/health/meters.h"
#include "range/types/health.h"
#include "range/types/siblings.h"

namespace rasputin::range {

class VitalsExchange {
 public:
  VitalsExchange(consensus::StoreId self, consensus::Duration lease_duration)
      : self_(self), lease_duration_(lease_duration) {}

  // The lease side calls these.
  void OnSync(consensus::Instant now, consensus::Duration took);
  // Reports a tick, and when it should have come at the latest.
  void OnTick(consensus::Instant now, consensus::Instant due);
  void Hear(consensus::Instant now, const consensus::lease::LeaseMessage& message);
  // Puts the vitals into `messages`, and adds those that only carry a ping or a pong.
  void Tell(consensus::Instant now, std::vector<consensus::lease::LeaseMessage>* messages);
  consensus::Instant NextDeadline() const;

  // The loop side calls these. The first leaves out what only the loop knows.
  Symptoms Measure(consensus::Instant now, const Siblings& siblings);
  void Publish(const Condition& own);

 private:
  struct Peer {
    Condition condition;
    consensus::Instant heard_at;
    JitterMeter round_trips;
    consensus::Duration told_jitter{};  // The peer has measured this on the same link.
    uint64_t pong = 0;                  // This is still to be sent.
  };

  void OnDelay(consensus::Instant now, consensus::Duration delay);

  const consensus::StoreId self_;
  const consensus::Duration lease_duration_;

  mutable std::mutex mutex_;
  Condition own_;
  std::map<consensus::StoreId, Peer> peers_;
  LatencyMeter syncs_;
  JitterMeter timers_;
  bool owes_pong_ = false;
  int64_t pings_ = 0;
  consensus::Instant ping_at_ = consensus::Instant::max();
  consensus::Instant pings_until_{};
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_HEALTH_VITALS_EXCHANGE_H_
