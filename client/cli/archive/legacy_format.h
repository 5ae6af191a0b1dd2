// Reads backups of the formats 1 to 4, which have two files for each collection.
//
// Such a backup becomes the first base of a present one. README.md has the formats. The functions
// keep one block in memory.

#ifndef RASPUTIN_CLIENT_CLI_ARCHIVE_LEGACY_FORMAT_H_
#define RASPUTIN_CLIENT_CLI_ARCHIVE_LEGACY_FORMAT_H_

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "client/cli/archive/archive.h"
#include "client/cli/archive/manifest.h"
#include "client/cli/archive/record.h"
#include "client/cli/archive/words.h"

namespace rasputin::client::backup {

inline constexpr uint64_t kLegacyFormatMax = 4;

// `words` stands behind the title.
absl::StatusOr<Manifest> DecodeLegacyManifest(Words words, const std::string& path);

// Passes the rows of `saved.legacy()`, and then its changes up to `at`. A damaged block gives
// DATA_LOSS before any of its records is passed.
absl::Status ReadLegacyFiles(Archive* archive, const SavedCollection& saved, uint64_t at,
                             const TakeRecord& take);

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_ARCHIVE_LEGACY_FORMAT_H_
