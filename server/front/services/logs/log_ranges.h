// Brings reads, searches and trims to the ranges of a partition.
//
// It serves both the calls of clients and retention. Each request takes at most
// FrontOptions::call_duration_max, even without a deadline. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_LOGS_LOG_RANGES_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_LOGS_LOG_RANGES_H_

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/cord.h"
#include "rasputin/log/v1/log.pb.h"
#include "rasputin/storage/v1/log.pb.h"
#include "server/front/ports/ports.h"
#include "server/front/routing/dispatcher.h"
#include "server/front/routing/front_part.h"

namespace rasputin::server {

struct LogPartition {
  uint64_t collection = 0;
  std::string key;  // See kv::LogPartitionKey.
};

struct LogAnswer {
  bool ok() const { return range.ok(); }

  RangeAnswer range;
  storage::v1::LogResult result;
  absl::Cord response;  // This takes the place of the result's field of the same name.
};

// The rows of one group in some partitions of a stream.
struct LogGroupRows {
  struct Partition {
    // Returns the offset of the oldest record that the group has not read, or at least the end.
    uint64_t next() const { return std::max(position, bounds.oldest_offset()); }
    // [C-60] Returns the first offset that the group must not skip, or nullopt if it is owed none.
    std::optional<uint64_t> owed() const { return position != 0 ? position : baseline; }
    // Returns whether position, claim and suspicion are all older than `resting_before_ms`.
    bool rests() const {
      return resting_rows >= (position != 0 ? 1 : 0) + (claim != 0 ? 1 : 0) + (suspicion ? 1 : 0);
    }

    log::v1::Partition bounds;
    uint64_t position = 0;
    std::optional<uint64_t> baseline;
    uint64_t claim = 0;  // Both are 0 if the partition is free.
    uint64_t lease_id = 0;
    std::optional<storage::v1::LogSuspicion> suspicion;
    int resting_rows = 0;
  };

  // Takes in one page of a description.
  void Add(const log::v1::DescribeResponse& page, const storage::v1::LogResult& result);
  // Returns whether each of this many partitions has a baseline.
  bool HasBaselines(uint32_t count) const;

  std::map<uint32_t, Partition> partitions;  // Those without rows are left out.
  std::vector<uint64_t> members;             // These leases ascend. They come with partition 0.
  uint64_t floor = ~uint64_t{0};             // The rows include every change up to this version.
};

// Returns OUT_OF_RANGE for an offset that lies outside the bounds of `head`. The message names
// `partition`, if that is given.
CallResult RefuseOffset(uint64_t offset, const storage::v1::LogHead& head,
                        std::optional<uint32_t> partition = std::nullopt);

class LogRanges : public FrontPart {
 public:
  LogRanges(PartList* parts, const FrontOptions* options, Dispatcher* dispatcher)
      : FrontPart(parts), options_(options), dispatcher_(dispatcher) {}

  // Sends a read to the range that its kind and keys name. A search goes on until it has `found`.
  Task<LogAnswer> Read(uint64_t collection, storage::v1::LogRead read, Instant deadline);
  Task<LogAnswer> ReadHead(LogPartition partition, Instant deadline);
  // Reads the partitions from `first` to before the one with the number `end`, page by page.
  Task<AnswerOr<LogGroupRows>> ReadGroup(LogPartition first, uint32_t end, std::string group,
                                         Instant deadline, uint64_t resting_before_ms = 0);
  // [C-12] These are the two steps of a trim. Both answer with the head. Remove deletes the rows
  // below the oldest offset that the history does not need.
  Task<LogAnswer> MoveOldest(LogPartition partition, storage::v1::LogPoint oldest, Instant deadline,
                             std::optional<uint64_t> expected_end = std::nullopt);
  Task<LogAnswer> Remove(LogPartition partition);

  // Returns a read of the records from `low` to `high`.
  static storage::v1::LogRead NewRead(storage::v1::LogRead::Kind kind,
                                      const LogPartition& partition, uint64_t low = 0,
                                      uint64_t high = 0);
  // Returns a read that describes the partitions below `end`. The caller sets its key.
  storage::v1::LogRead NewDescribe(const std::string& group, uint32_t end) const;

 private:
  Task<LogAnswer> Send(RangeCall call);

  const FrontOptions* const options_;
  Dispatcher* const dispatcher_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_LOGS_LOG_RANGES_H_
