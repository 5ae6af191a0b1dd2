// See erasure.h.

#include "server/front/services/timeseries/erasure.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "kv/timeseries/series_rows.h"
#include "rasputin/storage/v1/journal.pb.h"
#include "server/front/services/timeseries/handover.h"

namespace rasputin::server {

Task<AnswerOr<std::optional<DrainedRuns>>> Erasure::Run(uint64_t* last_run, Instant until) {
  const auto page = co_await journal_.ReadAll(nullptr, deadline_);
  if (!page.ok()) co_return static_cast<const RangeAnswer&>(page);
  const uint64_t bound = *last_run == 0 ? UINT64_MAX : *last_run;
  for (const storage::v1::JournalLane& lane : page->lanes()) {
    for (const storage::v1::JournalRun& run : lane.runs()) {
      if (IsAwaited(run, bound)) *last_run = std::max(*last_run, run.id());
    }
  }
  for (const storage::v1::JournalLane& lane : page->lanes()) {
    for (const storage::v1::JournalRun& run : lane.runs()) {
      if (!IsAwaited(run, *last_run)) continue;
      storage::v1::LaneRun name;
      name.set_lane(lane.number());
      name.set_run(run.id());
      const AnswerOr<bool> is_erased = co_await EraseIn(std::move(name));
      if (!is_erased.ok()) co_return static_cast<const RangeAnswer&>(is_erased);
      if (!*is_erased) co_return co_await journal_.AwaitHandover(*last_run, until, deadline_);
    }
  }
  DrainedRuns drained = DrainedUpTo(*page, *last_run);
  if (!has_begun_) co_return std::optional(std::move(drained));
  // A run may have been handed over before its erasure came.
  const auto later = co_await journal_.ReadAll(nullptr, deadline_);
  if (!later.ok()) co_return static_cast<const RangeAnswer&>(later);
  drained.version = std::max(drained.version, DrainedUpTo(*later, 0).version);
  co_return std::optional(std::move(drained));
}

Task<AnswerOr<bool>> Erasure::EraseIn(storage::v1::LaneRun run) {
  storage::v1::JournalRead request;
  request.set_first_lane(run.lane());
  request.set_run(run.run());
  *request.mutable_read() = read_;
  auto page = co_await journal_.ReadRange(std::move(request), deadline_);
  if (!page.ok()) co_return static_cast<const RangeAnswer&>(page);
  if (!page->resume_key().empty()) read_.set_end(page->resume_key());
  if (page->pieces().empty()) co_return true;
  co_return co_await ErasePage(std::move(run), &*page);
}

// The deletion must find each series among the rows. The fence cannot wait for that, because
// another deletion may remove the series first.
Task<AnswerOr<bool>> Erasure::ErasePage(storage::v1::LaneRun run, storage::v1::JournalPage* page) {
  storage::v1::JournalUpkeep command;
  command.set_lane(run.lane());
  command.set_erase_in(run.run());
  // Without series it only asks, so that a refusal takes no room.
  const AnswerOr<bool> is_allowed = co_await Send(command);
  if (!is_allowed.ok() || !*is_allowed) co_return is_allowed;
  for (const storage::v1::SamplePiece& piece : page->pieces())
    command.add_erased(std::string(kv::SeriesOf(piece.key())));
  has_begun_ = true;
  for (Shipment& shipment : ShipmentsOf(run, page, /*is_frugal=*/false)) {
    shipment.serves_deletion = true;
    shipment.drained = {run};
    const Delivered delivered =
        co_await sender_->Deliver(collection_, std::move(shipment), deadline_);
    if (!delivered.response.ok()) co_return static_cast<const RangeAnswer&>(delivered.response);
  }
  co_return co_await Send(std::move(command));
}

Task<AnswerOr<bool>> Erasure::Send(storage::v1::JournalUpkeep command) {
  const auto lane = co_await journal_.Send(std::move(command), deadline_);
  if (!lane.ok()) co_return static_cast<const RangeAnswer&>(lane);
  co_return !lane->refuses_erasure();
}

}  // namespace rasputin::server
