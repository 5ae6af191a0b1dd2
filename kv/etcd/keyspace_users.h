// Changes the users and roles of a keyspace, with etcd's rules [E-30].
//
// The node has judged whether the caller may. A refusal changes nothing, and errors stay in the
// writer's rows. The functions are deterministic.

#ifndef RASPUTIN_KV_ETCD_KEYSPACE_USERS_H_
#define RASPUTIN_KV_ETCD_KEYSPACE_USERS_H_

#include <optional>

#include "kv/etcd/keyspace_rows.h"
#include "kv/etcd/keyspace_writer.h"
#include "rasputin/storage/v1/keyspace.pb.h"

namespace rasputin::kv {

// These two return the refusal or KEYSPACE_REFUSAL_UNSPECIFIED, or nullopt for a malformed body.
std::optional<storage::v1::KeyspaceRefusal> ChangeKeyspaceUsers(
    const storage::v1::KeyspaceUsersChange& change, KeyspaceWriter* writer);
std::optional<storage::v1::KeyspaceRefusal> LoadKeyspaceUsers(
    const storage::v1::KeyspaceUsersLoad& load, KeyspaceWriter* writer);

// Returns a refusal unless the user root exists and has the role root.
storage::v1::KeyspaceRefusal CheckKeyspaceRoot(KeyspaceRows* rows);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ETCD_KEYSPACE_USERS_H_
