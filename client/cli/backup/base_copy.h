// Copies the rows of many collections at one version, which makes a base [T-27].
//
// A collection that is dropped before it has been copied is left out. The functions block.

#ifndef RASPUTIN_CLIENT_CLI_BACKUP_BASE_COPY_H_
#define RASPUTIN_CLIENT_CLI_BACKUP_BASE_COPY_H_

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/cli/archive/archive.h"
#include "client/cli/archive/backup_reader.h"
#include "client/cli/backup/source.h"

namespace rasputin::client::backup {

struct Moment {
  uint64_t version = 0;
  std::vector<SavedCollection> collections;
  uint64_t next_number = 0;      // See Base.
  std::string history;           // It covers the version [T-93].
  std::set<std::string> closed;  // A restore had closed these collections.
};

struct BaseCopy {
  Base base;
  // These three have the collections that were copied, by number.
  Amounts amounts;
  std::map<uint64_t, uint64_t> revisions;
  std::map<uint64_t, std::vector<Hole>> holes;
  std::vector<std::string> closed;  // These keyspaces were being loaded.
};

// Protects a version above all acknowledged writes, and numbers the collections that exist at it.
absl::StatusOr<Moment> ChooseMoment(Source* source);

// The caller must have protected the history at that moment. An error leaves no file behind.
absl::StatusOr<BaseCopy> CopyBase(Source* source, Archive* archive, const Moment& moment,
                                  const Source::ShouldStop& should_stop);
// Removes the files of a base that no manifest lists, as far as the storage allows.
void DiscardBase(Archive* archive, uint64_t version);

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_BACKUP_BASE_COPY_H_
