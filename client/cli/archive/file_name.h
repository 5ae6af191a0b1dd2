// The names of a backup's files. They say enough to find the needless ones without reading any.
//
// A file's *epoch* is the version of the newest base that had begun when the file was written. A
// restore from a base needs no file of an earlier epoch. The type is a plain value.

#ifndef RASPUTIN_CLIENT_CLI_ARCHIVE_FILE_NAME_H_
#define RASPUTIN_CLIENT_CLI_ARCHIVE_FILE_NAME_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/strings/string_view.h"

namespace rasputin::client::backup {

struct FileName {
  enum class Kind : uint8_t {
    kLegacy,  // It has one of the formats 1 to 4, and the epoch 0.
    kBase,    // It belongs to the base of its epoch.
    kJournal,
    kPiece,  // It belongs to a large piece of a journal.
    kRetired,
    kReader,  // It is empty, and keeps its epoch from being pruned.
  };

  // Returns nullopt for the manifest, the permissions, and all files that are none of a backup's.
  static std::optional<FileName> Parse(absl::string_view name);
  // Returns a name with these fields that no other run has.
  std::string NewRun() const;

  uint64_t epoch = 0;
  Kind kind = Kind::kLegacy;
  uint64_t number = 0;   // That of a piece's collection.
  uint64_t version = 0;  // A piece begins after this version, and a reader's file ends at it.
};

std::string FileOfRun(const std::string& run, uint64_t index);
uint64_t EpochOfRun(const std::string& run);

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_ARCHIVE_FILE_NAME_H_
