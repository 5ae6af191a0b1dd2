// The port through which the blob engine reaches its files.
//
// server/os/disk/posix_blob_files.h implements it on a real disk, and memory_blob_files.h for the
// simulator. Only the engine's writing thread changes files. Any thread may read and sync.

#ifndef RASPUTIN_KV_BLOB_BLOB_FILES_H_
#define RASPUTIN_KV_BLOB_BLOB_FILES_H_

#include <cstdint>
#include <map>
#include <string>
#include <tuple>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

namespace rasputin::kv {

struct BlobFileId {
  uint64_t collection_id = 0;
  uint64_t number = 0;  // No two files of a store have the same one.

  friend bool operator<(const BlobFileId& a, const BlobFileId& b) {
    return std::tie(a.collection_id, a.number) < std::tie(b.collection_id, b.number);
  }
};

struct Extent {
  BlobFileId file;
  uint64_t offset = 0;
  uint64_t size = 0;

  uint64_t end() const { return offset + size; }
};

struct DiskSpace {
  uint64_t free_bytes = 0;
  uint64_t total_bytes = 0;
};

class BlobFiles {
 public:
  enum class Source : uint8_t {
    kAny,
    kMemory,  // If the read would wait for the disk, it fails, and the bytes are loaded.
    kDisk,    // The page cache is bypassed where that is possible.
  };

  virtual ~BlobFiles() = default;

  // Returns all files with their lengths.
  virtual absl::StatusOr<std::map<BlobFileId, uint64_t>> List() = 0;
  // Writes `header` and then `payload`. At offset 0 it creates the file. RESOURCE_EXHAUSTED means
  // a full disk, and UNAVAILABLE that the file cannot be opened now. After these two, the file ends
  // by `offset`, or is removed if that is 0. Any other error stops the store.
  virtual absl::Status Append(BlobFileId file, uint64_t offset, absl::string_view header,
                              absl::string_view payload) = 0;
  // Works like Append, but may only take the space and leave the writing to another thread [C-41].
  // Reads find the bytes at once, but the end of the process may lose them until Sync.
  virtual absl::Status Queue(BlobFileId file, uint64_t offset, absl::string_view header,
                             absl::string_view payload) {
    return Append(file, offset, header, payload);
  }
  // Counts the unsynced bytes that are not even written yet.
  virtual uint64_t QueuedBytes() const { return 0; }
  // Returns DATA_LOSS if the file is missing, too short or unreadable, and UNAVAILABLE if a later
  // attempt may succeed.
  virtual absl::StatusOr<std::string> Read(const Extent& extent, Source source) = 0;
  // Has the next read look the file up anew, because an operator may replace a damaged one.
  virtual void Reopen(BlobFileId /*file*/) {}
  virtual bool IsLoading() const = 0;

  // Makes all earlier appends durable. After a failure it never succeeds again. The port also
  // syncs by itself, so that UnsyncedBytes does not stay high.
  virtual absl::Status Sync() = 0;
  virtual uint64_t UnsyncedBytes() const = 0;

  // These two may finish in the background, and ignore a missing file. A file system without holes
  // ignores Punch altogether.
  virtual void Punch(const Extent& extent) = 0;
  virtual void Remove(BlobFileId file) = 0;
  // Returns false once all holes are durable.
  virtual bool IsFreeing() const = 0;

  virtual DiskSpace Space() const = 0;
  // The *reserve* is a file that only occupies space. It shrinks at once. It may grow in the
  // background, and does so only if `margin_bytes` more could be taken too.
  virtual void SetReserve(uint64_t bytes, uint64_t margin_bytes) = 0;
  virtual uint64_t ReserveBytes() const = 0;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_BLOB_BLOB_FILES_H_
