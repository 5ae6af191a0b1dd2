// Implements departure_markers.h with renames.

#include "server/node/membership/departure_markers.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <system_error>

#include "absl/strings/str_cat.h"
#include "api/base/files/durable_file.h"
#include "server/node/storage/store_files.h"

namespace rasputin::server {
namespace {

constexpr char kLeavingMark[] = "/LEAVING";  // client/cli/kubernetes/pod_stop.cc has this name too.
constexpr char kReturningMark[] = "/RETURNING";
constexpr char kRemovedMark[] = "/REMOVED";

absl::Status MarkError(const char* verb, const std::string& path, std::error_code error) {
  if (!error) return absl::OkStatus();
  return absl::InternalError(absl::StrCat("cannot ", verb, " ", path, ": ", error.message(),
                                          "; check the disk of --storage-dir"));
}

}  // namespace

bool DepartureMarks::IsLeaving() const { return Has(kLeavingMark); }

bool DepartureMarks::IsReturning() const { return Has(kReturningMark); }

absl::Status DepartureMarks::MarkLeaving() const {
  if (IsLeaving()) return absl::OkStatus();
  const int error = api::WriteAndSyncFile(path_ + kLeavingMark, O_CREAT, "");
  if (error == 0) return Sync();
  return MarkError("write", path_ + kLeavingMark, std::error_code(error, std::generic_category()));
}

absl::Status DepartureMarks::Recover() const {
  if (Has(kRemovedMark)) {
    if (absl::Status deleted = FinishDeleting(); !deleted.ok()) return deleted;
  }
  return IsLeaving() ? Rename(kLeavingMark, kReturningMark) : absl::OkStatus();
}

absl::Status DepartureMarks::EndReturn() const { return Remove(kReturningMark); }

absl::Status DepartureMarks::DeleteStore() const {
  if (absl::Status alone = CheckStateIsUnshared(path_); !alone.ok()) return alone;
  const absl::Status marked = Rename(kReturningMark, kRemovedMark);
  return marked.ok() ? FinishDeleting() : marked;
}

absl::Status DepartureMarks::FinishDeleting() const {
  for (const char* name :
       {"/log", "/state/bulk", "/state", "/INITIALIZED", "/STORES", "/ACCESS", kRemovedMark}) {
    if (absl::Status removed = Remove(name); !removed.ok()) return removed;
  }
  return absl::OkStatus();
}

bool DepartureMarks::Has(const char* name) const {
  return access((path_ + name).c_str(), F_OK) == 0;
}

absl::Status DepartureMarks::Rename(const char* from, const char* to) const {
  std::error_code error;
  std::filesystem::rename(path_ + from, path_ + to, error);
  return error ? MarkError("rename", path_ + from, error) : Sync();
}

// A folder may be a link to another disk, or a mount point. Then only the store's files go.
absl::Status DepartureMarks::Remove(const char* name) const {
  namespace fs = std::filesystem;
  const std::string path = path_ + name;
  if (!Has(name)) return absl::OkStatus();
  std::error_code error;
  if (fs::is_directory(path, error)) {
    for (fs::directory_iterator it(path, error); !error && it != fs::directory_iterator();) {
      const std::string entry = it->path().filename().string();
      if (entry != "bulk" && IsStoreFile(path, entry)) fs::remove_all(it->path(), error);
      if (!error) it.increment(error);
    }
    if (error) return MarkError("empty", path, error);
    if (absl::Status synced = DepartureMarks(path).Sync(); !synced.ok()) return synced;
    rmdir(path.c_str());
  } else if (!error) {
    fs::remove(path, error);
  }
  return error ? MarkError("remove", path, error) : Sync();
}

absl::Status DepartureMarks::Sync() const {
  const int error = api::SyncFolder(path_);
  return MarkError("sync", path_, std::error_code(error, std::generic_category()));
}

}  // namespace rasputin::server
