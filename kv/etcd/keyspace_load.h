// Takes one step of a restore or an import [E-16].
//
// The function is deterministic. Errors stay in the writer.

#ifndef RASPUTIN_KV_ETCD_KEYSPACE_LOAD_H_
#define RASPUTIN_KV_ETCD_KEYSPACE_LOAD_H_

#include <optional>

#include "kv/etcd/keyspace_writer.h"
#include "kv/format/outcome.h"
#include "rasputin/storage/v1/keyspace.pb.h"

namespace rasputin::kv {

// A step that fails returns its outcome, and one that is refused says so in `result`. Neither
// changes anything.
std::optional<Outcome> LoadKeyspace(const storage::v1::KeyspaceLoad& load, KeyspaceWriter* writer,
                                    storage::v1::KeyspaceResult* result);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ETCD_KEYSPACE_LOAD_H_
