// Tells a torn end of RocksDB's MANIFEST from damage to it.
//
// RocksDB cannot: it refuses a last record that a power cut has torn, and it silently drops durable
// records behind a damaged length. Each manifest therefore has a *seal*, a small file that says how
// many of its bytes are synced. The seal is synced after the manifest, and before RocksDB learns of
// either sync. So nobody has relied on a byte beyond the seal, and no byte before it can be torn.
// rocks_files.h writes the seals. The functions are thread-safe.

#ifndef RASPUTIN_KV_ENGINE_ROCKS_MANIFEST_H_
#define RASPUTIN_KV_ENGINE_ROCKS_MANIFEST_H_

#include <rocksdb/file_system.h>

#include <cstdint>
#include <memory>
#include <string>

namespace rasputin::kv {

bool IsManifestPath(const std::string& path);
// Returns the path of SYNCED-000005 for that of MANIFEST-000005.
std::string SealPathOf(const std::string& manifest_path);
// All seals have one size and lie within one sector, so that overwriting a seal cannot tear it.
std::string EncodeSeal(uint64_t synced_bytes);

// Opens a manifest for reading, without its torn end. Returns Corruption unless all sealed bytes
// are valid records. If the seal is missing or damaged, RocksDB gets the whole file. Changes no
// file: RocksDB begins a new manifest at each start.
rocksdb::IOStatus OpenManifest(rocksdb::FileSystem* files, const std::string& path,
                               const rocksdb::FileOptions& options,
                               std::unique_ptr<rocksdb::FSSequentialFile>* file);

// Wraps an empty manifest so that RocksDB 7.8.3 can read all that ever reaches it [C-36]. Appends
// are held back until the next sync, which fails with NotSupported if they cannot be made so.
std::unique_ptr<rocksdb::FSWritableFile> NewPortableManifest(
    std::unique_ptr<rocksdb::FSWritableFile> file);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ENGINE_ROCKS_MANIFEST_H_
