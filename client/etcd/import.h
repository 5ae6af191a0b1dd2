// Copies the keys, with their revisions, and the leases of a running etcd into a keyspace.
//
// It reads all keys at one revision, and then the changes since. Keys with a lease may change
// meanwhile, because leases run out even when all programs are stopped. The function blocks.

#ifndef RASPUTIN_CLIENT_ETCD_IMPORT_H_
#define RASPUTIN_CLIENT_ETCD_IMPORT_H_

#include <cstdint>
#include <functional>

#include "absl/status/status.h"
#include "client/backup/keyspace_client.h"
#include "client/etcd/etcd_link.h"

namespace rasputin::client::etcd {

struct Imported {
  bool begun = false;     // The keyspace may have been changed.
  uint64_t revision = 0;  // The keys are those of this revision of the source.
};

// The keyspace must never have been written, or be left by an import that failed. It refuses etcd's
// calls until an import succeeds. Errors are those of the client, and FAILED_PRECONDITION for all
// that concerns the source. `on_keys` is told how many keys have been read, and of how many.
absl::Status Import(EtcdLink* source, const backup::KeyspaceClient& target,
                    const std::function<void(uint64_t done, uint64_t total)>& on_keys,
                    Imported* result);

}  // namespace rasputin::client::etcd

#endif  // RASPUTIN_CLIENT_ETCD_IMPORT_H_
