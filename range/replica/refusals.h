// Makes the responses with which a replica refuses a request.
//
// The functions are pure.

#ifndef RASPUTIN_RANGE_REPLICA_REFUSALS_H_
#define RASPUTIN_RANGE_REPLICA_REFUSALS_H_

#include <cstdint>
#include <optional>

#include "kv/format/outcome.h"
#include "kv/history/window.h"
#include "range/types/request.h"

namespace rasputin::range {

// The sender may ask again after `retry_after` [T-14].
Response RefuseLocked(consensus::Duration retry_after = {});
// Says that `version` lies above `limit`, while the clock of `store` shows `clock` [T-2].
Response RefuseAhead(StoreId store, uint64_t version, uint64_t clock, uint64_t limit);

// Converts an outcome of the kv layer into a response.
Response ToResponse(const kv::Outcome& outcome);

// [T-92] Refuses a write of rows at the leader of a sealed range. Transactions may still finish.
std::optional<Response> RefuseBySeal(consensus::StoreId leader, const kv::RangeScope& scope,
                                     kv::Operation operation);

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_REPLICA_REFUSALS_H_
