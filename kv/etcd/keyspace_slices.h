// Turns a command of a keyspace that is too long for a turn into sliced work [E-19].
//
// The work is deterministic and idempotent. It keeps its progress in memory, so its slices must run
// one after the other, each on the rows that the one before has left.

#ifndef RASPUTIN_KV_ETCD_KEYSPACE_SLICES_H_
#define RASPUTIN_KV_ETCD_KEYSPACE_SLICES_H_

#include <memory>

#include "kv/format/command.h"
#include "kv/format/outcome.h"
#include "kv/range_state/range_scope.h"
#include "kv/range_state/slice.h"

namespace rasputin::kv {

// See CollectionType::PlanSlices. The scope's sink hears of no change.
SlicedWork PlanKeyspaceSlices(const RangeScope& scope, const Command& command,
                              std::shared_ptr<Outcome> outcome);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ETCD_KEYSPACE_SLICES_H_
