// Pure functions that say how each step of a merge changes a range's descriptor.
//
// A range (left) absorbs its right neighbour. Each step is one command in the log of one of the
// two. range/README.md, "Merge", explains the protocol. Replica applies the steps to the state.

#ifndef RASPUTIN_RANGE_TYPES_MERGE_H_
#define RASPUTIN_RANGE_TYPES_MERGE_H_

#include <cstdint>
#include <set>

#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"
#include "kv/format/command.h"
#include "rasputin/storage/v1/storage.pb.h"
#include "rasputin/type/v1/range.pb.h"

namespace rasputin::range {

using RangeDescriptor = type::v1::RangeDescriptor;

// Returns true for the operations that merge or drop ranges.
bool IsMergeStep(kv::Operation operation);

// Returns the stores of all replicas. Only ranges on the same stores merge.
std::set<uint64_t> StoresOf(const RangeDescriptor& descriptor);

// Returns whether a merge is noted and not abandoned. Such a range cannot split, change its members
// or be frozen for another merge.
bool IsMerging(const RangeDescriptor& descriptor);
// A frozen range serves nothing until it is absorbed or thawed.
bool IsFrozen(const RangeDescriptor& descriptor);
// Returns whether the range is frozen for that left neighbour.
bool IsFrozenBy(const RangeDescriptor& descriptor, uint64_t left_range_id);

// Returns the descriptor after the step whose encoded command is `body`. An unchanged generation
// means that the step has nothing to do. Returns FAILED_PRECONDITION, with the reason, if the step
// cannot be taken, and INVALID_ARGUMENT if the command is not a step.
absl::StatusOr<RangeDescriptor> AfterMergeStep(const RangeDescriptor& before,
                                               kv::Operation operation, absl::string_view body);

// Returns the freeze that a kMerge names. AfterMergeStep must have accepted its `body`.
storage::v1::FreezeResult FreezeOf(const absl::Cord& body);

// Returns the permanent record of the range that `merge` absorbs. `after` is the left range's
// descriptor after the merge.
storage::v1::AbsorbedRange AbsorbedBy(const storage::v1::MergeRanges& merge,
                                      const RangeDescriptor& after);

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_TYPES_MERGE_H_
