// Knows how far one call of LogService.Read has come in each partition, and asks their ranges.
//
// The head says which offsets exist, and so makes the read linearizable. Records never change, so
// any replica that has them may supply them. The class neither sends responses nor decides which
// partition comes next (log_readers.h). It is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_LOGS_LOG_LANES_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_LOGS_LOG_LANES_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "rasputin/log/v1/log.pb.h"
#include "rasputin/storage/v1/log.pb.h"
#include "server/front/services/logs/log_ranges.h"
#include "server/front/services/logs/log_requests.h"

namespace rasputin::server {

class LogLanes {
 public:
  // The read in one partition.
  struct Lane {
    bool has_records() const { return next < std::min(end, until); }

    uint32_t partition = 0;
    uint64_t next = 0;
    uint64_t first_oldest = 0;  // These were the bounds of the partition when the call began.
    uint64_t first_end = 0;
    uint64_t until = 0;             // The read ends at this offset.
    uint64_t end = 0;               // The partition has reached this offset.
    uint64_t floor = 0;             // It had got no further at this version.
    uint64_t version = 0;           // The offsets were valid at this version [T-40].
    uint64_t skips_before = 0;      // A group is owed no record below this offset [C-60].
    std::optional<uint64_t> saved;  // The request's `positions` give this offset.
  };

  // `request` must outlive the object. The client's offsets were valid at `version`, or that is 0.
  LogLanes(const FrontOptions* options, api::Router* router, Scheduler* scheduler,
           Dispatcher* dispatcher, LogRanges* ranges, const LogCall& call,
           const log::v1::ReadRequest* request, uint64_t version);

  size_t size() const { return lanes_.size(); }
  Lane& operator[](size_t index) { return lanes_[index]; }
  size_t IndexOf(const Lane& lane) const { return lane.partition - lanes_[0].partition; }
  std::string HeadKey(const Lane& lane) const;
  // Returns a version at which the offsets of all lanes were valid.
  uint64_t OldestVersion() const;
  // Returns OUT_OF_RANGE for an offset of the lane.
  CallResult Refuse(const Lane& lane, uint64_t offset, const storage::v1::LogHead& head) const;

  // Sets all fields of all lanes.
  Task<CallResult> FindStarts();
  // [C-63] Returns whether retention would soon overtake a lane that waits for its turn.
  bool NeedsProtection() const;
  // Returns whether records are left that were there when the call began.
  bool HasFirstRecords() const;
  // Reads at most this many records from the lane's offset on. An empty page has the newest
  // head.
  Task<RefusalOr<LogAnswer>> NextPage(Lane* lane, uint64_t records, uint64_t size_bytes);
  // Waits until one of the unused lanes [first, end) may have records, or `until`, and learns their
  // ends. Returns `end`, or at once the first lane that lies in another range.
  Task<RefusalOr<size_t>> AwaitUse(size_t first, size_t end, Instant until);

 private:
  using Rows = LogGroupRows::Partition;

  LogPartition PlaceOf(const Lane& lane) const;
  // Makes `read` ask for the state and the group that the request names.
  void ChooseState(storage::v1::LogRead* read) const;
  // Chooses the lane's offsets, except by time. The error refuses them.
  CallResult Start(Lane* lane, const Rows& rows) const;
  // Does that from a read of the lane's head.
  Task<CallResult> StartAlone(Lane* lane, bool may_be_stale);
  // Moves the start to the requested time, or sets `failure`.
  Task<> FindTime(Lane* lane, CallResult* failure);
  Task<RefusalOr<LogGroupRows>> Describe(storage::v1::LogRead read, size_t first, size_t end);
  // Sends a read, and learns from the head that its answer may have.
  Task<RefusalOr<LogAnswer>> Ask(Lane* lane, storage::v1::LogRead read);
  // Refuses an answer about the lane's head if its range has begun a new history meanwhile [T-40].
  static CallResult Learn(const storage::v1::LogResult& result, uint64_t end, Lane* lane);

  const FrontOptions* const options_;
  api::Router* const router_;
  Scheduler* const scheduler_;
  Dispatcher* const dispatcher_;
  LogRanges* const ranges_;
  const uint64_t collection_;
  const Instant deadline_;
  const log::v1::ReadRequest& request_;
  // [C-63] The read takes trimmed records for as long as their rows are there.
  const bool outlasts_retention_;
  std::vector<Lane> lanes_;  // With several, the index is the partition.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_LOGS_LOG_LANES_H_
