// Serves LogService.Read: finds where a read begins, and then sends page after page.
//
// The head says which offsets exist, and so makes the read linearizable. Records never change, so
// any replica that has them may supply them. A call has one request under way, and none while its
// client takes nothing. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_CALLS_LOG_LOG_READERS_H_
#define RASPUTIN_SERVER_FRONT_CALLS_LOG_LOG_READERS_H_

#include <cstdint>
#include <map>

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "rasputin/log/v1/log.pb.h"
#include "rasputin/storage/v1/log.pb.h"
#include "server/front/admission/front_counters.h"
#include "server/front/calls/items.h"
#include "server/front/calls/log/log_ranges.h"
#include "server/front/ports/history_name.h"

namespace rasputin::server {

class LogReaders {
 public:
  // All pointers must outlive the object.
  LogReaders(Items* items, LogRanges* ranges, RecordLogCounters* counters)
      : items_(items), ranges_(ranges), counters_(counters) {}

  // Responses carry `history`. Its version is that of the client's offset, or 0.
  void Start(const ClockReading& now, CallId id, LogPartition partition,
             const log::v1::ReadRequest& request, const HistoryName& history, Instant deadline);
  // Both ignore the ids of other calls.
  void Resume(const ClockReading& now, CallId id);
  void Cancel(CallId id);
  void CountWaits(const ClockReading& now, WaitTally* tally) const;

 private:
  struct Reader {
    CallId id = 0;
    LogPartition partition;
    log::v1::ReadRequest request;
    Instant deadline;
    uint64_t next = 0;
    uint64_t until = 0;   // The call ends at this offset.
    uint64_t end = 0;     // The partition has reached this offset.
    uint64_t floor = 0;   // It had got no further at this version.
    HistoryName history;  // The offsets were valid at its version.
    Instant sent_at;
    bool held = false;  // The call waits for Resume.
  };
  using Step = void (LogReaders::*)(const ClockReading&, Reader*, LogAnswer);

  // Calls `step` if the answer is OK and the call still exists.
  void Ask(const ClockReading& now, const Reader& reader, storage::v1::LogRead read, Step step);
  // Ends the call and returns false if the head's range has begun a new history meanwhile [T-40].
  bool StaysInHistory(Reader* reader, const storage::v1::LogResult& result);
  void AskHead(const ClockReading& now, const Reader& reader);
  void OnHead(const ClockReading& now, Reader* reader, LogAnswer answer);
  void OnFound(const ClockReading& now, Reader* reader, LogAnswer answer);
  void Begin(const ClockReading& now, Reader* reader, uint64_t offset);
  void GoOn(const ClockReading& now, Reader* reader);
  void AskPage(const ClockReading& now, const Reader& reader, bool any_state);
  void OnAnyPage(const ClockReading& now, Reader* reader, LogAnswer answer);
  void OnPage(const ClockReading& now, Reader* reader, LogAnswer answer);
  // Takes the newest head after the leader had no record at the next offset.
  void OnMissing(const ClockReading& now, Reader* reader, LogAnswer answer);
  void Send(const ClockReading& now, Reader* reader, absl::Cord batches);
  void End(CallId id, CallResult result);

  Items* const items_;
  LogRanges* const ranges_;
  RecordLogCounters* const counters_;
  std::map<CallId, Reader> readers_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CALLS_LOG_LOG_READERS_H_
