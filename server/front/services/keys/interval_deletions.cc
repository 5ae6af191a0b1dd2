// See interval_deletions.h.

#include "server/front/services/keys/interval_deletions.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "kv/format/fingerprint.h"
#include "kv/format/key.h"
#include "kv/format/wire.h"
#include "kv/pairs/request_parser.h"
#include "range/types/formats.h"
#include "server/front/calls/admin_message.h"
#include "server/front/directory/meta_client.h"
#include "server/front/ports/history_name.h"

namespace rasputin::server {
namespace {

using storage::v1::IntervalContinuation;
using storage::v1::IntervalStep;
using storage::v1::IntervalStepResult;

// One call passes over at most this many ranges without rows, or pages of deleted entries.
constexpr int kEmptyReadsMax = 32;
constexpr size_t kContinuationChecksumBytes = 8;

std::string ChecksumOfContinuation(absl::string_view message) {
  std::string checksum;
  kv::AppendFixed64(kv::Fingerprint().Add("IntervalContinuation").Add(message).value(), &checksum);
  return checksum;
}

std::string EncodeContinuation(const IntervalContinuation& continuation) {
  const std::string message = continuation.SerializeAsString();
  return ChecksumOfContinuation(message) + message;
}

uint32_t FingerprintOfBounds(const kv::v1::DeleteIntervalRequest& request) {
  return kv::Fingerprint().Add(request.start()).Add(request.end()).value();
}

bool LiesBeforeEnd(absl::string_view key, absl::string_view end) {
  return end.empty() || key < end;
}

absl::Status CheckDeletedBounds(const kv::v1::DeleteIntervalRequest& request, uint64_t bytes_max) {
  if (!request.prefix().empty()) return absl::InvalidArgumentError("the prefix was not expanded");
  if (request.start().empty() && request.end().empty()) {
    return absl::InvalidArgumentError(
        "the interval has no bound, so it would be the whole collection: give a start, an end or "
        "a prefix that is not empty, or drop the collection");
  }
  const uint64_t bytes = std::max(request.start().size(), request.end().size());
  if (bytes <= bytes_max) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("the key has ", bytes, " bytes; the limit is ", bytes_max, " bytes"));
}

// Anybody can compute the checksum. So the key must lie within the request's own bounds, which are
// those that the caller's permissions were checked for.
RefusalOr<IntervalContinuation> ReadContinuation(const kv::v1::DeleteIntervalRequest& request,
                                                 uint64_t cluster_id) {
  const absl::string_view bytes = request.continuation();
  const absl::string_view message = absl::ClippedSubstr(bytes, kContinuationChecksumBytes);
  IntervalContinuation from;
  if (bytes.substr(0, kContinuationChecksumBytes) != ChecksumOfContinuation(message) ||
      !from.ParseFromString(std::string(message)) || from.collection_id() == 0) {
    return RefuseInvalid(absl::InvalidArgumentError(
        "the continuation is damaged: pass that of the last response unchanged, or leave it out "
        "to begin anew"));
  }
  if (from.cluster_id() != cluster_id) {
    return RefuseOtherHistory(
        "the continuation comes from another cluster: check the address, or leave the "
        "continuation out to begin anew here");
  }
  if (from.interval() != FingerprintOfBounds(request) || from.resume_key() < request.start() ||
      !LiesBeforeEnd(from.resume_key(), request.end())) {
    return RefuseInvalid(absl::InvalidArgumentError(
        "the continuation belongs to another interval: give the same start, end or prefix in each "
        "call, or leave the continuation out to begin anew"));
  }
  return from;
}

}  // namespace

Task<CallResult> IntervalDeletions::Delete(OpenCall call, kv::v1::DeleteIntervalRequest request) {
  const absl::Status bounded = CheckDeletedBounds(request, options_->limits.key_bytes_max);
  if (!bounded.ok()) co_return RefuseInvalid(bounded);
  std::optional<kv::RequestId> id;
  if (request.has_request_id()) {
    const absl::StatusOr<kv::RequestId> taken =
        items_->TakeRequestId(call.id, request.request_id());
    if (!taken.ok()) co_return RefuseInvalid(taken.status());
    id = *taken;
  }
  const RangeAnswer known = co_await version_->Require(range::kKeyRangesVersion, call.deadline);
  if (!known.ok()) co_return ToCallResult(known, *router_);
  if (request.continuation().empty()) co_return co_await Begin(std::move(request), call.deadline);
  RefusalOr<Continuation> from = ReadContinuation(request, store_->manifest().cluster_id());
  if (!from.ok()) co_return from.refusal;
  const uint64_t rate = items_->CallerOf(call.id).operations_per_second;
  co_return co_await GoOn(std::move(request), std::move(*from), id, rate, call.deadline);
}

Task<RefusalOr<uint64_t>> IntervalDeletions::FindCollection(std::string name, uint64_t expected,
                                                            Instant deadline) {
  if (name.empty()) name = "default";
  for (const bool is_fresh : {false, true}) {
    // The node that made the continuation may know the name better than this one.
    if (is_fresh) {
      const auto read = co_await meta_->ReadCollection(name, deadline);
      if (!read.ok()) co_return ToCallResult(read, *router_);
    }
    const auto found =
        co_await items_->Resolve(name, type::v1::COLLECTION_TYPE_KV, AddsData::kNo, deadline);
    if (!found.ok()) co_return found.refusal;
    if (expected == 0 || found->id() == expected) co_return found->id();
  }
  co_return RefuseOtherHistory(
      "the continuation comes from another collection, which may have had this name: check the "
      "name, or leave the continuation out to begin anew");
}

Task<CallResult> IntervalDeletions::Begin(Request request, Instant deadline) {
  const RefusalOr<uint64_t> collection = co_await FindCollection(request.collection(), 0, deadline);
  if (!collection.ok()) co_return collection.refusal;
  CollectionInterval interval = {*collection, request.start(), request.end()};
  const AnswerOr<uint64_t> version = co_await FixVersion(std::move(interval), deadline);
  if (!version.ok()) co_return ToCallResult(version, *router_);
  if (order_->AppliesTo(*collection)) co_await order_->WhenPast(*version);

  kv::v1::DeleteIntervalResponse response;
  response.set_version(*version);
  if (!LiesBeforeEnd(request.start(), request.end())) co_return OkResult(response);
  Continuation next;
  next.set_cluster_id(store_->manifest().cluster_id());
  next.set_collection_id(*collection);
  next.set_interval(FingerprintOfBounds(request));
  next.set_version(*version);
  next.set_resume_key(request.start());
  response.set_continuation(EncodeContinuation(next));
  co_return OkResult(response);
}

Task<AnswerOr<uint64_t>> IntervalDeletions::FixVersion(CollectionInterval interval,
                                                       Instant deadline) {
  RangeCloser::Request first;
  first.at = store_->ClockVersion(now());
  first.await_locks = true;
  std::vector<CollectionInterval> whole = {std::move(interval)};
  const auto closed = co_await closer_->Close(std::move(whole), first, deadline);
  if (!closed.ok()) co_return closed;

  RangeCloser::Request second;
  second.at = std::max(first.at, closed->complete_at);
  std::vector<CollectionInterval> behind;
  for (const auto& [keys, floor] : closed->floors) {
    if (floor < second.at) behind.push_back(keys);
  }
  if (!behind.empty()) {
    const auto raised = co_await closer_->Close(std::move(behind), second, deadline);
    if (!raised.ok()) co_return raised;
  }
  co_return second.at;
}

Task<CallResult> IntervalDeletions::GoOn(Request request, Continuation from,
                                         std::optional<kv::RequestId> id, uint64_t keys_max,
                                         Instant deadline) {
  const RefusalOr<uint64_t> collection =
      co_await FindCollection(request.collection(), from.collection_id(), deadline);
  if (!collection.ok()) co_return collection.refusal;
  CollectionInterval rest = {*collection, from.resume_key(), request.end()};
  AnswerOr<IntervalStep> step = co_await PlanStep(std::move(rest), keys_max, deadline);
  if (!step.ok()) co_return ToCallResult(step, *router_);
  step->set_version(from.version());
  step->set_fingerprint(kv::Fingerprint().Add(request.continuation()).value());

  // A repeat plans another step, because the first has deleted rows. Both go to the range of the
  // continuation's key, whose session table follows that key through splits and merges.
  RangeCall write = ItemWrite(kv::Operation::kIntervalStep, *collection, from.resume_key(),
                              absl::Cord(step->SerializeAsString()), id, deadline);
  RangeAnswer answer = co_await dispatcher_->Send(std::move(write));
  const auto done = DecodeAnswer<IntervalStepResult>(std::move(answer), /*mutates=*/true);
  if (!done.ok()) co_return ToCallResult(done, *router_);
  if (order_->AppliesTo(*collection)) co_await order_->WhenPast(order_->Latest(now()));

  kv::v1::DeleteIntervalResponse response;
  response.set_deleted(done->deleted());
  response.set_version(from.version());
  if (!done->ends_collection() && LiesBeforeEnd(done->resume_key(), request.end())) {
    from.set_resume_key(done->resume_key());
    response.set_continuation(EncodeContinuation(from));
  }
  co_return OkResult(response);
}

// Keys that a scan finds without rows have no write lock either, or it would have waited. All
// ranges are closed at the deletion's version, so nothing that is written there later is to go.
// The step begins at the first row, because a scan may have skipped any number of deleted entries
// before it that a command would have to cross.
Task<AnswerOr<IntervalStep>> IntervalDeletions::PlanStep(CollectionInterval rest, uint64_t keys_max,
                                                         Instant deadline) {
  const Instant stops_at = now().boot + (deadline - now().boot) / 4;
  kv::v1::ScanRequest scan;
  scan.set_start(rest.start);
  scan.set_end(rest.end);
  scan.set_keys_only(true);
  scan.set_limit(1);
  IntervalStep step;
  for (int reads = 1; step.start().empty(); ++reads) {
    const auto page = co_await ReadPage(rest.collection, scan, deadline);
    if (!page.ok()) co_return page;
    if (!page->rows().empty()) {
      step.set_start(page->rows(0).key());
    } else if (!page->more() || reads == kEmptyReadsMax || now().boot >= stops_at) {
      step.set_start(page->more() ? page->resume_key() : rest.end);
      step.set_end(step.start());
      co_return step;
    }
    scan.set_start(page->resume_key());
  }
  scan.set_start(step.start());
  scan.clear_limit();
  // [T-140] One call is charged only a few seconds of its user's rate, so it must not do more.
  scan.set_count_only(keys_max == 0);
  scan.set_page_rows_max(static_cast<uint32_t>(std::min<uint64_t>(keys_max, UINT32_MAX)));
  const auto counted = co_await ReadPage(rest.collection, scan, deadline);
  if (!counted.ok()) co_return counted;
  step.set_end(counted->more() ? counted->resume_key() : rest.end);
  co_return step;
}

Task<AnswerOr<kv::v1::ScanResponse>> IntervalDeletions::ReadPage(uint64_t collection,
                                                                 kv::v1::ScanRequest scan,
                                                                 Instant deadline) {
  std::string body = scan.SerializeAsString();
  kv::AppendNumberField(kv::kWithoutWaitersField, 1, &body);
  RangeCall read = ItemRead(kv::Operation::kScan, collection, scan.start(),
                            absl::Cord(std::move(body)), deadline);
  RangeAnswer answer = co_await dispatcher_->Send(std::move(read));
  co_return DecodeAnswer<kv::v1::ScanResponse>(std::move(answer));
}

}  // namespace rasputin::server
