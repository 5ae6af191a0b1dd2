// Describes the replicas of a store for operators and for placement.
//
// The functions change nothing. They belong to the event loop side of the store.

#ifndef RASPUTIN_RANGE_REVIEW_REPLICA_REPORTS_H_
#define RASPUTIN_RANGE_REVIEW_REPLICA_REPORTS_H_

#include <vector>

#include "range/replica/replica.h"
#include "range/state/replica_table.h"
#include "range/types/census.h"
#include "range/types/ports.h"
#include "range/types/replica_status.h"
#include "range/types/store_summary.h"

namespace rasputin::range {

ReplicaStatus StatusOf(const Replica& replica, const ClockReading& now);
// Returns the ranges that the store leads with a valid lease, sorted by id.
std::vector<LedRange> ListLedRanges(const ReplicaTable& replicas, const ClockReading& now);
ReplicaCounts CountsOf(const ReplicaTable& replicas, const ClockReading& now);
Census CensusOf(const ReplicaTable& replicas, const ClockReading& now);

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_REVIEW_REPLICA_REPORTS_H_
