// See record_calls.h.

#include "server/front/services/timeseries/record_calls.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "api/restores/restore_note.h"
#include "kv/format/fingerprint.h"
#include "kv/timeseries/series_rows.h"
#include "server/front/calls/admin_message.h"
#include "server/front/calls/call_status.h"
#include "server/front/directory/meta_client.h"
#include "server/front/services/timeseries/delivery.h"
#include "server/front/services/timeseries/journal_access.h"
#include "server/front/services/timeseries/otlp_reader.h"
#include "server/front/services/timeseries/series_requests.h"
#include "server/front/tasks/waits.h"

namespace rasputin::server {
namespace {

// Returns a read that covers the cells of the last level from which samples would be taken away.
std::optional<storage::v1::TimeseriesRead> ReadOfReplaced(const Items::Collection& collection,
                                                          const RecordedCells& cells,
                                                          bool keeps_samples, uint32_t steps_max) {
  storage::v1::TimeseriesRead read;
  timeseries::v1::QueryRequest span;
  *read.mutable_levels() = LevelsOf(collection);
  const kv::CellLevels levels(read.levels());
  for (const storage::v1::RecordedCell& cell : cells) {
    if (static_cast<int>(cell.level()) != levels.last() ||
        (keeps_samples && !cell.histogram().empty()))
      continue;
    const bool is_first = read.end().empty();
    if (is_first || cell.series() < read.start()) read.set_start(cell.series());
    if (is_first || cell.time_ms() < span.from_ms()) span.set_from_ms(cell.time_ms());
    read.set_end(std::max(read.end(), kv::SeriesEnd(cell.series())));
    // The journal adds the length of a block to this.
    span.set_to_ms(std::max<uint64_t>({span.to_ms(), cell.time_ms(), 1}));
  }
  if (read.end().empty()) return std::nullopt;
  read.set_kind(storage::v1::TimeseriesRead::KIND_SERIES_CELLS);
  read.set_query(span.SerializeAsString());
  read.set_steps_max(steps_max);
  return read;
}

// [C-57] A fill notes itself in the options, and clears the times of the levels until it ends.
bool HasResumedRollUps(const type::v1::CollectionOptions& options) {
  return api::RestoreNote::Parse(options.restore_note()).fill.has_value() &&
         std::any_of(options.levels().begin(), options.levels().end(),
                     [](const type::v1::Level& level) { return level.keep_ms() != 0; });
}

uint32_t FingerprintOfCells(const ParsedRecord& record) {
  kv::Fingerprint fingerprint;
  fingerprint.Add(uint64_t{record.replace});
  for (const storage::v1::RecordedCell& cell : record.cells) {
    fingerprint.Add(cell.series()).Add(cell.time_ms()).Add(uint64_t{cell.level()});
    fingerprint.Add(cell.histogram());
  }
  return fingerprint.value();
}

}  // namespace

Task<CallResult> RecordCalls::Record(OpenCall call) {
  Shipment shipment;
  absl::StatusOr<ParsedRecord> record = ParseRecord(std::move(call.request));
  if (!record.ok()) co_return RefuseInvalid(record.status());
  if (record->request_id.has_value()) {
    const absl::StatusOr<kv::RequestId> id = items_->TakeRequestId(call.id, *record->request_id);
    if (!id.ok()) co_return RefuseInvalid(id.status());
    shipment.id = *id;
  }
  const bool has_values = std::any_of(record->cells.begin(), record->cells.end(),
                                      [](const auto& cell) { return !cell.histogram().empty(); });
  const AddsData adds = has_values ? AddsData::kYes : AddsData::kNo;
  auto collection = co_await items_->Resolve(
      record->collection, type::v1::COLLECTION_TYPE_TIMESERIES, adds, call.deadline);
  if (!collection.ok()) co_return collection.refusal;
  const absl::Status fits = CheckReplacements(*record, kv::CellLevels(LevelsOf(*collection)));
  if (!fits.ok()) co_return RefuseInvalid(fits);
  if (shipment.id.has_value()) shipment.fingerprint = FingerprintOfCells(*record);
  shipment.cells = std::move(record->cells);
  if (record->has_packed) shipment.added = std::move(record->added);
  shipment.wants_quorum = record->wants_quorum;
  shipment.replace = record->replace;
  // Only cells with packed samples or points keep any.
  shipment.keeps_samples = record->replace
                               ? record->keeps_samples && (record->has_packed || record->has_points)
                               : record->has_packed;
  shipment.is_restored = record->has_packed;
  if (record->keeps_recorded) {
    const auto fresh = co_await meta_->ReadCollection(record->collection, call.deadline);
    if (!fresh.ok()) co_return ToCallResult(fresh, *router_);
    if (HasResumedRollUps(fresh->options())) {
      co_return RefusePrecondition(
          "another command has ended the fill of this collection, so its values could count twice: "
          "restore what is missing into a copy; not executed");
    }
    // [C-57] It takes no sample away, so those of the journal can stay there.
    shipment.keeps_recorded = shipment.keeps_samples = true;
  } else if (record->replace) {
    const RangeAnswer ready =
        co_await MindSamples(&*collection, record->keeps_samples, &shipment, call.deadline);
    if (!ready.ok()) co_return ToCallResult(ready, *router_);
  }
  if (!record->leased.empty()) {
    const RangeAnswer leased = co_await ingestion_->RestoreLeases(
        collection->id(), std::move(record->leased), shipment.cells, call.deadline);
    if (!leased.ok()) co_return ToCallResult(leased, *router_);
  }
  const Delivered delivered = co_await Shield(
      &tasks_, sender_->Deliver(std::move(*collection), std::move(shipment), call.deadline));
  if (!delivered.response.ok()) co_return ToCallResult(delivered.response, *router_);
  co_return OkResult(*delivered.response);
}

Task<RangeAnswer> RecordCalls::MindSamples(const Items::Collection* collection, bool keeps_samples,
                                           Shipment* shipment, Instant deadline) {
  // [C-55] A scan shows the samples of the journal in cells, so those must be stored first.
  const std::optional<storage::v1::TimeseriesRead> read =
      ReadOfReplaced(*collection, shipment->cells, keeps_samples, options_->timeseries.page_steps);
  if (!read.has_value()) co_return RangeAnswer();
  JournalAccess journal = sender_->JournalOf(collection->id());
  const AnswerOr<uint64_t> sealed = co_await journal.SealFor(*read, deadline);
  if (!sealed.ok()) co_return sealed;
  // Even a run that is over needs its fence, because a former leader may repeat its handover.
  const auto drained = co_await journal.AwaitHandover(*sealed, deadline, deadline);
  if (!drained.ok()) co_return drained;
  if (!drained->has_value()) {
    co_return RefusedAnswer(range::Outcome::kOverloaded,
                            "the cells have recent samples, which are being moved into them: "
                            "repeat the request; not executed");
  }
  shipment->drained = (*drained)->runs;
  co_return RangeAnswer();
}

void RecordCalls::Export(const ClockReading& /*now*/, OpenCall call) {
  ingestion_->Start(std::move(call), std::make_unique<OtlpReader>());
}

}  // namespace rasputin::server
