// Applies kClaimLabels, which grants, renews and restores the leases of senders' labels [C-66].
//
// storage/v1/timeseries.proto has its body. A repeated command does no harm, and a malformed one
// changes nothing. An error status means an engine failure or damage [H-18]. The functions are
// deterministic.

#ifndef RASPUTIN_KV_TIMESERIES_LABEL_LEASE_H_
#define RASPUTIN_KV_TIMESERIES_LABEL_LEASE_H_

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "kv/engine/indexed_batch.h"
#include "kv/format/command.h"
#include "kv/format/outcome.h"
#include "kv/range_state/range_scope.h"
#include "rasputin/storage/v1/timeseries.pb.h"

namespace rasputin::kv {

// Returns the user key of a lease. These keys have the order of their numbers.
std::string LabelLeaseKey(uint64_t lease);

// Returns false if live points of the stream have gone to other chains, where they may have counted
// what the claim restores. The claim then changes nothing.
bool MayRestoreTerm(const storage::v1::LabelLease& lease, const storage::v1::LabelClaim& claim);

absl::StatusOr<Outcome> ApplyClaimLabels(const RangeScope& scope, const Command& command,
                                         IndexedBatch* batch);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_TIMESERIES_LABEL_LEASE_H_
