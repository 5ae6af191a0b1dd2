// See log_rows.h.

#include "kv/log/log_rows.h"

#include <glog/logging.h>

#include <algorithm>
#include <utility>

#include "absl/strings/match.h"
#include "kv/format/item_key.h"
#include "kv/log/log_keys.h"
#include "rasputin/log/v1/log.pb.h"

namespace rasputin::kv {
namespace {

using log::v1::Batch;
using storage::v1::LogHead;

absl::Status Damaged() { return absl::DataLossError("a row of a stream does not parse"); }

size_t NumberFieldBytes(uint64_t value) { return value == 0 ? 0 : 1 + VarintSize(value); }

std::string CutBatch(const absl::Cord& batches, LogBatch batch, uint64_t low, uint64_t high) {
  const CordBytes bytes(batches);
  std::string records;
  uint64_t offset = batch.first_offset;
  for (WireReader fields = WireReader(batches).At(batch.message); offset < high && fields.Next();) {
    if (fields.field() != Batch::kRecordsFieldNumber || offset++ < low) continue;
    AppendBytesHeader(Batch::kRecordsFieldNumber, fields.span().size, &records);
    bytes.AppendTo(fields.span(), &records);
  }
  batch.first_offset = std::max(batch.first_offset, low);
  std::string cut;
  BeginLogBatch(batch, records.size(), &cut);
  return cut + records;
}

}  // namespace

void SealLogRow(uint64_t version, const LogRowSummary& summary, std::string* row) {
  std::string start = EncodeRowHeader({version}, LogRowSummary::kBytes);
  for (const uint64_t number : {summary.first_offset, summary.first_time_ms, summary.last_time_ms,
                                summary.bytes_before, summary.bytes_after}) {
    AppendFixed64(number, &start);
  }
  CHECK(start.size() == kLogBatchesAt && row->size() >= kLogBatchesAt);
  row->replace(0, kLogBatchesAt, start);
}

absl::StatusOr<LogRowSummary> DecodeLogSummary(absl::string_view row) {
  RowView view;
  if (absl::Status status = DecodeRow(row, &view); !status.ok()) return status;
  if (view.payload.size() < LogRowSummary::kBytes) return Damaged();
  const auto number = [&](size_t i) {
    return ReadFixed64(view.payload.substr(i * sizeof(uint64_t)));
  };
  return LogRowSummary{number(0), number(1), number(2), number(3), number(4)};
}

void BeginLogBatch(const LogBatch& batch, uint64_t record_bytes, std::string* out) {
  const uint64_t number_bytes = NumberFieldBytes(batch.first_offset) +
                                NumberFieldBytes(batch.version) + NumberFieldBytes(batch.time_ms);
  AppendBytesHeader(log::v1::ReadResponse::kBatchesFieldNumber, number_bytes + record_bytes, out);
  AppendNumberField(Batch::kFirstOffsetFieldNumber, batch.first_offset, out);
  AppendNumberField(Batch::kVersionFieldNumber, batch.version, out);
  AppendNumberField(Batch::kTimeMsFieldNumber, batch.time_ms, out);
}

absl::StatusOr<std::vector<LogBatch>> ListLogBatches(const absl::Cord& batches,
                                                     uint64_t last_offset) {
  std::vector<LogBatch> list;
  WireReader reader(batches);
  for (uint64_t begin = 0; reader.Next(); begin += list.back().field.size) {
    if (reader.type() != WireType::kBytes) return Damaged();
    LogBatch batch;
    batch.message = reader.span();
    batch.field = {begin, batch.message.offset + batch.message.size - begin};
    batch.end_offset = last_offset + 1;
    for (WireReader fields = reader.Message();
         fields.Next() && fields.type() == WireType::kVarint;) {
      if (fields.field() == Batch::kFirstOffsetFieldNumber) batch.first_offset = fields.number();
      if (fields.field() == Batch::kVersionFieldNumber) batch.version = fields.number();
      if (fields.field() == Batch::kTimeMsFieldNumber) batch.time_ms = fields.number();
    }
    if (!list.empty()) list.back().end_offset = batch.first_offset;
    list.push_back(batch);
  }
  if (!reader.ok() || list.empty()) return Damaged();
  return list;
}

absl::StatusOr<absl::Cord> CutLogBatches(const absl::Cord& batches, uint64_t last_offset,
                                         uint64_t low, uint64_t high) {
  const absl::StatusOr<std::vector<LogBatch>> list = ListLogBatches(batches, last_offset);
  if (!list.ok()) return list.status();
  const CordBytes bytes(batches);
  std::string cut;
  for (const LogBatch& batch : *list) {
    if (batch.first_offset >= low && batch.end_offset <= high) {
      bytes.AppendTo(batch.field, &cut);
    } else if (batch.end_offset > low && batch.first_offset < high) {
      cut += CutBatch(batches, batch, low, high);
    }
  }
  return absl::Cord(std::move(cut));
}

absl::StatusOr<LogHead> DecodeLogHead(absl::string_view payload) {
  LogHead head;
  if (!head.ParseFromArray(payload.data(), static_cast<int>(payload.size()))) return Damaged();
  return head;
}

absl::StatusOr<LogHead> DecodeLogHead(const absl::StatusOr<std::optional<OwnedRow>>& row) {
  if (!row.ok()) return row.status();
  if (!row->has_value()) return LogHead();
  return DecodeLogHead((*row)->payload());
}

uint64_t LogRangeEnd(const RangeScope& scope, absl::string_view partition_key) {
  if (!absl::StartsWith(scope.end, partition_key)) return kLogTailOffset;
  return DecodeLogOffset(scope.end.substr(partition_key.size()));
}

bool HasLogOffset(const RangeScope& scope, absl::string_view partition_key, uint64_t offset) {
  const std::optional<ItemKeyParts> item = ParseItemKey(partition_key);
  return item.has_value() && item->position.size() == kLogPartitionBytes &&
         InLogRange(scope, LogOffsetKey(partition_key, offset));
}

Outcome ToOutcome(const storage::v1::LogResult& result, absl::Cord response) {
  if (!response.empty()) {
    std::string header;
    AppendBytesHeader(storage::v1::LogResult::kResponseFieldNumber, response.size(), &header);
    response.Prepend(header);
  }
  response.Append(result.SerializeAsString());
  return {OutcomeCode::kOk, std::move(response), ""};
}

Outcome RefuseMalformedLogRequest() {
  return {
      OutcomeCode::kInvalidArgument,
      {},
      "a request for a stream is malformed or lies outside its range: is the other node newer?"};
}

}  // namespace rasputin::kv
