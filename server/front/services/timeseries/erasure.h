// Takes the samples of a deletion's series out of the sealed runs of the journal [C-55].
//
// So the deletion need not wait for a handover, for which a full disk has no room. Each step may be
// repeated. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_ERASURE_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_ERASURE_H_

#include <cstdint>
#include <optional>
#include <utility>

#include "rasputin/storage/v1/journal.pb.h"
#include "rasputin/storage/v1/timeseries.pb.h"
#include "server/front/calls/items.h"
#include "server/front/services/timeseries/journal_access.h"

namespace rasputin::server {

class Erasure : public FrontContext {
 public:
  // `read` lists the series. After `ends`, the object stops at the first chance.
  Erasure(const FrontContext& context, Items::Collection collection,
          storage::v1::TimeseriesRead read, Instant ends, Instant deadline)
      : FrontContext(context),
        collection_(std::move(collection)),
        journal_(context, collection_.id()),
        read_(std::move(read)),
        ends_(ends),
        deadline_(deadline) {}

  // Works like JournalAccess::AwaitHandover, but a run need only be rid of these series.
  Task<AnswerOr<std::optional<DrainedRuns>>> Run(uint64_t last_run);
  // Returns whether samples may be gone.
  bool has_begun() const { return has_begun_; }

 private:
  enum class Progress : uint8_t { kDone, kPaused, kRefused };

  Task<AnswerOr<Progress>> EraseIn(storage::v1::LaneRun run);
  // Makes the series of the page that lack a head, and then erases them all.
  Task<AnswerOr<bool>> ErasePage(storage::v1::LaneRun run, storage::v1::JournalPage* page);
  // Returns false if the lane refuses.
  Task<AnswerOr<bool>> Send(storage::v1::JournalUpkeep command);

  const Items::Collection collection_;
  JournalAccess journal_;
  const storage::v1::TimeseriesRead read_;
  const Instant ends_;
  const Instant deadline_;
  bool has_begun_ = false;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_ERASURE_H_
