// Reads an object into a TargetFile, and goes on behind the bytes that an earlier run has left.
//
// It ends at a signal that an Interrupt has caught. Threads may download different files at once.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_COLLECTIONS_FILE_DOWNLOAD_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_COLLECTIONS_FILE_DOWNLOAD_H_

#include <cstdint>
#include <functional>
#include <optional>

#include "absl/status/status.h"
#include "client/cli/commands/collections/target_file.h"
#include "client/objects.h"
#include "rasputin/object/v1/object.pb.h"

namespace rasputin::client {

struct FileDownload {
  bool is_whole() const { return read.ok() && written.ok() && info.has_value(); }

  absl::Status read;                           // This is the error of the cluster.
  absl::Status written;                        // This is the error of the file. It counts first.
  std::optional<object::v1::ObjectInfo> info;  // It is absent if there is no such object.
  uint64_t bytes = 0;                          // The file has this many.
  bool is_kept = false;                        // After an error, the draft stays for the next run.
};

// `file` must be open, and the caller finishes it. `on_progress` gets the result so far.
FileDownload DownloadToFile(Objects* objects, const object::v1::GetRequest& request,
                            TargetFile* file,
                            const std::function<void(const FileDownload&)>& on_progress);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_COLLECTIONS_FILE_DOWNLOAD_H_
