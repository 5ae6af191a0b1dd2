// Changes the rows of a replica that is about to go on alone, so that they fit what clients and
// other ranges have seen.
//
// The other replicas are removed, so nothing needs to be replicated. A repetition does no harm.

#ifndef RASPUTIN_RANGE_OFFLINE_REVIVED_ROWS_H_
#define RASPUTIN_RANGE_OFFLINE_REVIVED_ROWS_H_

#include <cstdint>

#include "absl/status/status.h"
#include "kv/engine/engine.h"
#include "range/offline/lease_repairs.h"
#include "range/types/descriptor.h"

namespace rasputin::range {

bool NeedsRepair(const RangeDescriptor& range, const LeaseRepairs& leases);
// The replica must have applied its whole log. The caller makes the changes durable.
absl::Status RepairRows(const RangeDescriptor& range, const LeaseRepairs& leases, uint64_t now_ms,
                        kv::Engine* engine);

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_OFFLINE_REVIVED_ROWS_H_
