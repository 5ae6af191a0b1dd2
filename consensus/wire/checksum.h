// The checksum that goes with each message between nodes [H-25].
//
// It stands before the encoded message, as a field of its own. A message without one is accepted,
// so that a node can tell an older program by its answer to a probe.
// The checksum of TCP has only 16 bits, and covers nothing inside a proxy or a network
// card. A ChecksumReader is not thread-safe.

#ifndef RASPUTIN_CONSENSUS_WIRE_CHECKSUM_H_
#define RASPUTIN_CONSENSUS_WIRE_CHECKSUM_H_

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/cord.h"

namespace rasputin::consensus::wire {

absl::Cord AddChecksum(absl::Cord message);

// Checks the messages of one stream. Once one of them had a checksum, all later ones need one.
class ChecksumReader {
 public:
  // Returns the message without its checksum, or UNAVAILABLE if it was changed on its way.
  absl::StatusOr<absl::Cord> Read(absl::Cord message);

 private:
  bool expects_checksum_ = false;
};

// Returns the error of a message that does not match its checksum.
absl::Status DamagedOnItsWay();

}  // namespace rasputin::consensus::wire

#endif  // RASPUTIN_CONSENSUS_WIRE_CHECKSUM_H_
