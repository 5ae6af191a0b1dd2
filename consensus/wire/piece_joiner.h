// Joins the pieces that arrive on one stream into the elements that a SendQueue has cut [H-28].
//
// The unfinished elements are bounded by the sender's queue, and by kBytesMax whatever the sender
// does. The class is deterministic and not thread-safe.

#ifndef RASPUTIN_CONSENSUS_WIRE_PIECE_JOINER_H_
#define RASPUTIN_CONSENSUS_WIRE_PIECE_JOINER_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "consensus/wire/frame.h"
#include "consensus/wire/transfer.h"

namespace rasputin::consensus::wire {

class PieceJoiner {
 public:
  // The largest queue holds 64 MiB and one whole frame of each of its three kinds.
  static constexpr size_t kBytesMax = size_t{512} << 20;

  // Takes the pieces out of `frame`, and puts the elements that they complete before the frame's
  // own. Returns the transfers that have advanced, or an error that must end the stream.
  absl::StatusOr<std::vector<Transfer>> Join(Frame* frame);

 private:
  std::map<std::pair<Cargo, uint64_t>, absl::Cord> unfinished_;
  size_t bytes_ = 0;
};

}  // namespace rasputin::consensus::wire

#endif  // RASPUTIN_CONSENSUS_WIRE_PIECE_JOINER_H_
