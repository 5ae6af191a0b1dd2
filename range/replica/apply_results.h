// What applying entries yields besides rows: answers, and effects on other replicas.
//
// A replica collects them, and the store acts on them later. All are plain values.

#ifndef RASPUTIN_RANGE_REPLICA_APPLY_RESULTS_H_
#define RASPUTIN_RANGE_REPLICA_APPLY_RESULTS_H_

#include <cstdint>
#include <variant>
#include <vector>

#include "consensus/core/message.h"
#include "consensus/core/types.h"
#include "range/replica/pending_request.h"
#include "range/types/request.h"
#include "rasputin/storage/v1/storage.pb.h"

namespace rasputin::range {

// A child that an applied split asks the store to create [H-15].
struct SplitEffect {
  RangeDescriptor left;
  RangeDescriptor right;
  ReplicaId child_leader;
  uint64_t version_floor = 0;
  bool proposed_here = false;  // Only the proposing process may lead the child's first term.
};

// Members of a range changed by an applied configuration [H-14].
struct MembershipEffect {
  RangeDescriptor before;
  RangeDescriptor after;
};

// The descriptor changed by a step of a merge or by a drop.
struct DescriptorEffect {
  RangeDescriptor after;
};

// The range has absorbed its right neighbour, whose replica goes.
struct MergeEffect {
  RangeDescriptor left;
  storage::v1::AbsorbedRange absorbed;
};

// A merge cannot be applied before the right neighbour's replica here has applied its log up to
// `position`, which the merge vouches to be committed.
struct AwaitedRange {
  RangeId right;
  consensus::LogPosition position;
};

using ApplyEffect = std::variant<SplitEffect, MembershipEffect, DescriptorEffect, MergeEffect>;

// Holds the answers and effects that wait until the turn's batch is written.
struct ApplyResults {
  std::vector<Answer> answers;
  // The effects are in the order of applying, which is how descriptors must be reported.
  std::vector<ApplyEffect> effects;
  // A short command can return large values, so these bytes count towards the batch's limit.
  uint64_t outcome_bytes = 0;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_REPLICA_APPLY_RESULTS_H_
