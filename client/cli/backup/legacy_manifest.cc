// See legacy_manifest.h.

#include "client/cli/backup/legacy_manifest.h"

#include <algorithm>
#include <cstdint>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "client/cli/archive/legacy_format.h"
#include "client/cli/backup/item_copier.h"
#include "client/cli/backup/keyspace_records.h"
#include "rasputin/keyspace/v1/keyspace.pb.h"

namespace rasputin::client::backup {
namespace {

// A backup that does not name its cluster can tell it from others only by its collections.
absl::Status CheckSameCollections(const Archive& archive, const Manifest& found, Source* source) {
  const absl::StatusOr<Source::Collections> listed = source->List(source->options().collections);
  if (!listed.ok()) return listed.status();
  for (const SavedCollection& saved : found.collections()) {
    const auto now = listed->find(saved.collection().id());
    if (HasEnded(saved) ||
        (now != listed->end() && now->second.name() == saved.collection().name()))
      continue;
    return absl::FailedPreconditionError(absl::StrCat(
        absl::Utf8SafeCEscape(archive.storage()->location()),
        " holds a backup that does not name its cluster, and this cluster lacks its collection '",
        absl::CEscape(saved.collection().name()), "'; check --endpoints, or name another folder"));
  }
  return absl::OkStatus();
}

// The manifests of the formats 3 and 4 do not say at which revision a keyspace goes on.
absl::Status FindRevisions(Archive* archive, Manifest* manifest) {
  for (SavedCollection& saved : *manifest->mutable_collections()) {
    if (saved.collection().type() != type::v1::COLLECTION_TYPE_ETCD || saved.revision() != 0 ||
        HasEnded(saved))
      continue;
    absl::Status status = ReadLegacyFiles(archive, saved, UINT64_MAX, [&](const Record* record) {
      if (!record->position().empty() && record->position() != kReachedPosition)
        return absl::OkStatus();
      keyspace::v1::Key key;
      if (!key.ParseFromString(record->value())) return MalformedRecordError();
      saved.set_revision(std::max(saved.revision(), static_cast<uint64_t>(key.mod_revision())));
      return absl::OkStatus();
    });
    if (!status.ok()) return status;
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status AdoptLegacyManifest(Source* source, Archive* archive, Manifest* manifest) {
  if (manifest->cluster_id() == 0) {
    if (absl::Status same = CheckSameCollections(*archive, *manifest, source); !same.ok())
      return same;
  }
  return FindRevisions(archive, manifest);
}

}  // namespace rasputin::client::backup
