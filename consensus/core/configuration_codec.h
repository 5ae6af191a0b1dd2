// The payload of a configuration entry as bytes, and back [H-14].
//
// Not responsible for what makes a change legal (leadership.cc). Pure functions; thread-safe.
//
//   format (1 byte; 1, or 2 to 4 for one that was forced), number of voters, of outgoing voters, of
//   learners (4 bytes each), then the members of the three lists in this order: replica id, store
//   id (8 bytes each). Format 4 ends with a time (8 bytes). Big-endian.
//
// A worked example is in consensus/README.md.

#ifndef RASPUTIN_CONSENSUS_CORE_CONFIGURATION_CODEC_H_
#define RASPUTIN_CONSENSUS_CORE_CONFIGURATION_CODEC_H_

#include <cstddef>
#include <cstdint>

#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "consensus/core/configuration.h"

namespace rasputin::consensus {

// Members of each list at most.
inline constexpr size_t kConfigurationMembersMax = 64;

absl::Cord EncodeConfiguration(const Configuration& configuration);

// The same, marked as not the group's own decision: an operator made it offline, of a survivor
// alone, after the group lost its majority (range/offline/offline_store.h). It counts as any other.
// `begins_history` asks the state machine to disown older positions. With it, `unix_ms` tells the
// time, unless it is 0. Stored entries may lack both.
absl::Cord EncodeForcedConfiguration(const Configuration& configuration,
                                     bool begins_history = false, uint64_t unix_ms = 0);
bool IsForcedConfiguration(const absl::Cord& bytes);
bool BeginsHistory(const absl::Cord& bytes);
// Returns the `unix_ms` of a configuration that decodes, or 0.
uint64_t ForcedAtMs(const absl::Cord& bytes);

// Of either kind. DataLoss: not such bytes, no voters, or a list that is not sorted by replica id,
// has duplicates, unset ids or more than kConfigurationMembersMax members.
absl::StatusOr<Configuration> DecodeConfiguration(const absl::Cord& bytes);

}  // namespace rasputin::consensus

#endif  // RASPUTIN_CONSENSUS_CORE_CONFIGURATION_CODEC_H_
