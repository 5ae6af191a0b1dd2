// Writes keys and leases as a snapshot of etcd, which `etcdutl snapshot restore` takes.
//
// The snapshot is compacted, and has neither members nor users. Memory holds 32 MiB of keys and the
// ids of the leases. Errors are those of client/backup/file.h. The class is not thread-safe.

#ifndef RASPUTIN_CLIENT_ETCD_SNAPSHOT_WRITER_H_
#define RASPUTIN_CLIENT_ETCD_SNAPSHOT_WRITER_H_

#include <cstdint>
#include <map>
#include <string>

#include "absl/status/statusor.h"
#include "client/backup/file.h"
#include "client/etcd/revision_sorter.h"

namespace rasputin::client::etcd {

class SnapshotWriter {
 public:
  // Both files must be empty, open for reading and writing, and outlive the object.
  SnapshotWriter(backup::File* snapshot, backup::File* scratch);

  // Keys and leases may come in any order. `key` is an encoded mvccpb.KeyValue.
  absl::Status AddKey(uint64_t mod_revision, int64_t lease, const std::string& key);
  void AddLease(int64_t id, uint64_t ttl_seconds);
  // etcd will start at `revision`. A key whose lease was not added is left out, because it would
  // never end. Returns the number of keys that were written.
  absl::StatusOr<uint64_t> Finish(uint64_t revision);

 private:
  backup::File* const snapshot_;
  RevisionSorter keys_;
  std::map<uint64_t, uint64_t> ttl_seconds_;  // The key is the id of the lease.
};

}  // namespace rasputin::client::etcd

#endif  // RASPUTIN_CLIENT_ETCD_SNAPSHOT_WRITER_H_
