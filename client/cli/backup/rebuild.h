// Joins the lost items of a backup and the survivors of a damaged collection into the records of
// one restore [T-101].
//
// An object serves for one pass over the backup. It only reads the damaged collection, which takes
// no writes. It is not thread-safe, and never calls `take` from two threads at once.

#ifndef RASPUTIN_CLIENT_CLI_BACKUP_REBUILD_H_
#define RASPUTIN_CLIENT_CLI_BACKUP_REBUILD_H_

#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "client/cli/archive/record.h"
#include "client/cli/backup/cluster.h"
#include "client/cli/backup/lost_spans.h"

namespace rasputin::client::backup {

// This many streams or objects are read at the same time.
inline constexpr size_t kSurvivorReaders = 8;

// The pointers must outlive the Rebuild.
struct RebuildPass {
  // A pass that only checks the backup passes no survivors on, and writes nothing.
  bool copies() const { return !target.empty(); }

  Cluster* cluster = nullptr;
  const LostSpans* spans = nullptr;
  std::string name;    // Messages call the collection so.
  std::string source;  // The damaged collection has this NAME@ID.
  std::string target;  // The new one has this NAME@ID. It is empty in a check.
};

// These are sentences for the operator.
struct RebuildFindings {
  std::vector<std::string> missing;  // These items are not as they were, or as they were saved.
  std::vector<std::string> notes;
};

class Rebuild {
 public:
  virtual ~Rebuild() = default;

  // Gets each record of the backup in its order, and passes on those of lost items. Survivors that
  // must precede one come before it.
  virtual absl::Status AddSaved(Record* record, const TakeRecord& take) = 0;
  // Passes on all other survivors. What AddSaved has passed on is written by then.
  virtual absl::Status AddSurvivors(const TakeRecord& take) = 0;
  // Writes what must follow all records.
  virtual absl::Status Complete() { return absl::OkStatus(); }

  const RebuildFindings& findings() const { return findings_; }

 protected:
  RebuildFindings findings_;
};

std::unique_ptr<Rebuild> NewKeyRebuild(const RebuildPass& pass);
std::unique_ptr<Rebuild> NewLogRebuild(const RebuildPass& pass);
std::unique_ptr<Rebuild> NewObjectRebuild(const RebuildPass& pass);
std::unique_ptr<Rebuild> NewSeriesRebuild(const RebuildPass& pass);

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_BACKUP_REBUILD_H_
