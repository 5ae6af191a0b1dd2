// See handover.h.

#include "server/front/services/timeseries/handover.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "api/text/reason.h"
#include "api/timeseries/series.h"
#include "kv/format/key.h"
#include "kv/timeseries/journal_rows.h"
#include "rasputin/storage/v1/journal.pb.h"
#include "server/front/services/timeseries/delivery.h"
#include "server/front/services/timeseries/journal_access.h"
#include "server/front/services/timeseries/series_requests.h"
#include "server/front/tasks/waits.h"

namespace rasputin::server {
namespace {

constexpr Duration kHandoverStepDuration = std::chrono::seconds(30);
// A replica applies this many in a few milliseconds.
constexpr size_t kPiecesPerCommand = 256;
constexpr size_t kHandoverCommandsMax = 2;

}  // namespace

std::vector<Shipment> ShipmentsOf(const storage::v1::LaneRun& run, storage::v1::JournalPage* page,
                                  bool is_frugal) {
  const size_t chunks_max = is_frugal ? kv::kFrugalPiecesMax : kPiecesPerCommand;
  std::vector<Shipment> shipments;
  for (storage::v1::SamplePiece& piece : *page->mutable_pieces()) {
    if (shipments.empty() || shipments.back().cells.size() == chunks_max) {
      Shipment& shipment = shipments.emplace_back();
      shipment.is_idempotent = shipment.wants_quorum = true;
      shipment.handover = run;
    }
    storage::v1::RecordedCell& cell = shipments.back().cells.emplace_back();
    std::string& key = *piece.mutable_key();
    const size_t series_bytes = key.size() - api::kCellSuffixBytes;
    cell.set_time_ms(kv::ReadFixed64(absl::string_view(key).substr(series_bytes)));
    key.resize(series_bytes);
    cell.set_series(std::move(key));
    cell.set_histogram(std::move(*piece.mutable_samples()));
  }
  return shipments;
}

Task<bool> Handover::Step(Items::Collection collection) {
  const Instant deadline = scheduler_->now().boot + kHandoverStepDuration;
  JournalAccess journal = sender_->JournalOf(collection.id());
  storage::v1::JournalRead request;
  request.set_first_lane(run_.lane());
  request.set_run(run_.run());
  request.mutable_read()->set_start(next_);
  request.mutable_read()->set_steps_max(options_->timeseries.page_steps);
  *request.mutable_read()->mutable_levels() = LevelsOf(collection);
  auto page = co_await journal.ReadRange(std::move(request), deadline);
  if (!page.ok()) co_return false;

  std::vector<Task<Delivered>> deliveries;
  for (Shipment& shipment : ShipmentsOf(run_, &*page, is_frugal_)) {
    deliveries.push_back(sender_->Deliver(collection, std::move(shipment), deadline));
  }
  const std::vector<Delivered> results =
      co_await WhenAll(scheduler_, std::move(deliveries), kHandoverCommandsMax);
  for (const Delivered& delivered : results) {
    is_frugal_ |= delivered.response.response.reason == api::Reason::kDiskFull;
    if (!delivered.response.ok()) co_return false;
    handed_over_ = std::max(handed_over_, delivered.response->version());
  }
  counters_->timeseries.pieces_handed_over += page->pieces_size();
  if (!page->resume_key().empty()) {
    next_ = page->resume_key();
    co_return true;
  }

  storage::v1::JournalUpkeep finish;
  finish.set_lane(run_.lane());
  finish.set_finish(run_.run());
  finish.set_handed_over(handed_over_);
  const auto finished = co_await journal.Send(std::move(finish), deadline);
  is_finished_ = finished.ok();
  co_return is_finished_;
}

}  // namespace rasputin::server
