// Reads and seals the lanes of one collection's journal, in whichever ranges they lie.
//
// kv/timeseries/README.md has the rules. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_JOURNAL_ACCESS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_JOURNAL_ACCESS_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "rasputin/storage/v1/journal.pb.h"
#include "rasputin/storage/v1/timeseries.pb.h"
#include "server/front/routing/dispatcher.h"

namespace rasputin::server {

// What a command that takes samples away must know of the journal [C-55].
struct DrainedRuns {
  // These and all earlier runs have been handed over, or have lost the series in question.
  std::vector<storage::v1::LaneRun> runs;
  // Snapshots below this version may still read some of them. It is 0 if there are none.
  uint64_t version = 0;
};

// Returns whether the run is sealed and not handed over, and its id is at most `last_run`.
bool IsAwaited(const storage::v1::JournalRun& run, uint64_t last_run);
// Lists the runs that are handed over, together with the awaited ones.
DrainedRuns DrainedUpTo(const storage::v1::JournalPage& page, uint64_t last_run);

class JournalAccess {
 public:
  // Reads may go on beyond their deadlines until `patient_until`, while their range has a leader.
  JournalAccess(const FrontOptions* options, Scheduler* scheduler, Dispatcher* dispatcher,
                uint64_t collection, Instant patient_until = Instant::min())
      : options_(options),
        scheduler_(scheduler),
        dispatcher_(dispatcher),
        collection_(collection),
        patient_until_(patient_until) {}

  // Reads the range of `request.first_lane()`, as often as its views need.
  Task<AnswerOr<storage::v1::JournalPage>> ReadRange(storage::v1::JournalRead request,
                                                     Instant deadline);
  // Joins the pages of all ranges. Without a read, it gives only the lanes.
  Task<AnswerOr<storage::v1::JournalPage>> ReadAll(const storage::v1::TimeseriesRead* read,
                                                   Instant deadline);
  Task<AnswerOr<storage::v1::JournalLane>> Send(storage::v1::JournalUpkeep command,
                                                Instant deadline);

  // [C-56] Returns whether ReadEntries may find any above a version.
  Task<AnswerOr<bool>> HasChanged(uint64_t after, Instant deadline);
  // Reads one page of entries. Its `next_entry` leads on to the next range too.
  Task<AnswerOr<storage::v1::JournalPage>> ReadEntries(storage::v1::EntriesRead read,
                                                       Instant deadline);

  // Seals all runs if one has a piece for the read. Returns the highest id among them, or else 0.
  Task<AnswerOr<uint64_t>> SealFor(storage::v1::TimeseriesRead read, Instant deadline);
  // Waits until the sealed runs up to this id are handed over. Returns nullopt at `until`.
  Task<AnswerOr<std::optional<DrainedRuns>>> AwaitHandover(uint64_t run, Instant until,
                                                           Instant deadline);

 private:
  const FrontOptions* const options_;
  Scheduler* const scheduler_;
  Dispatcher* const dispatcher_;
  const uint64_t collection_;
  const Instant patient_until_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_JOURNAL_ACCESS_H_
