// Flips single bits in what stores send to each other.
//
// A frame is hit on the wire. An entry is hit in a buffer before its frame gets a checksum, so that
// only its own checksum can tell. The class is not thread-safe.

#ifndef RASPUTIN_TESTS_SIM_BIT_FLIPS_H_
#define RASPUTIN_TESTS_SIM_BIT_FLIPS_H_

#include <optional>
#include <vector>

#include "absl/strings/cord.h"
#include "consensus/core/message.h"
#include "tests/sim/random.h"

namespace rasputin::sim {

class BitFlips {
 public:
  BitFlips(double chance, const Random& random) : chance_(chance), random_(random) {}

  // Returns what the receiver takes from the wire, or nullopt if it refuses the frame.
  std::optional<absl::Cord> Carry(absl::Cord frame);
  // Spares commands without a checksum. Returns whether it has flipped a bit.
  bool HitEntries(std::vector<consensus::Message>* messages);

 private:
  void Flip(absl::Cord* bytes);

  const double chance_;
  Random random_;
};

}  // namespace rasputin::sim

#endif  // RASPUTIN_TESTS_SIM_BIT_FLIPS_H_
