// Keeps blob files on a real disk, as FOLDER/COLLECTION/NUMBER.
//
// Four threads do what may take long: `bulk-write` writes queued values, `bulk-sync` makes bytes
// durable, `bulk-load` reads values into the page cache, and `bulk-free` makes holes and removes
// files. Each starts when it is first needed, and so does the folder. The threading rules of
// kv::BlobFiles apply.

#ifndef RASPUTIN_SERVER_OS_DISK_POSIX_BLOB_FILES_H_
#define RASPUTIN_SERVER_OS_DISK_POSIX_BLOB_FILES_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "kv/blob/blob_files.h"

namespace rasputin::server {

class PosixBlobFiles : public kv::BlobFiles {
 public:
  // About this many files are kept open.
  static constexpr size_t kOpenFilesMax = 64;

  // The parent of the folder must exist before the first append. See kv::BlobOptions::queue_bytes.
  static std::shared_ptr<PosixBlobFiles> At(std::string folder, uint64_t queue_bytes = 0);

  // Has `loaded` called in `bulk-load` when IsLoading has become false. Waits for a call of the
  // former function. Null ends the calls.
  virtual void OnLoaded(std::function<void()> loaded) = 0;
  // Returns the paths of files that somebody else has deleted or moved. Those that are open stay
  // so, because they may be the last copies. Any thread may call it.
  virtual std::vector<std::string> ListVanished() = 0;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_OS_DISK_POSIX_BLOB_FILES_H_
