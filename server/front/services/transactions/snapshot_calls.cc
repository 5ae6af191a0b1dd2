// See snapshot_calls.h.

#include "server/front/services/transactions/snapshot_calls.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kv/format/wire.h"
#include "rasputin/txn/v1/txn.pb.h"
#include "server/front/calls/admin_message.h"
#include "server/front/calls/call_status.h"
#include "server/front/calls/collection_checks.h"
#include "server/front/directory/meta_client.h"
#include "server/front/ports/keyspace_rows.h"
#include "server/front/tasks/waits.h"

namespace rasputin::server {

using txn::v1::SnapshotRequest;

namespace {

constexpr uint64_t kIntervalsMax = 1024;
constexpr uint64_t kHoldMsMax = 600'000;

absl::Status DecodeSnapshot(const absl::Cord& encoded, const kv::Limits& limits,
                            SnapshotRequest* request) {
  // Counting comes first, because millions of empty intervals would take much memory once parsed.
  uint64_t intervals = 0;
  kv::WireReader fields(encoded);
  while (intervals <= kIntervalsMax && fields.Next()) {
    intervals += fields.field() == SnapshotRequest::kIntervalsFieldNumber ? 1 : 0;
  }
  if (!fields.ok()) {
    return absl::InvalidArgumentError("the request is not an encoded SnapshotRequest");
  }
  if (intervals > kIntervalsMax) {
    return absl::InvalidArgumentError("a snapshot has at most 1024 intervals: join some of them");
  }
  if (absl::Status read = ParseRequest(std::string(encoded), request); !read.ok()) return read;
  if (intervals == 0) {
    return absl::InvalidArgumentError("the snapshot has no intervals: name at least one");
  }
  if (request->hold_ms() > kHoldMsMax) {
    return absl::InvalidArgumentError(
        absl::StrCat("hold_ms is ", request->hold_ms(), "; at most ", kHoldMsMax,
                     " are allowed: prolong the snapshot with `at` instead"));
  }
  for (const txn::v1::Interval& interval : request->intervals()) {
    // The bound behind a key of the greatest length has one byte more.
    const uint64_t bytes = std::max(interval.start().size(), interval.end().size());
    if (bytes > limits.key_bytes_max + 1) {
      return absl::InvalidArgumentError(absl::StrCat("a bound of an interval has ", bytes,
                                                     " bytes; keys have at most ",
                                                     limits.key_bytes_max));
    }
  }
  return absl::OkStatus();
}

}  // namespace

Task<CallResult> SnapshotCalls::Snapshot(OpenCall call) {
  const Instant deadline = std::min(call.deadline, now().boot + options_->call_duration_max);
  SnapshotRequest request;
  absl::Status valid = DecodeSnapshot(std::exchange(call.request, {}), options_->limits, &request);
  valid.Update(protections_->CheckNotAhead(now(), request.at()));
  if (!valid.ok()) co_return RefuseChecked(valid);

  std::vector<CollectionInterval> intervals;
  uint64_t retention_ms = UINT64_MAX;  // The shortest of all collections.
  bool ordered = false;
  for (const txn::v1::Interval& interval : request.intervals()) {
    const auto collection = co_await meta_->FindCollection(interval.collection(), deadline);
    if (!collection.ok()) co_return ToCallResult(collection, *router_);
    if (!IsOfUsers(collection->type())) {
      co_return RefuseOtherType(*collection, type::v1::COLLECTION_TYPE_KV);
    }
    if (!MaySeeRows(calls_->CallerOf(call.id), *collection)) {
      co_return RefuseCall(absl::StatusCode::kPermissionDenied,
                           rasputin::v1::ERROR_REASON_PERMISSION_DENIED, kKeyspaceRowsDenied);
    }
    intervals.push_back(IntervalOf(*collection, interval.start(), interval.end()));
    if (auto journal = JournalIntervalOf(*collection)) intervals.push_back(*std::move(journal));
    retention_ms = std::min(retention_ms, collection->options().history_retention_ms());
    ordered |= order_->AppliesTo(*collection);
  }

  const Duration lasts = request.hold_ms() == 0 ? options_->history.snapshot_hold
                                                : std::chrono::milliseconds(request.hold_ms());
  if (request.at() != 0) {
    const RangeAnswer allowed =
        protections_->CheckProlonging(now(), request.at(), lasts, retention_ms);
    if (!allowed.ok()) co_return ToCallResult(allowed, *router_);
  }
  // A protection that is refused must be taken back from the ranges, even if the client has gone.
  co_return co_await Shield(&tasks_,
                            Take(std::move(intervals), request.at(), lasts, ordered, deadline));
}

Task<CallResult> SnapshotCalls::Take(std::vector<CollectionInterval> intervals, uint64_t at,
                                     Duration lasts, bool ordered, Instant deadline) {
  ProtectedTimestamps::Protection protection(protections_, ProtectionFor::kSnapshot,
                                             std::move(intervals), lasts);
  const AnswerOr<uint64_t> version = co_await protection.Take(at, deadline);
  if (!version.ok()) co_return ToCallResult(version, *router_);
  if (ordered) co_await order_->WhenPast(*version);
  txn::v1::SnapshotResponse response;
  response.set_version(*version);
  co_return OkResult(response);
}

}  // namespace rasputin::server
