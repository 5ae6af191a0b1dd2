// Decides from the digests of a comparison which replicas are wrong.
//
// The functions are pure.

#ifndef RASPUTIN_RANGE_INTEGRITY_VERDICT_H_
#define RASPUTIN_RANGE_INTEGRITY_VERDICT_H_

#include "range/types/request.h"
#include "rasputin/type/v1/comparison.pb.h"

namespace rasputin::range {

// Returns whether any two replicas that take part have different digests.
bool DigestsDiffer(const type::v1::RangeComparison& comparison);
// Sets the outcome and `equal_at_ms`, and says who is outvoted. `before` is the last verdict.
void DecideVerdict(const RangeDescriptor& range, const type::v1::RangeComparison& before,
                   type::v1::RangeComparison* comparison);

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_INTEGRITY_VERDICT_H_
