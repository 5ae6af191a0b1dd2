// What a replica knew of its rows at one moment, for a job that runs while the replica moves on.
//
// It shares nothing with the replica. Several threads may read its scope at once, but only one may
// apply commands to it.

#ifndef RASPUTIN_RANGE_REPLICA_RANGE_COPY_H_
#define RASPUTIN_RANGE_REPLICA_RANGE_COPY_H_

#include "range/replica/range_data.h"
#include "range/types/request.h"

namespace rasputin::range {

struct RangeCopy {
  // The copy has no locks until RangeData::CopyLocks is called.
  explicit RangeCopy(const RangeData& original)
      : descriptor(original.descriptor()), data(&descriptor, original.scope().floor) {
    data.CopyVersions(original);
  }

  const RangeDescriptor descriptor;
  RangeData data;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_REPLICA_RANGE_COPY_H_
