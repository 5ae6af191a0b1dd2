// Turns an order to change the members of a range into the configuration to propose [H-14].
//
// The functions are pure. Their errors are for the operator.

#ifndef RASPUTIN_RANGE_REPLICA_MEMBER_CHANGE_H_
#define RASPUTIN_RANGE_REPLICA_MEMBER_CHANGE_H_

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "consensus/core/core.h"
#include "range/types/request.h"

namespace rasputin::range {

// Returns `current` if it fulfils the order already.
absl::StatusOr<consensus::Configuration> ChangedMembers(const RangeDescriptor& descriptor,
                                                        const consensus::Configuration& current,
                                                        const ReplicaChange& change);

// Says why the group did not take a configuration.
absl::Status StatusOfChange(consensus::ProposeStatus status);

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_REPLICA_MEMBER_CHANGE_H_
