// See owner_markers.h.

#include "server/node/storage/owner_markers.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <random>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "api/base/files/durable_file.h"
#include "api/checksum/crc32c.h"
#include "api/text/reason.h"

namespace rasputin::server {
namespace {

constexpr char kBeforeStarts[] = ", starts ";
constexpr char kNewestMark[] = "/NEWEST";
constexpr size_t kStartsKept = 32;

struct OwnerMarker {
  std::string owner;             // It is empty if the marker is missing or damaged.
  std::vector<uint64_t> starts;  // They rise by random steps, so those of a clone differ.
};

std::vector<std::string> OwnedFolders(const StorageDir& directory) {
  return {directory.state_path(), directory.state_path() + "/bulk", directory.log_path()};
}

std::string OwnerOf(const storage::v1::StoreManifest& manifest) {
  return absl::StrCat("store ", manifest.store_id(), " of cluster ", manifest.cluster_id());
}

absl::StatusOr<OwnerMarker> ReadOwner(const std::string& folder) {
  std::ifstream file(folder + "/OWNER");
  if (!file.is_open() && (errno == ENOENT || errno == ENOTDIR)) return OwnerMarker();
  std::string line;
  uint32_t checksum = 0;
  std::getline(file, line) >> checksum;
  if (!file.is_open() || file.bad()) {
    return absl::FailedPreconditionError(
        absl::StrCat(folder, "/OWNER cannot be read (", strerror(errno),
                     "): check the disk, and that the folder belongs to this user"));
  }
  if (checksum != api::Crc32c(line)) return OwnerMarker();
  const std::pair<std::string, std::string> parts = absl::StrSplit(line, kBeforeStarts);
  OwnerMarker marker{parts.first, {}};
  std::istringstream starts(parts.second);
  for (uint64_t start = 0; starts >> start;) marker.starts.push_back(start);
  return marker;
}

// A folder that is older than the log is safe: the store replays what it lacks, or notices the gap.
absl::Status CheckStarts(const StorageDir& directory) {
  const absl::StatusOr<OwnerMarker> log = ReadOwner(directory.log_path());
  if (!log.ok() || log->starts.empty()) return log.status();
  for (const std::string& folder : OwnedFolders(directory)) {
    const absl::StatusOr<OwnerMarker> marker = ReadOwner(folder);
    if (!marker.ok()) return marker.status();
    if (marker->starts.empty() ||
        std::count(log->starts.begin(), log->starts.end(), marker->starts.back()) > 0)
      continue;
    // Blob files may return after more starts than the log remembers. Their values have checksums.
    if (marker->starts.back() < log->starts.front() && folder != directory.state_path()) continue;
    return absl::DataLossError(absl::StrCat(
        folder, api::PhraseOf(api::Reason::kRanWithoutLog),
        ": it stems from a clone, or one of the two ", api::PhraseOf(api::Reason::kRolledBack),
        folder == directory.state_path() ? "" : "; to use these files anyway, delete log/OWNER"));
  }
  return absl::OkStatus();
}

absl::Status CheckNewestSegment(const StorageDir& directory) {
  const std::string marker = directory.log_path() + kNewestMark;
  std::string marked;
  uint32_t checksum = 0;
  std::ifstream(marker) >> marked >> checksum;
  if (marked.empty() || checksum != api::Crc32c(marked)) return absl::OkStatus();
  std::error_code error;
  std::filesystem::directory_iterator it(directory.log_path(), error);
  for (; !error && it != std::filesystem::directory_iterator(); it.increment(error)) {
    const std::string name = it->path().filename();
    if (name.starts_with("segment-") && name >= marked) return absl::OkStatus();
  }
  if (error) return absl::FailedPreconditionError(absl::StrCat("log/: ", error.message()));
  return absl::DataLossError(absl::StrCat(
      api::PhraseOf(api::Reason::kLogDamaged), marked, " is missing; put it back, or delete ",
      marker, " to go on without its writes; then run `rasputind verify --clear`"));
}

}  // namespace

absl::Status MarkNewestSegment(const StorageDir& directory, const std::string& name) {
  const std::string marker = directory.log_path() + kNewestMark;
  // The segment's name must be durable first.
  int error = api::SyncFolder(directory.log_path());
  if (error == 0)
    error = api::ReplaceFileDurably(marker, absl::StrCat(name, "\n", api::Crc32c(name), "\n"));
  return error == 0 ? absl::OkStatus()
                    : absl::InternalError(absl::StrCat(marker, ": ", strerror(error)));
}

absl::Status CheckOwner(const StorageDir& directory, const storage::v1::StoreManifest& manifest) {
  for (const std::string& folder : OwnedFolders(directory)) {
    const absl::StatusOr<OwnerMarker> marker = ReadOwner(folder);
    if (!marker.ok()) return marker.status();
    if (marker->owner.empty() || marker->owner == OwnerOf(manifest)) continue;
    return absl::FailedPreconditionError(
        absl::StrCat(folder, " belongs to ", marker->owner, ", but log/ to ", OwnerOf(manifest),
                     ": mount this node's own volumes; nothing was changed"));
  }
  const absl::Status status = CheckStarts(directory);
  return status.ok() ? CheckNewestSegment(directory) : status;
}

absl::Status CheckMarkersAreThere(const StorageDir& directory) {
  const auto is_marked = [](const std::string& folder) {
    return access((folder + "/OWNER").c_str(), F_OK) == 0;
  };
  if (!is_marked(directory.log_path())) return absl::OkStatus();
  for (const std::string& folder : OwnedFolders(directory)) {
    if (is_marked(folder)) continue;
    return absl::FailedPreconditionError(
        absl::StrCat(folder,
                     " lacks the file OWNER that this store has written: mount or restore the "
                     "folder; to go on with it as it is, delete ",
                     directory.log_path(), "/OWNER"));
  }
  return absl::OkStatus();
}

absl::Status MarkOwner(const StorageDir& directory, const storage::v1::StoreManifest& manifest) {
  absl::StatusOr<OwnerMarker> log = ReadOwner(directory.log_path());
  if (!log.ok()) return log.status();
  std::vector<uint64_t>& starts = log->starts;
  std::vector<std::string> folders = OwnedFolders(directory);
  // The log gets its first marker last, but each later start first.
  if (!starts.empty()) std::reverse(folders.begin(), folders.end());
  starts.push_back((starts.empty() ? 0 : starts.back()) + 1 + std::random_device()());
  if (starts.size() > kStartsKept) starts.erase(starts.begin());
  const std::string owner =
      absl::StrCat(OwnerOf(manifest), kBeforeStarts, absl::StrJoin(starts, " "));
  for (const std::string& folder : folders) {
    mkdir(folder.c_str(), 0700);  // If it fails, so does the write.
    const int error = api::ReplaceFileDurably(folder + "/OWNER",
                                              absl::StrCat(owner, "\n", api::Crc32c(owner), "\n"));
    if (error != 0) return absl::InternalError(absl::StrCat(folder, "/OWNER: ", strerror(error)));
  }
  return absl::OkStatus();
}

}  // namespace rasputin::server
