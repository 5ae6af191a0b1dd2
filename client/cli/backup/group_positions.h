// Collects the saved positions and baselines of a log's groups, and sets the last of each.
//
// The class is thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_BACKUP_GROUP_POSITIONS_H_
#define RASPUTIN_CLIENT_CLI_BACKUP_GROUP_POSITIONS_H_

#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <tuple>

#include "absl/status/status.h"
#include "client/log.h"
#include "rasputin/log/v1/log.pb.h"

namespace rasputin::client::backup {

class GroupPositions {
 public:
  void Note(const std::string& stream, uint32_t partition, const log::v1::Position& position);
  // Without `offset`, the baseline was removed.
  void NoteBaseline(const std::string& stream, uint32_t partition, const std::string& group,
                    std::optional<uint64_t> offset);
  // It fails if a reader has committed a position.
  absl::Status Set(Log* log, const std::string& collection);

 private:
  // The key has stream, partition and group.
  using Offsets = std::map<std::tuple<std::string, uint32_t, std::string>, uint64_t>;

  static absl::Status SetBaselines(Log* log, const std::string& collection,
                                   const Offsets& baselines);
  // Sets the baselines of the groups that were saved without any.
  absl::Status BeginOldGroups(Log* log, const std::string& collection) const;

  std::mutex mutex_;
  Offsets offsets_;
  Offsets baselines_;
};

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_BACKUP_GROUP_POSITIONS_H_
