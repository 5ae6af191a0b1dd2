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

constexpr char kLeavingMarker[] =
    "/LEAVING";  // client/cli/kubernetes/pod_stop.cc has this name too.
constexpr char kReturningMarker[] = "/RETURNING";
constexpr char kRemovedMarker[] = "/REMOVED";

absl::Status MarkerError(const char* verb, const std::string& path, std::error_code error) {
  if (!error) return absl::OkStatus();
  return absl::InternalError(absl::StrCat("cannot ", verb, " ", path, ": ", error.message(),
                                          "; check the disk of --storage-dir"));
}

}  // namespace

bool DepartureMarkers::IsLeaving() const { return Has(kLeavingMarker); }

bool DepartureMarkers::IsReturning() const { return Has(kReturningMarker); }

absl::Status DepartureMarkers::MarkLeaving() const {
  if (IsLeaving()) return absl::OkStatus();
  const int error = api::WriteAndSyncFile(path_ + kLeavingMarker, O_CREAT, "");
  if (error == 0) return Sync();
  return MarkerError("write", path_ + kLeavingMarker,
                     std::error_code(error, std::generic_category()));
}

absl::Status DepartureMarkers::Recover() const {
  if (Has(kRemovedMarker)) {
    if (absl::Status deleted = FinishDeleting(); !deleted.ok()) return deleted;
  }
  return IsLeaving() ? Rename(kLeavingMarker, kReturningMarker) : absl::OkStatus();
}

absl::Status DepartureMarkers::EndReturn() const { return Remove(kReturningMarker); }

absl::Status DepartureMarkers::DeleteStore() const {
  if (absl::Status alone = CheckStateIsUnshared(path_); !alone.ok()) return alone;
  const absl::Status marked = Rename(kReturningMarker, kRemovedMarker);
  return marked.ok() ? FinishDeleting() : marked;
}

absl::Status DepartureMarkers::FinishDeleting() const {
  for (const char* name :
       {"/log", "/state/bulk", "/state", "/INITIALIZED", "/STORES", "/ACCESS", kRemovedMarker}) {
    if (absl::Status removed = Remove(name); !removed.ok()) return removed;
  }
  return absl::OkStatus();
}

bool DepartureMarkers::Has(const char* name) const {
  return access((path_ + name).c_str(), F_OK) == 0;
}

absl::Status DepartureMarkers::Rename(const char* from, const char* to) const {
  std::error_code error;
  std::filesystem::rename(path_ + from, path_ + to, error);
  return error ? MarkerError("rename", path_ + from, error) : Sync();
}

// A folder may be a link to another disk, or a mount point. Then only the store's files go.
absl::Status DepartureMarkers::Remove(const char* name) const {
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
    if (error) return MarkerError("empty", path, error);
    if (absl::Status synced = DepartureMarkers(path).Sync(); !synced.ok()) return synced;
    rmdir(path.c_str());
  } else if (!error) {
    fs::remove(path, error);
  }
  return error ? MarkerError("remove", path, error) : Sync();
}

absl::Status DepartureMarkers::Sync() const {
  const int error = api::SyncFolder(path_);
  return MarkerError("sync", path_, std::error_code(error, std::generic_category()));
}

}  // namespace rasputin::server
