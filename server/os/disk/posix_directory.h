// The log directory of a real store: files in one folder, by pwrite, fdatasync and rename.
//
// Implements the port of the shared log (consensus/log/segment_file.h). Not responsible for keeping
// a second process out of the folder. Thread-safe, but one thread at a time calls Create,
// PrepareCreate, and a file's Write and Sync.

#ifndef RASPUTIN_SERVER_OS_DISK_POSIX_DIRECTORY_H_
#define RASPUTIN_SERVER_OS_DISK_POSIX_DIRECTORY_H_

#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "consensus/log/segment_file.h"

namespace rasputin::server {

class BlankFile;

class PosixDirectory final : public consensus::log::SegmentDirectory {
 public:
  // Of the folder `path`, which is created (not its parents) if it is not there. No file changes,
  // and the names that are found are durable. Errors name the path and what the system said.
  static absl::StatusOr<std::unique_ptr<PosixDirectory>> At(const std::string& path);
  ~PosixDirectory() override;

  // Removes the half-made files that an earlier process left. Call it before the first write.
  absl::Status RemoveLeftovers(const std::function<bool(const std::string&)>& is_own);

  // Regular files only. Names given to the calls below must be plain (CHECK: no slash, not hidden).
  absl::StatusOr<std::vector<std::string>> List() override;
  absl::StatusOr<std::unique_ptr<consensus::log::SegmentFile>> Open(
      const std::string& name) override;
  // Written and synced under another name first: after a crash or an error there is nothing. Space
  // that is not there, also by a quota, which FreeBytes knows nothing of, is refused at once.
  absl::StatusOr<std::unique_ptr<consensus::log::SegmentFile>> Create(const std::string& name,
                                                                      uint64_t size_bytes) override;
  // While the log has mostly large writes, the file is allocated but not filled: the zeros would
  // cost the disk as much as the log itself, and spare it only a little metadata for each sync.
  void PrepareCreate(uint64_t size_bytes) override;
  absl::Status Rename(const std::string& from, const std::string& to) override;
  absl::Status Remove(const std::string& name) override;
  absl::Status ReplaceFile(const std::string& name, absl::string_view content) override;
  absl::StatusOr<std::string> ReadFile(const std::string& name) override;
  // What an unprivileged process may still use.
  absl::StatusOr<uint64_t> FreeBytes() override;

  // These tell of segments that were opened, and whose names somebody else has then taken away.
  // The first returns their paths, and the second that of the newest segment if it is one of them.
  std::vector<std::string> ListVanishedSegments() const;
  std::optional<std::string> FindVanishedTail() const;
  // Returns the name of the newest segment, or an empty string. Any thread may call it.
  std::string NewestSegment() const;

 private:
  bool HasVanished(const std::string& name) const;
  void ForgetSegment(const std::string& name);
  PosixDirectory(std::string path, int descriptor);
  absl::Status SyncNames();
  // Writes a new file under `name` with a suffix, syncs it, then gives it its name.
  absl::Status WriteNew(const std::string& name, absl::string_view content, uint64_t zeros);

  const std::string path_;
  const int descriptor_;              // Of the folder.
  std::unique_ptr<BlankFile> blank_;  // Is kept for the next Create, or null.
  // Says whether most bytes of the file that was written last came in large writes.
  const std::shared_ptr<bool> writes_are_large_ = std::make_shared<bool>(false);
  mutable std::mutex segments_mutex_;  // It is never held during a system call.
  std::set<std::string> segments_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_OS_DISK_POSIX_DIRECTORY_H_
