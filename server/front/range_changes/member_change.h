// Chooses the next step of a change of a range's members [H-14].
//
// The step depends only on the range's descriptor and the goal, so any node can continue after a
// crash. range/ executes the step, and server/front/services/admin/cluster_replica_calls.h drives
// the loop. The functions are pure and thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_RANGE_CHANGES_MEMBER_CHANGE_H_
#define RASPUTIN_SERVER_FRONT_RANGE_CHANGES_MEMBER_CHANGE_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/strings/cord.h"
#include "server/front/ports/ports.h"

namespace rasputin::server {

struct MemberStep {
  enum class Kind : uint8_t {
    kDone = 1,    // The range has the requested members.
    kWait = 2,    // The leader finishes a step by itself.
    kAsk = 3,     // The caller must ask the leader for `change`.
    kRefuse = 4,  // The change is not allowed; `text` says why.
  };
  Kind kind = Kind::kDone;
  range::ReplicaChange change;
  std::string text;  // Tells the user what is being done or waited for.
};

// How many voters a change may leave, whoever else changes the range meanwhile.
struct VoterBounds {
  size_t min = 0;
  size_t max = SIZE_MAX;
};

// Returns the next step towards a voter on the store `add` and no replica on the store `remove`.
// Either may be 0. With both, the one replaces the other. A removal that leaves fewer than
// `bounds.min` voters is refused, and so is replacing a store without a replica. If somebody else
// has replaced the store meanwhile, a learner that would exceed `bounds.max` is removed again.
MemberStep NextMemberStep(const range::RangeDescriptor& range, uint64_t add, uint64_t remove,
                          const VoterBounds& bounds);
// Returns the bounds for a change that begins now. A replacement keeps the number of voters, and a
// removal lowers it by one.
VoterBounds BoundsOf(const range::RangeDescriptor& range, uint64_t add, uint64_t remove);

// Encodes the body of a ForwardKind::kChangeReplicas request.
absl::Cord EncodeReplicaChange(const range::ReplicaChange& change);
// Returns nullopt if the body is not a step that this version knows.
std::optional<range::ReplicaChange> DecodeReplicaChange(const absl::Cord& body);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_RANGE_CHANGES_MEMBER_CHANGE_H_
