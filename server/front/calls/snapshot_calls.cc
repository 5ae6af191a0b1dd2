// See snapshot_calls.h.

#include "server/front/calls/snapshot_calls.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "kv/format/wire.h"
#include "rasputin/txn/v1/txn.pb.h"
#include "server/front/calls/admin_message.h"
#include "server/front/calls/call_status.h"
#include "server/front/calls/collection_checks.h"
#include "server/front/ports/keyspace_rows.h"

namespace rasputin::server {

using range::Outcome;
using txn::v1::SnapshotRequest;

namespace {

constexpr uint64_t kIntervalsMax = 1024;
constexpr uint64_t kHoldMsMax = 600'000;

absl::Status Decode(const absl::Cord& encoded, const kv::Limits& limits, SnapshotRequest* request) {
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

struct SnapshotCalls::Call {
  CallId id = 0;
  Instant deadline;
  SnapshotRequest request;
  int resolved = 0;  // Counts the intervals whose collection is known.
  std::vector<CollectionInterval> intervals;
  uint64_t retention_ms = UINT64_MAX;  // The shortest of all collections.
  bool ordered = false;
  HoldId hold = 0;
};

SnapshotCalls::SnapshotCalls(const FrontOptions* options, CallTable* calls, MetaClient* meta,
                             Holds* holds, RealTimeOrder* order, const client::Router* router)
    : options_(options),
      calls_(calls),
      meta_(meta),
      holds_(holds),
      order_(order),
      router_(router) {}

void SnapshotCalls::Start(const ClockReading& now, CallId id, const absl::Cord& request,
                          Instant deadline) {
  const auto call = std::make_shared<Call>();
  call->id = id;
  call->deadline = std::min(deadline, now.boot + options_->call_duration_max);
  absl::Status valid = Decode(request, options_->limits, &call->request);
  valid.Update(holds_->CheckNotAhead(now, call->request.at()));
  if (!valid.ok()) return calls_->Finish(id, RefuseChecked(valid));
  Resolve(now, call);
}

void SnapshotCalls::Resolve(const ClockReading& now, const std::shared_ptr<Call>& call) {
  while (call->resolved < call->request.intervals_size()) {
    const std::string& name = call->request.intervals(call->resolved).collection();
    const type::v1::Collection* known = router_->FindCollection(name.empty() ? "default" : name);
    if (known != nullptr) {
      if (!AddInterval(*known, call.get())) return;
      continue;
    }
    return meta_->FindCollection(now, name, call->deadline,
                                 [this, call](const ClockReading& when, const RangeAnswer& answer,
                                              const type::v1::Collection& found) {
                                   if (answer.response.outcome != Outcome::kOk) {
                                     return calls_->Finish(call->id,
                                                           ToCallResult(answer, *router_));
                                   }
                                   if (calls_->Contains(call->id) && AddInterval(found, call.get()))
                                     Resolve(when, call);
                                 });
  }
  Take(now, call);
}

bool SnapshotCalls::AddInterval(const type::v1::Collection& collection, Call* call) {
  if (!IsOfUsers(collection.type())) {
    calls_->Finish(call->id, RefuseOtherType(collection, type::v1::COLLECTION_TYPE_KV));
    return false;
  }
  if (!MaySeeRows(calls_->CallerOf(call->id), collection)) {
    calls_->Finish(call->id,
                   RefuseCall(absl::StatusCode::kPermissionDenied,
                              rasputin::v1::ERROR_REASON_PERMISSION_DENIED, kKeyspaceRowsDenied));
    return false;
  }
  const txn::v1::Interval& interval = call->request.intervals(call->resolved++);
  call->intervals.push_back(IntervalOf(collection, interval.start(), interval.end()));
  call->retention_ms = std::min(call->retention_ms, collection.options().history_retention_ms());
  call->ordered |= order_->AppliesTo(collection);
  return true;
}

void SnapshotCalls::Take(const ClockReading& now, const std::shared_ptr<Call>& call) {
  const uint64_t at = call->request.at();
  const Duration lasts = call->request.hold_ms() == 0
                             ? options_->history.snapshot_hold
                             : std::chrono::milliseconds(call->request.hold_ms());
  if (at != 0) {
    const RangeAnswer allowed = holds_->CheckProlonging(now, at, lasts, call->retention_ms);
    if (allowed.response.outcome != Outcome::kOk) {
      return calls_->Finish(call->id, ToCallResult(allowed, *router_));
    }
  }
  call->hold = holds_->Take(
      now, HoldFor::kSnapshot, std::move(call->intervals), at, lasts, call->deadline,
      [this, call](const ClockReading& when, const RangeAnswer& answer, uint64_t version) {
        if (answer.response.outcome != Outcome::kOk) {
          return calls_->Finish(call->id, ToCallResult(answer, *router_));
        }
        const auto finish = [this, call, version](const ClockReading&) {
          holds_->Release(call->hold);
          txn::v1::SnapshotResponse response;
          response.set_version(version);
          calls_->Finish(call->id, OkResult(response));
        };
        if (!call->ordered) return finish(when);
        order_->WhenPast(when, version, finish);
      });
}

}  // namespace rasputin::server
