// Opens the engine of a real store: RocksDB, with the blob files in its subfolder `bulk`.
//
// The server and the offline tools both open it this way. Whoever moves or copies the engine's
// folder, as a quarantine does, thus takes the blob files along.

#ifndef RASPUTIN_SERVER_OS_DISK_DISK_ENGINE_H_
#define RASPUTIN_SERVER_OS_DISK_DISK_ENGINE_H_

#include <glog/logging.h>

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <string>
#include <system_error>
#include <utility>

#include "absl/status/statusor.h"
#include "kv/blob/blob_engine.h"
#include "kv/blob/blob_options.h"
#include "kv/engine/engine.h"
#include "kv/engine/reread.h"
#include "kv/engine/rocks_engine.h"
#include "server/os/disk/posix_blob_files.h"

namespace rasputin::server {

struct DiskEngine {
  std::shared_ptr<PosixBlobFiles> files;
  std::unique_ptr<kv::Engine> tables;      // Its rows are places where values are separated.
  std::unique_ptr<kv::BlobEngine> engine;  // A store uses this one.
};

// [C-8] The reserve of a small disk is an eighth of it, and must have room for two flushes and a
// purge.
inline void FitToDisk(kv::RocksOptions* rocks, kv::BlobOptions* blob) {
  std::error_code error;
  const uint64_t bytes =
      std::filesystem::space(std::filesystem::path(rocks->path).parent_path(), error).capacity;
  if (error || bytes == 0) return;
  const uint64_t part = std::max<uint64_t>(bytes / 64, 2 << 20);
  rocks->memtable_bytes = std::min(rocks->memtable_bytes, part);
  rocks->table_bytes = std::min(rocks->table_bytes, part);
  rocks->staging_leaves_free_bytes = std::min(rocks->staging_leaves_free_bytes, bytes / 16);
  blob->staging_leaves_free_bytes = std::min(blob->staging_leaves_free_bytes, bytes / 16);
}

// Errors are those of kv::OpenRocksEngine. The caller holds the lock of the storage directory.
inline absl::StatusOr<std::unique_ptr<DiskEngine>> OpenDiskEngine(kv::RocksOptions rocks,
                                                                  kv::BlobOptions blob) {
  kv::ListenToGlitches([](const std::string& path) {
    LOG(WARNING) << "The disk has transferred wrong bytes of " << path
                 << ". Nothing is damaged. Check the disk and the memory. event=disk-glitch";
  });
  auto disk = std::make_unique<DiskEngine>();
  disk->files = PosixBlobFiles::At(rocks.path + "/bulk", blob.queue_bytes);
  FitToDisk(&rocks, &blob);
  absl::StatusOr<std::unique_ptr<kv::Engine>> tables = kv::OpenRocksEngine(rocks);
  if (absl::IsResourceExhausted(tables.status()) && disk->files->ReserveBytes() > 0) {
    blob.reserve_spent_bytes = disk->files->ReserveBytes();
    disk->files->SetReserve(0, 0);
    tables = kv::OpenRocksEngine(rocks);
  }
  if (!tables.ok()) return tables.status();
  disk->tables = *std::move(tables);
  blob.on_damage = [path = rocks.path](const std::string& where) {
    LOG(WARNING) << "In " << path << ", " << where
                 << "; another member is asked for it. event=bulk-file-damaged";
  };
  auto engine = kv::BlobEngine::Open(std::move(blob), disk->tables.get(), disk->files);
  if (!engine.ok()) return engine.status();
  disk->engine = *std::move(engine);
  return disk;
}

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_OS_DISK_DISK_ENGINE_H_
