// The distance by which a keyspace leaves revisions behind that it may have lost.
//
// It is part of the replicated state machine, so a change needs a new cluster version.

#ifndef RASPUTIN_KV_ETCD_SKIPPED_REVISIONS_H_
#define RASPUTIN_KV_ETCD_SKIPPED_REVISIONS_H_

#include <cstdint>

namespace rasputin::kv {

// A recovery, a restore and an import each skip at least this many revisions [E-16].
inline constexpr uint64_t kSkippedRevisions = 1'000'000'000;

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ETCD_SKIPPED_REVISIONS_H_
