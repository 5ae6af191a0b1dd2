// Keeps versions that a wrong clock has left in the future from spreading, and admits the command
// that takes a range back from there [T-60].
//
// A leader asks these functions before it logs a command. They are pure.

#ifndef RASPUTIN_RANGE_REPLICA_FUTURE_VERSIONS_H_
#define RASPUTIN_RANGE_REPLICA_FUTURE_VERSIONS_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/strings/cord.h"
#include "kv/format/command.h"
#include "kv/range_state/range_scope.h"
#include "range/replica/version_clock.h"
#include "range/types/request.h"

namespace rasputin::range {

absl::Cord RewindBody();
bool IsRewind(kv::Operation operation, const absl::Cord& body);
// Locks and merges tie a range's versions to those of others, so a rewind waits for their end.
bool MayRewind(const RangeDescriptor& descriptor, const kv::RangeScope& scope);

struct LeaderVersions {
  uint64_t highest = 0;  // No entry of the log has a higher version.
  bool settled = false;  // All entries of earlier terms are applied.
  bool rewinds = false;  // A rewind is in the log, and what follows it is not known yet.
};

// Lowers the version of a rewind, and that of a resolve which has nothing to write here. Refuses
// commands that would carry a version from the future to other rows.
std::optional<Response> MindFuture(const VersionClock& clock, const LeaderVersions& leader,
                                   const RangeDescriptor& descriptor, const kv::RangeScope& scope,
                                   kv::Command* command);

// Returns the end of an error about clocks, if the store knows that it is itself the cause.
std::string ClockAdvice(const VersionClock& clock, uint64_t highest_version);

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_REPLICA_FUTURE_VERSIONS_H_
