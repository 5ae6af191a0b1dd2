// What applied entries ask of the store, once their batch is written.
//
// They are plain values.

#ifndef RASPUTIN_RANGE_REPLICA_APPLY_EFFECTS_H_
#define RASPUTIN_RANGE_REPLICA_APPLY_EFFECTS_H_

#include <cstdint>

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

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_REPLICA_APPLY_EFFECTS_H_
