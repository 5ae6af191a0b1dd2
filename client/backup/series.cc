// Implements series.h with renames.

#include "client/backup/series.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>

#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <set>
#include <system_error>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"

namespace rasputin::client::backup {
namespace {

// A colon would confuse `scp` and `kubectl cp`. The names sort by time.
std::string NameInSeries(const Manifest& manifest) {
  return "backup-" + absl::StrReplaceAll(DateOf(manifest.first_mark), {{":", ""}, {"-", ""}});
}

absl::Status RemoveTree(const std::string& path) {
  std::error_code error;
  std::filesystem::remove_all(path, error);
  errno = error.value();
  return error ? FileError("remove", path) : absl::OkStatus();
}

}  // namespace

absl::StatusOr<std::string> Series::Begin() {
  const std::string& path = folder_.path();
  const bool created = mkdir(path.c_str(), 0700) == 0;
  if (!created && errno != EEXIST) return FileError("create", path);
  absl::Status status = folder_.Open(O_RDONLY | O_DIRECTORY);
  if (status.ok() && created) status = SyncFolder(path + "/..");
  if (!status.ok()) return status;
  if (flock(folder_.descriptor(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
    return absl::FailedPreconditionError(
        absl::StrCat(path, " is being written by another backup; wait for that, or stop it"));
  }
  if (absl::Status removed = RemoveTree(UnfinishedPath()); !removed.ok()) return removed;
  return UnfinishedPath();
}

absl::StatusOr<std::string> Series::Finish(size_t keep, const OnRecord& on_checked) {
  const absl::StatusOr<Manifest> manifest = Verify(UnfinishedPath(), on_checked);
  if (!manifest.ok()) return manifest.status();
  const std::string path = absl::StrCat(folder_.path(), "/", NameInSeries(*manifest));
  if (std::rename(UnfinishedPath().c_str(), path.c_str()) != 0) return FileError("create", path);
  absl::Status status = SyncFolder(folder_.path());
  if (status.ok()) status = DeleteOlder(NameInSeries(*manifest), *manifest, keep);
  if (!status.ok()) return status;
  return path;
}

absl::Status Series::DeleteOlder(const std::string& newest, const Manifest& manifest,
                                 size_t keep) const {
  if (manifest.cluster_id == 0) {
    return absl::PermissionDeniedError(
        "the backup is saved, but no older one was deleted: finish the upgrade, or give the user "
        "the right `inspect`, without which the backups of another cluster cannot be told from "
        "these");
  }
  std::set<std::string> others;
  std::error_code error;
  std::filesystem::directory_iterator it(folder_.path(), error);
  for (; !error && it != std::filesystem::directory_iterator(); it.increment(error)) {
    const std::string name = it->path().filename();
    if (name == newest || !absl::StartsWith(name, "backup-")) continue;
    // A backup that somebody has renamed is meant to stay. The backups of an empty new cluster, or
    // of fewer collections, must not push out those that hold the data.
    const absl::StatusOr<Manifest> other = ReadManifest(it->path());
    if (other.ok() && name == NameInSeries(*other) && other->cluster_id == manifest.cluster_id &&
        other->names == manifest.names) {
      others.insert(it->path());
    }
  }
  errno = error.value();
  if (error) return FileError("read", folder_.path());
  for (; others.size() >= keep; others.erase(others.begin())) {
    // After the rename, no half-deleted backup looks like a whole one.
    const std::string& oldest = *others.begin();
    if (std::rename(oldest.c_str(), UnfinishedPath().c_str()) != 0) {
      return FileError("remove", oldest);
    }
    if (absl::Status removed = RemoveTree(UnfinishedPath()); !removed.ok()) return removed;
  }
  return absl::OkStatus();
}

}  // namespace rasputin::client::backup
