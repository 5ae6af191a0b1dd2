// Names a large element that a link carries in pieces [H-28].
//
// A link reports each step of such a transfer to its store. Those who wait for the element, or for
// its answer, then know that it is neither lost nor stuck [H-27]. These are plain values.

#ifndef RASPUTIN_CONSENSUS_WIRE_TRANSFER_H_
#define RASPUTIN_CONSENSUS_WIRE_TRANSFER_H_

#include <cstdint>

#include "consensus/core/types.h"

namespace rasputin::consensus::wire {

// The numbers are those of peer.v1.Cargo.
enum class Cargo : uint8_t {
  kEntries = 1,  // An append that is not empty.
  kPulledEntries = 2,
  kSnapshotChunk = 3,
  kRepair = 4,
  kOtherMessage = 5,
  kRequest = 6,
  kReply = 7,
};

struct Transfer {
  RangeId range;  // It has no meaning for a reply.
  Cargo cargo = Cargo::kOtherMessage;
  bool is_incoming = false;
};

}  // namespace rasputin::consensus::wire

#endif  // RASPUTIN_CONSENSUS_WIRE_TRANSFER_H_
