// See manifest.h.

#include "range/startup/manifest.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <set>
#include <string>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "api/text/reason.h"
#include "range/types/descriptor.h"
#include "range/types/file_checksum.h"
#include "range/types/formats.h"

namespace rasputin::range {
namespace {

using consensus::Duration;
using storage::v1::StoreManifest;

constexpr char kManifestFile[] = "MANIFEST";

absl::Status WriteManifest(const StoreManifest& manifest,
                           consensus::log::SegmentDirectory* directory) {
  const std::string bytes = manifest.SerializeAsString();
  return directory->ReplaceFile(kManifestFile, absl::StrCat(FileChecksum(bytes), bytes));
}

// The newer program has left the format and its own version in the file RELEASE.
std::string ReleaseFor(uint32_t format, consensus::log::SegmentDirectory* directory) {
  const std::string note = directory->ReadFile("RELEASE").value_or("");
  const std::string prefix = absl::StrCat(format, " ");
  if (note.compare(0, prefix.size(), prefix) != 0) return "a newer version";
  return absl::StrCat("release ", absl::CHexEscape(note.substr(prefix.size(), 32)),
                      " or a later one");
}

uint32_t VersionOf(const StoreManifest& manifest) {
  return VersionOrFirst(
      std::max(manifest.cluster_version(), manifest.bootstrap().cluster_version()));
}

}  // namespace

bool ParseManifest(const std::string& content, StoreManifest* manifest) {
  if (content.size() <= kFileChecksumBytes) return false;
  const std::string bytes = content.substr(kFileChecksumBytes);
  return FileChecksum(bytes) == content.substr(0, kFileChecksumBytes) &&
         manifest->ParseFromString(bytes) && manifest->store_id() != 0 &&
         manifest->cluster_id() != 0;
}

absl::StatusOr<StoreManifest> LoadManifest(consensus::log::SegmentDirectory* directory) {
  absl::StatusOr<std::string> content = directory->ReadFile(kManifestFile);
  if (!content.ok()) return content.status();
  StoreManifest manifest;
  if (!ParseManifest(*content, &manifest)) {
    return absl::DataLossError(api::PhraseOf(api::Reason::kManifestDamaged));
  }
  if (manifest.format() > kStoreFormat) {
    return absl::FailedPreconditionError(
        absl::StrCat("the directory has format ", manifest.format(), "; this version reads up to ",
                     kStoreFormat, ": start ", ReleaseFor(manifest.format(), directory)));
  }
  return manifest;
}

bool IsOlderDirectory(const StoreManifest& manifest) {
  return VersionOf(manifest) < kOldestClusterVersion && manifest.format() < kStoreFormat;
}

absl::Status ClaimOlderDirectory(consensus::log::SegmentDirectory* directory,
                                 StoreManifest* manifest) {
  if (VersionOf(*manifest) >= kOldestClusterVersion) return absl::OkStatus();
  manifest->set_format(kStoreFormat);
  // Even unchanged content is written, since an earlier attempt may have failed at its last sync.
  return WriteManifest(*manifest, directory);
}

absl::Status CreateManifest(consensus::log::SegmentDirectory* directory,
                            const StoreManifest& manifest) {
  CHECK_NE(manifest.store_id(), 0u);
  CHECK_NE(manifest.cluster_id(), 0u);
  absl::StatusOr<StoreManifest> old = LoadManifest(directory);
  if (old.ok()) {
    if (old->cluster_id() == manifest.cluster_id() && old->store_id() == manifest.store_id()) {
      return absl::OkStatus();
    }
    return absl::FailedPreconditionError(
        absl::StrCat("the directory belongs to store ", old->store_id(), " of cluster ",
                     old->cluster_id(), "; use an empty directory for another cluster"));
  }
  if (!absl::IsNotFound(old.status())) return old.status();
  StoreManifest written = manifest;
  const uint32_t version = VersionOf(manifest);
  if (version > kStoreFormat) {
    return absl::FailedPreconditionError(absl::StrCat("the cluster has version ", version,
                                                      "; this program knows up to ", kStoreFormat,
                                                      ": start a newer one"));
  }
  written.set_format(version);
  if (version > kFirstClusterVersion) written.set_cluster_version(version);
  return WriteManifest(written, directory);
}

absl::Status RecordVersions(consensus::log::SegmentDirectory* directory, uint32_t format,
                            uint32_t cluster_version) {
  CHECK_LE(cluster_version, format);
  CHECK_LE(format, kStoreFormat);
  absl::StatusOr<StoreManifest> manifest = LoadManifest(directory);
  if (!manifest.ok()) return manifest.status();
  manifest->set_format(std::max(manifest->format(), format));
  manifest->set_cluster_version(std::max(manifest->cluster_version(), cluster_version));
  // Even unchanged content is written, since an earlier attempt may have failed at its last sync.
  return WriteManifest(*manifest, directory);
}

absl::Status AddForgottenStores(consensus::log::SegmentDirectory* directory,
                                const std::vector<StoreId>& stores) {
  absl::StatusOr<StoreManifest> manifest = LoadManifest(directory);
  if (!manifest.ok()) return manifest.status();
  const auto& known = manifest->forgotten_store_ids();
  std::set<uint64_t> forgotten(known.begin(), known.end());
  for (const StoreId store : stores) forgotten.insert(store.value());
  *manifest->mutable_forgotten_store_ids() = {forgotten.begin(), forgotten.end()};
  return WriteManifest(*manifest, directory);
}

absl::Status RecordLongestPromise(consensus::log::SegmentDirectory* directory, Duration promise,
                                  StoreManifest* manifest) {
  const std::chrono::microseconds recorded(static_cast<int64_t>(manifest->longest_promise_us()));
  if (promise <= recorded) return absl::OkStatus();
  // A promise lasts whole milliseconds, so the cast loses nothing.
  manifest->set_longest_promise_us(static_cast<uint64_t>(
      std::chrono::duration_cast<std::chrono::microseconds>(promise).count()));
  return WriteManifest(*manifest, directory);
}

}  // namespace rasputin::range
