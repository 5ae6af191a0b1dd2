// Messages between stores about store leases [S-1], [S-2], as plain values.
//
// Not responsible for encoding (consensus/wire) nor delivery: each may be lost, repeated, delayed.

#ifndef RASPUTIN_CONSENSUS_LEASE_MESSAGE_H_
#define RASPUTIN_CONSENSUS_LEASE_MESSAGE_H_

#include <cstdint>
#include <variant>

#include "consensus/core/message.h"
#include "consensus/core/types.h"

namespace rasputin::consensus::lease {

struct SupportRequest {
  Epoch epoch;
  Round round;
  Nonce echo;         // The newest nonce of the receiver that the sender has heard; 0: none yet.
  Duration length{};  // Of the lease [S-15]. Zero stands for D.
};

struct SupportReply {
  Epoch epoch;  // Of the request.
  Round round;  // Of the request.
  bool supported = false;
  Epoch lowest_accepted;  // The lowest epoch that would be accepted [S-5]; durable at the sender.
  Nonce nonce;            // New with every answer, refusals too [S-2].
};

// How the sender fares; see Vitals in peer.proto. The leases themselves do not look at it.
struct Vitals {
  uint64_t fitness = 0;  // 0: the sender tells nothing.
  uint64_t sickness = 0;
  uint64_t sync_us = 0;
  uint64_t jitter_us = 0;
  uint64_t link_jitter_us = 0;
  uint64_t pressure_percent = 0;
  uint64_t ping = 0;
  uint64_t pong = 0;
  uint64_t disk_full = 0;
};

// The fields of Vitals, in the order of their numbers on the wire.
inline constexpr uint64_t Vitals::*kVitalsFields[] = {
    &Vitals::fitness,   &Vitals::sickness,       &Vitals::sync_us,
    &Vitals::jitter_us, &Vitals::link_jitter_us, &Vitals::pressure_percent,
    &Vitals::ping,      &Vitals::pong,           &Vitals::disk_full};

struct LeaseMessage {
  StoreId from;
  StoreId to;
  std::variant<SupportRequest, SupportReply> body;
  Stamp stamp{};
  Vitals vitals{};
};

}  // namespace rasputin::consensus::lease

#endif  // RASPUTIN_CONSENSUS_LEASE_MESSAGE_H_
