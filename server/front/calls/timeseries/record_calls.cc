// See record_calls.h.

#include "server/front/calls/timeseries/record_calls.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "server/front/calls/admin_message.h"
#include "server/front/calls/call_status.h"
#include "server/front/calls/timeseries/delivery.h"
#include "server/front/calls/timeseries/otlp_reader.h"
#include "server/front/calls/timeseries/series_requests.h"
#include "server/front/tasks/waits.h"

namespace rasputin::server {

Task<CallResult> RecordCalls::Record(OpenCall call) {
  Shipment shipment;
  shipment.new_format = co_await ingestion_->FindFormat(call.deadline);
  absl::StatusOr<ParsedRecord> record = ParseRecord(std::move(call.request), shipment.new_format);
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
  shipment.cells = std::move(record->cells);
  shipment.wants_quorum = record->wants_quorum;
  shipment.replace = record->replace;
  const Delivered delivered = co_await Shield(
      &tasks_, DeliverCells(*this, std::move(*collection), std::move(shipment), call.deadline));
  if (!delivered.response.ok()) co_return ToCallResult(delivered.response, *router_);
  co_return OkResult(*delivered.response);
}

void RecordCalls::Export(const ClockReading& /*now*/, OpenCall call) {
  ingestion_->Start(std::move(call), std::make_unique<OtlpReader>());
}

}  // namespace rasputin::server
