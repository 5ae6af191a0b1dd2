// Says which keys a request needs to be free of locks [T-14].
//
// Claims only decide when a request is tried; kv alone decides whether a lock stops it. They are
// sorted by key, and a malformed request has none. The functions are pure.

#ifndef RASPUTIN_RANGE_REPLICA_REQUEST_CLAIMS_H_
#define RASPUTIN_RANGE_REPLICA_REQUEST_CLAIMS_H_

#include <cstdint>
#include <vector>

#include "absl/strings/cord.h"
#include "kv/locks/lock_table.h"
#include "kv/txn/txn_commands.h"
#include "range/replica/pending_request.h"

namespace rasputin::range {

// A scan claims only the first of its keys that `locks` block. `locks` may be null.
kv::Claims ClaimsOf(const PendingRequest& pending, const kv::LockTable* locks, uint64_t floor);

// Returns the locks that the body of a kPrepare asks for.
std::vector<kv::Claim> LocksAskedBy(const absl::Cord& prepare);
// Returns the rank below which an attempt's locks are not awaited by this prepare [T-15]. It is 0
// if the prepare may wait for all.
uint64_t LowestRankAwaitedBy(const absl::Cord& prepare);
// Makes a prepare vote no without waiting.
void MakeYield(absl::Cord* prepare);

// Returns whether one side writes a key that the other side claims.
bool Conflict(const std::vector<kv::Claim>& a, const std::vector<kv::Claim>& b);

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_REPLICA_REQUEST_CLAIMS_H_
