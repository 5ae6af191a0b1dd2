// The manifest, which says what a backup holds, and its copy in the file MANIFEST.
//
// It is published only after all that it describes is durable. README.md has the format. The
// functions keep no state.

#ifndef RASPUTIN_CLIENT_CLI_ARCHIVE_MANIFEST_H_
#define RASPUTIN_CLIENT_CLI_ARCHIVE_MANIFEST_H_

#include <algorithm>
#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "client/cli/archive/codec.h"
#include "rasputin/archive/v1/archive.pb.h"

namespace rasputin::client::backup {

using archive::v1::Base;
using archive::v1::Manifest;
using archive::v1::Piece;
using archive::v1::SavedCollection;

// This program writes this format, and reads all up to it.
inline constexpr uint64_t kBackupFormat = 7;
inline constexpr char kManifestName[] = "MANIFEST";
// Without a manifest, this file shows a backup that was interrupted.
inline constexpr char kDraftName[] = "MANIFEST.unfinished";

// Returns the *content* of a manifest, unless that is too large for a file.
absl::StatusOr<std::string> SerializeManifest(const Manifest& manifest);
std::string EncodeManifest(const std::string& content, const Codec& codec);
// Damage gives DATA_LOSS, and a wrong key or a newer format FAILED_PRECONDITION.
absl::StatusOr<Manifest> DecodeManifest(absl::string_view bytes, Codec* codec,
                                        const std::string& path, std::string* content);
absl::Status CheckFormat(uint64_t format);
// Returns whether the file is of a format without commits.
bool HasEarlierFormat(absl::string_view bytes);

inline bool HasEnded(const SavedCollection& saved) {
  return saved.dropped() || saved.interrupted();
}
// Returns the version up to which the backup needs nothing more of the collection.
inline uint64_t ReachOf(const SavedCollection& saved) {
  return std::max(saved.complete_to(), saved.absent_at());
}
// Returns the last restore point that has the collection, or must say that it lacks it.
inline uint64_t LastMention(const SavedCollection& saved) {
  return std::max(ReachOf(saved), saved.hidden_until());
}

// Returns whether the collection may have existed at a version of which the backup has no rows.
inline bool IsInGap(const SavedCollection& saved, uint64_t at) {
  return saved.absent_at() < at && at < saved.version();
}

// Returns the time of a version in UTC, as in 2026-03-01T12:00:00.000Z.
std::string DateOf(uint64_t version);
// Returns the version with its time in brackets.
std::string CheckpointText(uint64_t version);

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_ARCHIVE_MANIFEST_H_
