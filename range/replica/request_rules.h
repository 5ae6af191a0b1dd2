// Says which requests and commands a replica refuses before they reach its log.
//
// Each function returns the refusal, or nullopt if the request may go on. A refused request was not
// executed. disk_rules.h and future_versions.h have further rules.

#ifndef RASPUTIN_RANGE_REPLICA_REQUEST_RULES_H_
#define RASPUTIN_RANGE_REPLICA_REQUEST_RULES_H_

#include <optional>

#include "kv/format/command.h"
#include "range/replica/replica_state.h"
#include "range/types/request.h"

namespace rasputin::range {

// Refuses requests that a frozen or dropped range does not serve.
std::optional<Response> RefuseClosed(const ReplicaState& state, const Request& request);
// Refuses a write that adds data to an oversized range.
std::optional<Response> RefuseBySize(const ReplicaState& state, const ClockReading& now,
                                     const Request& request);
// Refuses a request id that is too old or too far ahead before a wrong clock can raise the floor
// with it, and a vote or a close that is too far ahead [T-2].
std::optional<Response> RefuseByClock(const ReplicaState& state, const kv::Command& command);
// Refuses a command that would need a value which is known to be damaged [C-6].
std::optional<Response> RefuseByDamage(ReplicaState* state, const kv::Command& command);

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_REPLICA_REQUEST_RULES_H_
