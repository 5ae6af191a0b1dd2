// See saved_batches.h.

#include "server/front/services/logs/saved_batches.h"

#include <cstdint>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"
#include "api/wire/flat_fields.h"
#include "kv/format/wire.h"
#include "kv/log/log_keys.h"
#include "rasputin/log/v1/log.pb.h"
#include "rasputin/storage/v1/log.pb.h"
#include "server/front/calls/admin_message.h"
#include "server/front/calls/call_status.h"
#include "server/front/services/logs/record_check.h"
#include "server/front/transactions/log_positions.h"

namespace rasputin::server {
namespace {

// A partition must have room for its later offsets.
constexpr uint64_t kSavedOffsetMax = uint64_t{1} << 63;

// Adds a log.v1.Batch that must begin at `*end` to a LogAppendCommand, and moves `*end` behind it.
bool AddSavedBatch(absl::string_view batch, uint64_t* end, std::string* head,
                   std::string* command) {
  using log::v1::Batch;
  using storage::v1::LogAppend;
  uint64_t first = 0, time_ms = 0, count = 0, content_bytes = 0;
  absl::string_view records;
  api::FlatFields fields(batch);
  while (fields.Next()) {
    if (fields.tag() == api::BytesTag(Batch::kRecordsFieldNumber)) {
      if (!IsWellFormedRecord(fields.bytes(), &content_bytes)) return false;
      if (count++ == 0) records = batch.substr(fields.encoded().data() - batch.data());
      continue;
    }
    if (count > 0) return false;  // The records come last.
    if (fields.tag() == api::NumberTag(Batch::kFirstOffsetFieldNumber)) first = fields.number();
    if (fields.tag() == api::NumberTag(Batch::kTimeMsFieldNumber)) time_ms = fields.number();
  }
  if (!fields.ok() || first != *end || count == 0 || count > kBatchRecordsMax ||
      content_bytes > kBatchContentBytesMax)
    return false;
  *end += count;
  head->clear();
  kv::AppendNumberField(LogAppend::kExpectedSuccessorFieldNumber, first + 1, head);
  kv::AppendNumberField(LogAppend::kTimeMsFieldNumber, time_ms, head);
  kv::AppendNumberField(LogAppend::kCountFieldNumber, count, head);
  kv::AppendBytesHeader(LogAppend::kRecordsFieldNumber, records.size(), head);
  kv::AppendBytesHeader(storage::v1::LogAppendCommand::kAppendsFieldNumber,
                        head->size() + records.size(), command);
  command->append(*head).append(records.data(), records.size());
  return true;
}

// Returns the number of the batches.
absl::StatusOr<size_t> AddSavedBatches(absl::string_view encoded, uint64_t* end,
                                       std::string* command) {
  size_t count = 0;
  std::string head;
  bool sound = *end <= kSavedOffsetMax;
  api::FlatFields batches(encoded);
  for (; sound && batches.Next(); ++count) {
    sound = batches.tag() == api::BytesTag(log::v1::ReadResponse::kBatchesFieldNumber) &&
            (count == 0 || encoded.size() <= kBatchContentBytesMax) &&
            AddSavedBatch(batches.bytes(), end, &head, command);
  }
  if (sound && batches.ok()) return count;
  return absl::InvalidArgumentError(
      "`batches` is malformed, has a gap, or exceeds the limits of an append: pass at most 1 MiB "
      "of what a read has returned");
}

CallResult AnswerSavedBatches(bool success, uint64_t end) {
  backup::v1::AppendBatchesResponse response;
  response.set_success(success);
  response.set_end_offset(end);
  return OkResult(response);
}

}  // namespace

Task<CallResult> SavedBatches::Append(OpenCall call, backup::v1::AppendBatchesRequest request) {
  const auto collection = co_await items_->Resolve(
      request.collection(), type::v1::COLLECTION_TYPE_LOG, AddsData::kYes, call.deadline);
  if (!collection.ok()) co_return collection.refusal;
  absl::Status valid = CheckItemName("stream", request.stream());
  valid.Update(CheckPartition(request.partition(), collection->options().partitions()));
  if (request.expected_offset() > request.first_offset())
    valid = absl::InvalidArgumentError(
        "expected_offset lies above first_offset: leave out the batches that the partition has");
  if (!valid.ok()) co_return RefuseInvalid(valid);

  const LogPartition partition{collection->id(),
                               kv::LogPartitionKey(request.stream(), request.partition())};
  storage::v1::LogAppendCommand start;
  start.set_partition_key(partition.key);
  start.set_pack_bytes(options_->logs.pack_bytes);
  std::string command = start.SerializeAsString();
  command.reserve(command.size() + request.batches().size());
  uint64_t end = request.first_offset();
  const absl::StatusOr<size_t> count = AddSavedBatches(request.batches(), &end, &command);
  if (!count.ok()) co_return RefuseInvalid(count.status());

  LogAnswer found = co_await ranges_->ReadHead(partition, call.deadline);
  bool fits = found.ok() && found.result.head().end().offset() == request.expected_offset();
  if (fits && request.first_offset() > request.expected_offset()) {
    storage::v1::LogPoint first;
    first.set_offset(request.first_offset());
    found =
        co_await ranges_->MoveOldest(partition, first, call.deadline, request.expected_offset());
    fits = found.result.head().oldest().offset() == request.first_offset();
  }
  if (!found.ok()) co_return ToCallResult(found.range, *router_);
  if (!fits || *count == 0) co_return AnswerSavedBatches(fits, found.result.head().end().offset());

  RangeCall append =
      ItemWrite(kv::Operation::kLogAppend, partition.collection, kv::LogHeadKey(partition.key),
                absl::Cord(std::move(command)), std::nullopt, call.deadline);
  append.repeatable = true;
  RangeAnswer answer = co_await dispatcher_->Send(std::move(append));
  if (!answer.ok()) co_return ToCallResult(answer, *router_);
  // If the first batch has found its offset, so have all.
  absl::string_view bytes = answer.response.body.Flatten();
  if (api::FlatFields responses(bytes); *count > 1 && responses.Next()) bytes = responses.bytes();
  log::v1::AppendResponse first;
  const bool success = first.ParseFromString(std::string(bytes)) && first.success();
  co_return AnswerSavedBatches(success, success ? end : first.first_offset());
}

}  // namespace rasputin::server
