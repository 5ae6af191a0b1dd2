// Provides the temporary files in which the keys of a keyspace are sorted for a snapshot of etcd.
//
// Its method blocks, and so do those of the files and their destructors. Only Workers may run them.
// An implementation is thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_PORTS_SNAPSHOT_FILES_H_
#define RASPUTIN_SERVER_FRONT_PORTS_SNAPSHOT_FILES_H_

#include <cstdint>
#include <memory>

#include "absl/status/statusor.h"
#include "api/etcd_snapshot/scratch_file.h"

namespace rasputin::server {

class SnapshotFiles {
 public:
  virtual ~SnapshotFiles() = default;
  // Returns an empty file that is expected to grow to `bytes`, or fails if the disk cannot spare
  // them. The file fails too when the store needs the space. Each error is a sentence for the
  // client that says what to do.
  virtual absl::StatusOr<std::unique_ptr<api::etcd::ScratchFile>> Create(uint64_t bytes) = 0;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_PORTS_SNAPSHOT_FILES_H_
