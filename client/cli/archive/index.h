// Finds the newest manifest of a backup of any format [T-94].
//
// A *commit* is a numbered file with the manifest, or with a patch of the one before. The file
// MANIFEST is a copy of a recent one, so either stands in for the other. A *claim* has a number
// too, and the id of a new writer instead of a manifest. Errors are those of archive.h.

#ifndef RASPUTIN_CLIENT_CLI_ARCHIVE_INDEX_H_
#define RASPUTIN_CLIENT_CLI_ARCHIVE_INDEX_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "client/cli/archive/archive.h"

namespace rasputin::client::backup {

using archive::v1::Commit;

// These files sort first, so a program that copies a running backup takes them before the data.
inline constexpr char kCommitPrefix[] = "0-commit-";

std::string NameOfCommit(uint64_t number);
std::string NameOfClaim(uint64_t number, absl::string_view writer);
// Returns the number of a commit or a claim, and 0 for any other file.
uint64_t NumberOf(absl::string_view name);
// Returns the sorted names of the commits and claims from the number `first` on.
absl::StatusOr<std::vector<std::string>> ListNumbered(storage::Storage* place, uint64_t first);
// Returns the numbers of the commits among the sorted names.
std::vector<uint64_t> CommitsAmong(const std::vector<std::string>& names);
// Reads a commit or a claim. The body stays encoded, so this needs no key.
absl::StatusOr<Commit> ReadCommit(Archive* archive, const std::string& name);

struct Index {
  uint64_t last_number = 0;          // No commit and no claim has a higher one.
  std::optional<Manifest> manifest;  // An unfinished backup has none.
  absl::Status damage;  // The manifest is not the newest, because this file is damaged or missing.
  absl::Status spare;   // The manifest is the newest, but has lost its second copy.
  std::optional<std::string> file;  // The bytes of MANIFEST.
};

absl::StatusOr<Index> ReadIndex(Archive* archive);
// Gives DATA_LOSS if there is no manifest.
absl::StatusOr<Index> ReadFinishedIndex(Archive* archive);
absl::StatusOr<Manifest> ReadManifest(Archive* archive);

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_ARCHIVE_INDEX_H_
