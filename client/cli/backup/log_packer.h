// Joins the batches of each partition of a log into *packs*, which a restore appends in one commit.
//
// Of the trims, positions and baselines between two packs it passes on only the last ones. It holds
// a few MiB at most, and is not thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_BACKUP_LOG_PACKER_H_
#define RASPUTIN_CLIENT_CLI_BACKUP_LOG_PACKER_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "client/cli/backup/record_lanes.h"
#include "rasputin/log/v1/log.pb.h"

namespace rasputin::client::backup {

// The position of a pack is its partition and this text, and its value a log.v1.ReadResponse.
inline constexpr absl::string_view kPackSuffix = "pack";

// Reads any other record of a log. The deletion of a position becomes the position 0, and that of
// a baseline the baseline 0.
std::optional<log::v1::Event> EventOf(const Record& record);

struct BatchSpan {
  uint64_t first = 0;
  uint64_t end = 0;
};
// Reads an encoded log.v1.Batch without decoding its records.
BatchSpan SpanOfBatch(absl::string_view batch);

class LogPacker {
 public:
  absl::Status Add(const Record& record, RecordLanes* lanes);
  absl::Status Flush(RecordLanes* lanes);

 private:
  using Place = std::pair<std::string, uint32_t>;
  struct Pending {
    std::string batches;
    uint64_t end = 0;
    // The key is the group, with a zero byte for a baseline. The trim has none, and so comes first.
    std::map<std::string, Record> events;
  };

  absl::Status Pass(const Place& place, Pending* pending, RecordLanes* lanes);

  std::map<Place, Pending> pending_;
  std::map<Place, Pending>::iterator last_ = pending_.end();
  uint64_t bytes_ = 0;  // This much was added since the last Flush.
};

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_BACKUP_LOG_PACKER_H_
