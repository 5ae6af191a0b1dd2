// Decodes and checks the requests of LogService, and finds their collections.
//
// Appends have a parser of their own (log_appends.h). Nothing here is thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_LOGS_LOG_REQUESTS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_LOGS_LOG_REQUESTS_H_

#include <cstdint>
#include <optional>
#include <type_traits>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "kv/format/command.h"
#include "kv/format/fingerprint.h"
#include "rasputin/log/v1/log.pb.h"
#include "server/front/calls/call_status.h"
#include "server/front/calls/items.h"
#include "server/front/calls/strict_request.h"
#include "server/front/ports/history_name.h"

namespace rasputin::server {

// A call whose request is valid.
struct LogCall {
  CallId id = 0;
  Instant deadline;
  uint64_t collection = 0;
  type::v1::CollectionOptions options;
  std::optional<kv::RequestId> request_id;
  uint32_t fingerprint = 0;  // [H-26] It goes with the id.
};

// Each stream of the collection has this many `partitions`.
absl::Status CheckLogRequest(const log::v1::ReadRequest& read, uint32_t partitions);
absl::Status CheckLogRequest(const log::v1::TrimRequest& trim, uint32_t partitions);
absl::Status CheckLogRequest(const log::v1::DescribeRequest& describe, uint32_t partitions);
absl::Status CheckLogRequest(const log::v1::ListRequest& list, uint32_t partitions);
absl::Status CheckLogRequest(const log::v1::SetPositionRequest& set, uint32_t partitions);
absl::Status CheckLogRequest(const log::v1::JoinRequest& join, uint32_t partitions);
absl::Status CheckLogRequest(const log::v1::ClaimRequest& claim, uint32_t partitions);
absl::Status CheckLogRequest(const log::v1::ReleaseRequest& release, uint32_t partitions);
absl::Status CheckLogRequest(const log::v1::PollRequest& poll, uint32_t partitions);
// This follows the check of the history, since a collection that is made anew may have other
// partitions.
absl::Status CheckLogPlaces(const log::v1::ReadRequest& read, uint32_t partitions);

// One of the `positions` of a read.
struct SavedOffset {
  uint32_t partition = 0;
  uint64_t next_offset = 0;
  HistoryName history;
};
// Returns INVALID_ARGUMENT unless each belongs to another of the partitions that the call reads.
absl::StatusOr<std::vector<SavedOffset>> ParseSavedOffsets(const log::v1::ReadRequest& read,
                                                           uint32_t partitions);

// Fills `request`. The quota does not apply, so that readers can work a full collection off.
template <typename Request>
Task<RefusalOr<LogCall>> AcceptLogCall(Items* items, OpenCall open, Request* request) {
  // This exceeds every valid request.
  constexpr bool kListsPartitions = std::is_same_v<Request, log::v1::PollRequest> ||
                                    std::is_same_v<Request, log::v1::ReadRequest>;
  constexpr uint64_t kBytesMax = kListsPartitions ? 256 << 10 : 8 << 10;
  if (open.request.size() > kBytesMax) {
    co_return RefuseInvalid(absl::InvalidArgumentError(
        absl::StrCat("the request has ", open.request.size(), " bytes; the limit is ", kBytesMax)));
  }
  absl::Status valid = ParseRequest(open.request.Flatten(), request);
  if (!valid.ok()) co_return RefuseInvalid(valid);
  const RefusalOr<Items::Collection> collection = co_await items->Resolve(
      request->collection(), type::v1::COLLECTION_TYPE_LOG, AddsData::kNo, open.deadline);
  if (!collection.ok()) co_return collection.refusal;
  valid = CheckLogRequest(*request, collection->options().partitions());
  if (!valid.ok()) co_return RefuseInvalid(valid);
  LogCall call{open.id, open.deadline, collection->id(), collection->options(), std::nullopt};
  if constexpr (requires { request->request_id(); }) {
    if (request->has_request_id()) {
      const absl::StatusOr<kv::RequestId> id = items->TakeRequestId(call.id, request->request_id());
      if (!id.ok()) co_return RefuseInvalid(id.status());
      call.request_id = *id;
      request->clear_request_id();
      call.fingerprint = kv::Fingerprint()
                             .Add(std::string(request->GetTypeName()))
                             .Add(request->SerializeAsString())
                             .value();
    }
  }
  co_return std::move(call);
}

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_LOGS_LOG_REQUESTS_H_
