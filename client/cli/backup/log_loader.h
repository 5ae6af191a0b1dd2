// Writes what a LogPacker passes on into the partitions of a log.
//
// It leaves out the batches that a backup has saved twice, and trims up to those behind a gap. It
// is not thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_BACKUP_LOG_LOADER_H_
#define RASPUTIN_CLIENT_CLI_BACKUP_LOG_LOADER_H_

#include <cstdint>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/cli/archive/record.h"
#include "client/cli/backup/cluster.h"
#include "client/cli/backup/group_positions.h"

namespace rasputin::client::backup {

class LogLoader {
 public:
  // The cluster and the positions must outlive the loader.
  LogLoader(Cluster* cluster, std::string collection, GroupPositions* positions)
      : cluster_(cluster), collection_(std::move(collection)), positions_(positions) {}

  // It may move from the record.
  absl::Status Write(Record* record);

 private:
  template <typename Request>
  Request RequestFor(const Record& record) const;
  // Brings the partition to the offset `first`, and then to the end of the batches.
  absl::Status Extend(const Record& record, uint64_t first, std::string batches);
  absl::Status Trim(const Record& record, uint64_t before);

  Cluster* const cluster_;
  const std::string collection_;
  GroupPositions* const positions_;
};

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_BACKUP_LOG_LOADER_H_
