// Reads the changes of a keyspace, and finds the revision of a version [E-18].
//
// Above the swept revision there are no gaps, so both need only gets. `rows` keeps the errors. The
// functions are deterministic, and never wait.

#ifndef RASPUTIN_KV_ETCD_KEYSPACE_CHANGES_H_
#define RASPUTIN_KV_ETCD_KEYSPACE_CHANGES_H_

#include <cstdint>

#include "kv/etcd/keyspace_rows.h"
#include "rasputin/storage/v1/keyspace.pb.h"

namespace rasputin::kv {

// Takes at most 1 MiB for `bytes_wanted`, and that much if it is 0. A revision is only divided
// before a wanted change, unless an unlimited command has made it. Then a part of it may be empty.
void ReadKeyspaceChanges(const storage::v1::KeyspaceChangesRead& read,
                         const KeyspaceStateRow& state, KeyspaceRows* rows,
                         storage::v1::KeyspaceAnswer* answer);
// Answers a KeyspaceRead whose `revision_at` is `version`.
void FindKeyspaceRevision(uint64_t version, const KeyspaceStateRow& state, KeyspaceRows* rows,
                          storage::v1::KeyspaceAnswer* answer);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ETCD_KEYSPACE_CHANGES_H_
