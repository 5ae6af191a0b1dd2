// See backup.h.

#include "client/backup/backup.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <memory>
#include <set>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/backup/file.h"
#include "client/backup/follower.h"
#include "client/backup/source.h"

namespace rasputin::client::backup {
namespace {

absl::Status Unusable(const std::string& folder, absl::string_view reason) {
  return absl::FailedPreconditionError(absl::StrCat(absl::Utf8SafeCEscape(folder), " ", reason));
}

absl::Status CreateAndLock(File* folder) {
  const bool created = mkdir(folder->path().c_str(), 0700) == 0;
  if (!created && errno != EEXIST) return FileError("create", folder->path());
  absl::Status status = folder->Open(O_RDONLY | O_DIRECTORY);
  if (status.ok() && created) status = SyncFolder(folder->path() + "/..");
  if (status.ok() && flock(folder->descriptor(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
    return Unusable(folder->path(), "is being written by another backup; stop that first");
  }
  return status;
}

// Removes what an interrupted backup has left. It refuses a folder that holds anything else.
absl::Status Clear(const std::string& folder) {
  DIR* listing = opendir(folder.c_str());
  if (listing == nullptr) return FileError("read", folder);
  std::set<std::string> names;
  while (const dirent* entry = readdir(listing)) names.insert(entry->d_name);
  closedir(listing);
  for (const char* harmless : {".", "..", "lost+found"}) names.erase(harmless);
  for (const std::string& name : names) {
    if (names.count(kDraftName) == 0 ||
        (name != kDraftName && !absl::EndsWith(name, kRowsSuffix))) {
      return Unusable(folder, "is not empty; name a new or an empty folder");
    }
  }
  // The draft sorts behind the numbers of the collections, so it goes last.
  for (const std::string& name : names) {
    const std::string path = absl::StrCat(folder, "/", name);
    if (unlink(path.c_str()) != 0) return FileError("remove", path);
  }
  return absl::OkStatus();
}

// Saves all rows, and completes `manifest`.
absl::StatusOr<std::shared_ptr<SnapshotKeeper>> Begin(const std::string& folder, Source* source,
                                                      Manifest* manifest) {
  for (const std::string& name : manifest->names) {
    const absl::StatusOr<Source::Collections> found = source->List({name});
    if (!found.ok()) return found.status();
    if (!found->empty()) continue;
    return absl::FailedPreconditionError(absl::StrCat("there is no collection to save named '",
                                                      absl::CEscape(name),
                                                      "'; see `rasputin collection ls`"));
  }
  absl::Status status = Clear(folder);
  if (status.ok()) status = File(absl::StrCat(folder, "/", kDraftName)).Open(O_WRONLY | O_CREAT);
  if (!status.ok()) return status;
  absl::StatusOr<Source::Copy> copy = source->CopyMissing(*manifest);
  status = copy.status();
  if (status.ok() && copy->collections.empty()) {
    status = absl::FailedPreconditionError("you may see no collection; see `rasputin whoami`");
  }
  if (status.ok()) {
    manifest->collections = std::move(copy->collections);
    manifest->first_mark = manifest->last_mark = manifest->collections[0].version;
    status = WriteManifest(folder, *manifest);
  }
  if (status.ok()) return copy->snapshot;
  Clear(folder).IgnoreError();
  return status;
}

// A backup that does not name its cluster can tell it from others only by its collections.
absl::Status CheckSameCollections(const std::string& folder, const Manifest& found,
                                  Source* source) {
  const absl::StatusOr<Source::Collections> listed = source->List(found.names);
  if (!listed.ok()) return listed.status();
  for (const SavedCollection& saved : found.collections) {
    const auto now = listed->find(saved.collection.id());
    if (saved.dropped || (now != listed->end() && now->second.name() == saved.collection.name())) {
      continue;
    }
    return Unusable(folder,
                    absl::StrCat("holds a backup that does not name its cluster, and this cluster "
                                 "lacks its collection '",
                                 absl::CEscape(saved.collection.name()),
                                 "'; check --endpoints, or name another folder"));
  }
  return absl::OkStatus();
}

// Replaces `manifest` by that of the folder, if it is of the same cluster and collections.
absl::Status Continue(const std::string& folder, Source* source, Manifest* manifest) {
  absl::StatusOr<Manifest> found = ReadManifest(folder);
  if (!found.ok()) return found.status();
  if (found->cluster_id != 0 && manifest->cluster_id != 0 &&
      found->cluster_id != manifest->cluster_id) {
    return Unusable(folder,
                    "holds a backup of another cluster; check --endpoints, or name another folder");
  }
  if (found->names != manifest->names) {
    return Unusable(
        folder, absl::StrCat("holds a backup of other collections; continue it ",
                             found->names.empty() ? "without --collection" : "with --collection ",
                             absl::CEscape(absl::StrJoin(found->names, ","))));
  }
  if (found->cluster_id == 0) {
    if (absl::Status same = CheckSameCollections(folder, *found, source); !same.ok()) return same;
  }
  *manifest = *std::move(found);
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<Manifest> BackUp(const ClientOptions& cluster, const BackupOptions& options) {
  const absl::StatusOr<uint64_t> cluster_id = Source(cluster, &options).ClusterId();
  if (!cluster_id.ok()) return cluster_id.status();
  // [T-41] Another cluster may take these addresses between any two calls.
  ClientOptions bound = cluster;
  bound.cluster_id = *cluster_id;
  Source source(bound, &options);
  Manifest manifest;
  manifest.cluster_id = *cluster_id;
  const std::set<std::string> names(options.collections.begin(), options.collections.end());
  manifest.names.assign(names.begin(), names.end());

  File folder(options.folder);
  if (absl::Status locked = CreateAndLock(&folder); !locked.ok()) return locked;
  std::shared_ptr<SnapshotKeeper> snapshot;
  if (faccessat(folder.descriptor(), kManifestName, F_OK, 0) != 0) {
    auto begun = Begin(options.folder, &source, &manifest);
    if (!begun.ok()) return begun.status();
    snapshot = *std::move(begun);
  } else if (!options.follow) {
    return Unusable(
        options.folder,
        "already holds a backup; name another folder, or continue this one with --follow");
  } else if (absl::Status same = Continue(options.folder, &source, &manifest); !same.ok()) {
    return same;
  }
  // A backup without an id takes that of this cluster. Nothing is reported or written under it
  // before the cluster has accepted the marks.
  if (manifest.cluster_id == 0 && *cluster_id != 0) {
    manifest.cluster_id = *cluster_id;
  } else {
    options.on_mark(manifest);
  }
  if (!options.follow) return manifest;
  Follower follower(&options, &source, std::move(manifest), snapshot);
  snapshot.reset();
  return follower.Run();
}

}  // namespace rasputin::client::backup
