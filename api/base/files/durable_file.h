// Writes small files so that they survive a loss of power.
//
// A file's content is durable once the file is synced, and its name once its folder is synced.
// Each function returns 0 or the errno of its first failure, so that the caller can word the error.
// All of them block. Threads may call them at once for different files.

#ifndef RASPUTIN_API_BASE_FILES_DURABLE_FILE_H_
#define RASPUTIN_API_BASE_FILES_DURABLE_FILE_H_

#include <string>

#include "absl/strings/string_view.h"

namespace rasputin::api {

// Goes on after short and interrupted writes. It does not sync.
[[nodiscard]] int WriteFully(int descriptor, absl::string_view content);

// Syncs and closes also after a failed write, because an empty file may count as a marker.
[[nodiscard]] int WriteSyncAndClose(int descriptor, absl::string_view content);

// Opens the file for writing with further `flags`, such as O_CREAT | O_EXCL, and goes on like
// WriteSyncAndClose. A new file gets the mode 0600. The folder is not synced.
[[nodiscard]] int WriteAndSyncFile(const std::string& path, int flags, absl::string_view content);

// Writes and syncs PATH.new, renames it to `path`, and syncs the folder. After a crash or a
// failure, the file has its old or its new content, and PATH.new may be left.
[[nodiscard]] int ReplaceFileDurably(const std::string& path, absl::string_view content);

[[nodiscard]] int SyncFile(const std::string& path);
// Some network file systems cannot sync a folder, and say so with EINVAL.
[[nodiscard]] int SyncFolder(const std::string& path);
// Syncs the folder in which the file `path` lies.
[[nodiscard]] int SyncFolderOf(const std::string& path);

}  // namespace rasputin::api

#endif  // RASPUTIN_API_BASE_FILES_DURABLE_FILE_H_
