// Implements ReadBatch of state_machine.h, which answers gets at one version without the log.
//
// The caller decides which range serves the batch.

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "kv/format/wire.h"
#include "kv/history/row_reader.h"
#include "kv/pairs/batch_division.h"
#include "kv/pairs/request_parser.h"
#include "kv/pairs/response.h"
#include "kv/pairs/state_machine.h"

namespace rasputin::kv {

absl::StatusOr<Outcome> ReadBatch(const RangeScope& scope, const absl::Cord& request,
                                  const Engine& engine) {
  ParsedRequest parsed;
  const absl::Status status = ParseRequest(Operation::kBatchRead, request, &parsed);
  if (!status.ok())
    return Outcome{OutcomeCode::kInvalidArgument, {}, std::string(status.message())};
  const CordBytes bytes(request);
  uint64_t room = parsed.share_bytes.value_or(kBatchAnswerBytesMax);
  bool spares = false;  // Once a value has had no room, the size of each is looked up first.
  std::string scratch;
  std::vector<absl::Cord> results;
  results.reserve(parsed.operations.size());
  for (const ParsedOperation& get : parsed.operations) {
    const absl::string_view key = bytes.View(get.key, &scratch);
    absl::StatusOr<RowRead> read = ReadRowAt(scope, key, parsed.at, engine, /*head_only=*/spares);
    if (read.ok() && read->row.has_value() && read->row->unread_bytes != 0 &&
        read->row->payload_size() <= room) {
      read = ReadRowAt(scope, key, parsed.at, engine);
    }
    if (!read.ok()) return read.status();
    if (read->refusal.has_value()) return *std::move(read->refusal);
    const uint64_t size = read->row.has_value() ? read->row->payload_size() : 0;
    if (size <= room) {
      room -= size;
      results.push_back(EncodeBatchResult(
          /*field=*/1, {OutcomeCode::kOk, EncodeGetResponse(std::move(read->row), parsed.at), ""}));
      continue;
    }
    spares = true;
    std::string beyond_share;
    AppendNumberField(kShareField, size, &beyond_share);
    results.push_back(parsed.share_bytes.has_value() ? absl::Cord(beyond_share) : GetWithoutRoom());
  }
  return Outcome{OutcomeCode::kOk, BatchResponseOf(results), ""};
}

}  // namespace rasputin::kv
