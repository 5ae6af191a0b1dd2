// See log_loader.h.

#include "client/cli/backup/log_loader.h"

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "api/wire/flat_fields.h"
#include "client/cli/backup/item_copier.h"
#include "client/cli/backup/log_packer.h"

namespace rasputin::client::backup {
namespace {

// Removes the batches that begin below `end`, and moves `first_offset` behind them.
void SkipBatches(uint64_t end, service::AppendBatchesRequest* request) {
  size_t bytes = 0;
  for (api::FlatFields batch(request->batches()); request->first_offset() < end && batch.Next();) {
    request->set_first_offset(SpanOfBatch(batch.bytes()).end);
    bytes += batch.encoded().size();
  }
  request->mutable_batches()->erase(0, bytes);
}

}  // namespace

template <typename Request>
Request LogLoader::RequestFor(const Record& record) const {
  Request request;
  request.set_collection(collection_);
  request.set_stream(record.key());
  request.set_partition(PartitionOf(record));
  return request;
}

absl::Status LogLoader::Write(Record* record) {
  if (absl::ClippedSubstr(record->position(), 2) == kPackSuffix) {
    api::FlatFields batch(record->value());
    const uint64_t first = batch.Next() ? SpanOfBatch(batch.bytes()).first : 0;
    return Extend(*record, first, std::move(*record->mutable_value()));
  }
  const std::optional<log::v1::Event> event = EventOf(*record);
  if (!event.has_value()) return MalformedRecordError();
  if (event->has_baseline()) {
    std::optional<uint64_t> offset;
    if (!record->deleted()) offset = event->baseline().offset();
    positions_->NoteBaseline(record->key(), PartitionOf(*record), event->baseline().group(),
                             offset);
    return absl::OkStatus();
  }
  if (!event->has_position()) {
    const absl::Status status = Extend(*record, event->oldest_offset(), "");
    return status.ok() ? Trim(*record, event->oldest_offset()) : status;
  }
  positions_->Note(record->key(), PartitionOf(*record), event->position());
  return absl::OkStatus();
}

absl::Status LogLoader::Extend(const Record& record, uint64_t first, std::string batches) {
  auto request = RequestFor<service::AppendBatchesRequest>(record);
  request.set_expected_offset(first);
  request.set_first_offset(first);
  request.set_batches(std::move(batches));
  const bool only_trims = request.batches().empty();
  while (true) {
    const auto answer = cluster_->backups.AppendBatches(request);
    if (!answer.ok() || (answer->success() && !only_trims)) return answer.status();
    const uint64_t end = answer->end_offset();
    const uint64_t wanted = request.first_offset();
    SkipBatches(end, &request);
    if (request.batches().empty() && end >= request.first_offset()) return absl::OkStatus();
    if (wanted < end && end < request.first_offset()) {
      return absl::FailedPreconditionError(
          absl::StrCat("a partition of '", collection_,
                       "' ends within a saved batch, so somebody has written to it; repeat the "
                       "command"));
    }
    request.set_expected_offset(end);
  }
}

absl::Status LogLoader::Trim(const Record& record, uint64_t before) {
  auto request = RequestFor<log::v1::TrimRequest>(record);
  request.set_before(before);
  request.set_beyond_end(true);
  return cluster_->log.Trim(request).status();
}

}  // namespace rasputin::client::backup
