// Takes the samples of a deletion's series out of the sealed runs of the journal [C-55].
//
// So the deletion need not wait for a handover, for which a full disk has no room. Each step may be
// repeated. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_ERASURE_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_ERASURE_H_

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "rasputin/storage/v1/journal.pb.h"
#include "rasputin/storage/v1/timeseries.pb.h"
#include "server/front/calls/items.h"
#include "server/front/services/timeseries/delivery.h"
#include "server/front/services/timeseries/journal_access.h"

namespace rasputin::server {

class Erasure {
 public:
  // `read` lists the series.
  Erasure(const CellSender* sender, Items::Collection collection, storage::v1::TimeseriesRead read,
          Instant deadline)
      : sender_(sender),
        collection_(std::move(collection)),
        journal_(sender->JournalOf(collection_.id())),
        read_(std::move(read)),
        deadline_(deadline) {}

  // Works like JournalAccess::AwaitHandover, but a run need only be rid of the series before end().
  // It erases one page of each run, because a full disk must get room back as the deletion goes on.
  // A `*last_run` of 0 becomes the newest run that waits, in which an earlier attempt may have
  // erased.
  Task<AnswerOr<std::optional<DrainedRuns>>> Run(uint64_t* last_run, Instant until);
  const std::string& end() const { return read_.end(); }
  // Returns whether samples may be gone.
  bool has_begun() const { return has_begun_; }

 private:
  // These three return false if the lane refuses.
  Task<AnswerOr<bool>> EraseIn(storage::v1::LaneRun run);
  // Fences the series of the page off, makes those that lack a head, and then erases them all.
  Task<AnswerOr<bool>> ErasePage(storage::v1::LaneRun run, storage::v1::JournalPage* page);
  Task<AnswerOr<bool>> Send(storage::v1::JournalUpkeep command);

  const CellSender* const sender_;
  const Items::Collection collection_;
  JournalAccess journal_;
  storage::v1::TimeseriesRead read_;
  const Instant deadline_;
  bool has_begun_ = false;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_ERASURE_H_
