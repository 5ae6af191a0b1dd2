// Refuses the stale reads in a request, for a caller whose revocation the node may have missed.
//
// A node that is cut off learns of no revocation. Most calls then fail by themselves, because they
// need the leader of a range. The others are stale reads, which any replica answers from what it
// has. The function is pure.

#ifndef RASPUTIN_SERVER_FRONT_ACCESS_STALE_READS_H_
#define RASPUTIN_SERVER_FRONT_ACCESS_STALE_READS_H_

#include <cstdint>

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "server/front/ports/rpc.h"

namespace rasputin::server {

// For this long after a node was last in touch with the others, it may serve stale reads.
inline constexpr int64_t kStaleReadSeconds = 60;

// Returns UNAVAILABLE if the request is a stale read. Those of a pipeline are removed from it, and
// their errors appended to `results`, as in CheckRequest.
//
// A read at a version of the last kStaleReadSeconds passes, so that transactions go on. A replica
// can answer it only if it has heard from a quorum since that version.
absl::Status RefuseStaleReads(Rpc rpc, int64_t now_seconds, absl::Cord* request,
                              absl::Cord* results);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ACCESS_STALE_READS_H_
