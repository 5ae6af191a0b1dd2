// Plans how the keys with client leases and the rows of those leases come to agree again [T-25].
//
// Either side may be revived from a replica that lagged. A key whose lease lacks its row or the
// attachment would never be deleted, and so a lock would stay taken. The function is pure.

#ifndef RASPUTIN_RANGE_OFFLINE_LEASE_REPAIRS_H_
#define RASPUTIN_RANGE_OFFLINE_LEASE_REPAIRS_H_

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "range/offline/range_verdicts.h"
#include "range/offline/survivors.h"
#include "rasputin/storage/v1/recovery.pb.h"

namespace rasputin::range {

// The keys of the outer maps are the ids of revived ranges.
struct LeaseRepairs {
  // A range of leases gets each of these rows that it lacks. They map user keys to payloads.
  std::map<uint64_t, std::map<std::string, std::string>> needed_rows;
  // A range that has lost no write shows that these keys were deleted or rewritten.
  std::map<uint64_t, std::vector<storage::v1::LeasedKey>> ended_keys;
  // The grants of these full keys are among the lost writes, so they are deleted after the start.
  std::set<std::string> keys_of_lost_leases;
  // These may have left their lease, but no report shows that they have ceased to exist.
  std::set<std::string> unjudged_keys;
  bool is_partial = false;  // A report that matters does not list its leased keys.
};

// Returns the id of the collection of client leases, or 0.
uint64_t FindLeaseCollection(const google::protobuf::RepeatedPtrField<type::v1::Collection>& all);

// Returns the rows with which the key is deleted, unless its lease has a row already.
std::map<std::string, std::string> ListRowsThatEnd(const storage::v1::LeasedKey& leased);

LeaseRepairs PlanLeaseRepairs(const Survivors& survivors, const RangeVerdicts& verdicts,
                              uint64_t lease_collection);

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_OFFLINE_LEASE_REPAIRS_H_
