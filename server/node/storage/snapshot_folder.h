// Keeps the temporary files of etcd's snapshots in the storage directory, without names.
//
// The files never take the space that the store wants free [C-8], and fail as soon as others have
// taken it. Errors have the code FAILED_PRECONDITION. The class is thread-safe.

#ifndef RASPUTIN_SERVER_NODE_STORAGE_SNAPSHOT_FOLDER_H_
#define RASPUTIN_SERVER_NODE_STORAGE_SNAPSHOT_FOLDER_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "server/front/ports/snapshot_files.h"
#include "server/front/routing/front_options.h"

namespace rasputin::server {

// A shared_ptr must own the object, because its files keep it alive.
class SnapshotFolder final : public SnapshotFiles,
                             public std::enable_shared_from_this<SnapshotFolder> {
 public:
  // `space` measures the folder's disk. `free_bytes_min` is that of kv::BlobOptions.
  SnapshotFolder(std::string path, std::function<DiskSpace()> space,
                 std::optional<uint64_t> free_bytes_min);

  absl::StatusOr<std::unique_ptr<api::etcd::ScratchFile>> Create(uint64_t bytes) override;

 private:
  class File;

  absl::Status CheckRoom(uint64_t bytes) const;

  const std::string path_;
  const std::function<DiskSpace()> space_;
  const std::optional<uint64_t> free_bytes_min_;
  std::atomic<uint64_t> promised_bytes_{0};  // The open files are expected to grow by this much.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NODE_STORAGE_SNAPSHOT_FOLDER_H_
