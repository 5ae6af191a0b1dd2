// See erasure.h.

#include "server/front/services/timeseries/erasure.h"

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "kv/timeseries/series_rows.h"
#include "rasputin/storage/v1/journal.pb.h"
#include "server/front/services/timeseries/delivery.h"
#include "server/front/services/timeseries/handover.h"

namespace rasputin::server {

Task<AnswerOr<std::optional<DrainedRuns>>> Erasure::Run(uint64_t last_run) {
  const auto page = co_await journal_.ReadAll(nullptr, deadline_);
  if (!page.ok()) co_return static_cast<const RangeAnswer&>(page);
  for (const storage::v1::JournalLane& lane : page->lanes()) {
    for (const storage::v1::JournalRun& run : lane.runs()) {
      if (!IsAwaited(run, last_run)) continue;
      storage::v1::LaneRun name;
      name.set_lane(lane.number());
      name.set_run(run.id());
      const AnswerOr<Progress> progress = co_await EraseIn(std::move(name));
      if (!progress.ok()) co_return static_cast<const RangeAnswer&>(progress);
      if (*progress == Progress::kPaused) co_return std::optional<DrainedRuns>();
      if (*progress == Progress::kRefused)
        co_return co_await journal_.AwaitHandover(last_run, ends_, deadline_);
    }
  }
  co_return std::optional(DrainedUpTo(*page, last_run));
}

Task<AnswerOr<Erasure::Progress>> Erasure::EraseIn(storage::v1::LaneRun run) {
  storage::v1::JournalRead request;
  request.set_first_lane(run.lane());
  request.set_run(run.run());
  *request.mutable_read() = read_;
  do {
    auto page = co_await journal_.ReadRange(request, deadline_);
    if (!page.ok()) co_return static_cast<const RangeAnswer&>(page);
    request.mutable_read()->set_start(page->resume_key());
    if (page->pieces().empty()) continue;
    if (has_begun_ && now().boot >= ends_) co_return Progress::kPaused;
    const AnswerOr<bool> is_erased = co_await ErasePage(run, &*page);
    if (!is_erased.ok()) co_return static_cast<const RangeAnswer&>(is_erased);
    if (!*is_erased) co_return Progress::kRefused;
  } while (!request.read().start().empty());
  co_return Progress::kDone;
}

// The deletion must find each series among the rows, to leave its fence there.
Task<AnswerOr<bool>> Erasure::ErasePage(storage::v1::LaneRun run, storage::v1::JournalPage* page) {
  storage::v1::JournalUpkeep command;
  command.set_lane(run.lane());
  command.set_erase_in(run.run());
  // Without series it only asks, so that a refusal takes no room.
  const AnswerOr<bool> is_allowed = co_await Send(command);
  if (!is_allowed.ok() || !*is_allowed) co_return is_allowed;
  for (const storage::v1::SamplePiece& piece : page->pieces())
    command.add_erased(std::string(kv::SeriesOf(piece.key())));
  for (Shipment& shipment : ShipmentsOf(run, page)) {
    shipment.keeps_points = shipment.serves_deletion = true;
    const Delivered delivered =
        co_await DeliverCells(*this, collection_, std::move(shipment), deadline_);
    if (!delivered.response.ok()) co_return static_cast<const RangeAnswer&>(delivered.response);
  }
  has_begun_ = true;
  co_return co_await Send(std::move(command));
}

Task<AnswerOr<bool>> Erasure::Send(storage::v1::JournalUpkeep command) {
  const auto lane = co_await journal_.Send(std::move(command), deadline_);
  if (!lane.ok()) co_return static_cast<const RangeAnswer&>(lane);
  co_return !lane->refuses_erasure();
}

}  // namespace rasputin::server
