// Removes the oldest changes of a keyspace, and the rows that only they needed [E-11].
//
// The function is deterministic. Errors stay in the writer.

#ifndef RASPUTIN_KV_ETCD_KEYSPACE_SWEEP_H_
#define RASPUTIN_KV_ETCD_KEYSPACE_SWEEP_H_

#include <cstdint>

#include "kv/etcd/keyspace_writer.h"

namespace rasputin::kv {

// Removes about 1,000 changes below both `below` and the compacted revision. Returns whether
// another call would remove more. Changes that a protected timestamp keeps do not count as such.
bool SweepKeyspace(uint64_t below, KeyspaceWriter* writer);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ETCD_KEYSPACE_SWEEP_H_
