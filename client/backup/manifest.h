// The file MANIFEST, which says what a backup holds. A folder without it is no backup.
//
// It is replaced as a whole, and only after all that it describes is durable. README.md has the
// format. The types are plain values.

#ifndef RASPUTIN_CLIENT_BACKUP_MANIFEST_H_
#define RASPUTIN_CLIENT_BACKUP_MANIFEST_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/backup/record_file.h"
#include "rasputin/type/v1/collection.pb.h"

namespace rasputin::client::backup {

// This program reads all formats up to this one.
inline constexpr uint64_t kBackupFormat = 4;
inline constexpr char kManifestName[] = "MANIFEST";
// The next manifest is written under this name. Alone, it shows a backup that was interrupted.
inline constexpr char kDraftName[] = "MANIFEST.new";
inline constexpr char kRowsSuffix[] = ".rows";

struct SavedCollection {
  std::string RowsPath(const std::string& folder) const;
  std::string ChangesPath(const std::string& folder) const;
  // Returns the seed of new rows. It binds both files to the collection's id, name and type.
  uint32_t Seed() const;

  type::v1::Collection collection;
  uint64_t absent_at = 0;    // It did not exist at this mark. With 0, it was there from the start.
  uint64_t version = 0;      // The rows are of this version.
  uint64_t complete_to = 0;  // All changes up to this version are saved.
  bool dropped = false;      // It was dropped after `complete_to`.
  Extent rows;
  Extent changes;
};

struct Manifest {
  uint64_t cluster_id = 0;         // This is 0 if the cluster did not tell it.
  std::vector<std::string> names;  // The collections that were asked for, sorted. None means all.
  uint64_t first_mark = 0;
  uint64_t last_mark = 0;
  std::vector<SavedCollection> collections;
};

// Fails with DATA_LOSS if the manifest is damaged or was never finished.
absl::StatusOr<Manifest> ReadManifest(const std::string& folder);
absl::Status WriteManifest(const std::string& folder, const Manifest& manifest);

// Returns the time of a version in UTC, as in 2026-03-01T12:00:00.000Z.
std::string DateOf(uint64_t version);
// Returns the version with its time in brackets.
std::string MarkText(uint64_t version);

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_BACKUP_MANIFEST_H_
