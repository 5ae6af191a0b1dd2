// Decides what leaders propose and followers accept while disks are full [C-8] [C-34].
//
// The aim is that a quorum of each range keeps room for deletions. The functions change nothing,
// and only the store's thread may call them.

#ifndef RASPUTIN_RANGE_REPLICA_DISK_RULES_H_
#define RASPUTIN_RANGE_REPLICA_DISK_RULES_H_

#include <optional>

#include "consensus/core/configuration.h"
#include "consensus/core/message.h"
#include "kv/range_state/range_scope.h"
#include "range/replica/replica_context.h"
#include "range/types/request.h"

namespace rasputin::range {

// Returns whether this store refuses all writes that add data.
bool HasFullDisk(const ReplicaContext& context);
// Returns whether another store reports that.
bool HasFullPeer(const ReplicaContext& context);
// Returns whether this store's disk is full, or has less room than --bulk-free-bytes-min. It asks
// the disk.
bool IsShortOfSpace(const ReplicaContext& context);
// Returns a voter's store with a full disk, if the live voters with room are no quorum.
std::optional<StoreId> FindNeededFullStore(const ReplicaContext& context, const ClockReading& now,
                                           const consensus::Configuration& members);

// Returns the answer to a write that a leader must not propose. `needed` is the result of
// FindNeededFullStore.
std::optional<Response> RefuseByDisk(const ReplicaContext& context, std::optional<StoreId> needed,
                                     const kv::RangeScope& scope, const Request& request);
// Shortens an append to what a follower has room for. Accepting less than was offered is safe,
// because the answer vouches only for what was taken.
void FitAppendToDisk(const ReplicaContext& context, const ClockReading& now,
                     const consensus::Configuration& members, const kv::RangeScope& scope,
                     consensus::Message* message);

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_REPLICA_DISK_RULES_H_
