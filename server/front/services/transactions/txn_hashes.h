// Sums up what a client has asked for in a commit, to tell a repeat from another request.
//
// Both functions take the request as it was parsed, before its collections are bound. So they see
// the names of collections, and no step that a node adds. Their results are stored, so what goes
// into them must never change. Expiries are left out, because a caller may count them down. The
// functions are pure.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_TRANSACTIONS_TXN_HASHES_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_TRANSACTIONS_TXN_HASHES_H_

#include <cstdint>
#include <string>

#include "server/front/services/transactions/txn_request.h"

namespace rasputin::server {

// [H-26] Covers the comparisons, both branches, the appends and the idempotency key. It is not 0.
uint32_t FingerprintOfCommit(const TxnRequest& request);

// [T-97] Returns the SHA-256 of `operations`, positions and appends. It leaves comparisons out,
// since a repeat may have read anew. The gets count, because the answer has a result for each.
std::string DigestOfOperations(const TxnRequest& request);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_TRANSACTIONS_TXN_HASHES_H_
