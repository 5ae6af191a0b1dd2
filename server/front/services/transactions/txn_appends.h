// Turns the appends of a commit into one step for each partition [T-66].
//
// The result depends only on the request and the numbers of partitions, so a repeat has the same
// steps. The function is pure.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_TRANSACTIONS_TXN_APPENDS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_TRANSACTIONS_TXN_APPENDS_H_

#include <cstdint>
#include <vector>

#include "absl/status/statusor.h"
#include "rasputin/txn/v1/txn.pb.h"
#include "server/front/services/transactions/txn_request.h"

namespace rasputin::server {

// Moves `request->appends` into its transaction, whose collections must be bound. Returns the
// partition of each new step, or INVALID_ARGUMENT with a message for the user.
absl::StatusOr<std::vector<txn::v1::LogAppended>> PlaceAppends(uint32_t pack_bytes,
                                                               TxnRequest* request);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_TRANSACTIONS_TXN_APPENDS_H_
