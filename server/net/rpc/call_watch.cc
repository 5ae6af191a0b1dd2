// See call_watch.h.

#include "server/net/rpc/call_watch.h"

#include <algorithm>
#include <chrono>
#include <initializer_list>
#include <map>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "api/text/reason.h"
#include "api/wire/cord_fields.h"
#include "api/wire/flat_fields.h"
#include "rasputin/v1/error.pb.h"
#include "server/front/ports/otlp_envelope.h"
#include "server/front/services/keys/pipeline_message.h"
#include "server/os/clock/clock.h"

namespace rasputin::server {
namespace {

using ::rasputin::v1::ErrorDetail;

// A failover takes about as long.
constexpr Duration kShortCallPatience = std::chrono::seconds(3);
constexpr Duration kLongCallPatience = std::chrono::seconds(15);
// A caller who allows less than 200 ms, or cancels within half a second, is merely impatient. The
// node sees a little less of either time.
constexpr Duration kTimeoutWaitMin = std::chrono::milliseconds(150);
constexpr Duration kCancelledWaitMin = std::chrono::milliseconds(450);
constexpr Duration kDeadlineSlack = std::chrono::milliseconds(50);
constexpr size_t kWatchedNameBytesMax = 128;

constexpr uint32_t kBatchErrorField = 5;
constexpr uint32_t kCancelReasonField = 6;

bool HasAnyOf(absl::string_view text, std::initializer_list<absl::string_view> parts) {
  return std::any_of(parts.begin(), parts.end(),
                     [text](absl::string_view part) { return absl::StrContains(text, part); });
}

// Moves to the next field with a length whose number lies in the closed interval.
bool SeekPayload(api::CordFields* fields, uint32_t first, uint32_t last) {
  while (fields->Next()) {
    const bool wanted = fields->field() >= first && fields->field() <= last;
    if (wanted && fields->type() == api::WireType::kBytes) return true;
  }
  return false;
}

absl::string_view NameOrDefault(absl::string_view name) { return name.empty() ? "default" : name; }

bool IsTimeout(absl::StatusCode code, const ErrorDetail& detail) {
  return code == absl::StatusCode::kDeadlineExceeded ||
         detail.reason() == ::rasputin::v1::ERROR_REASON_DEADLINE_EXCEEDED ||
         detail.reason() == ::rasputin::v1::ERROR_REASON_OUTCOME_UNKNOWN ||
         detail.reason() == ::rasputin::v1::ERROR_REASON_CONFLICT;
}

// Returns null for a mistake of the caller.
const char* ReasonOfTrouble(absl::StatusCode code, absl::string_view message,
                            const ErrorDetail& detail) {
  if (detail.reason() == ::rasputin::v1::ERROR_REASON_SESSION_EXPIRED) return nullptr;
  if (IsTimeout(code, detail)) return "timeout";
  switch (code) {
    case absl::StatusCode::kResourceExhausted:
      return "limit";
    case absl::StatusCode::kUnavailable:
      // If a clock is to blame instead of the caller, `doctor` names that clock.
      return api::GivesReason(message, api::Reason::kVersionAhead) ? nullptr : "unavailable";
    case absl::StatusCode::kFailedPrecondition:
      return api::GivesReason(message, api::Reason::kBeingCreated) ? "unavailable" : nullptr;
    case absl::StatusCode::kUnknown:
    case absl::StatusCode::kInternal:
    case absl::StatusCode::kDataLoss:
      return "error";
    default:
      return detail.cause().empty() ? nullptr : "limit";
  }
}

// The failed operations of one response that have the same code.
struct FailedOperations {
  uint64_t first_id = 0;
  std::string first_error;
  uint64_t count = 0;
};

// Reads a BatchResponse or a PipelineResponse. The key is the code.
std::map<uint64_t, FailedOperations> FindFailedOperations(const absl::Cord& response,
                                                          uint32_t error_field) {
  std::map<uint64_t, FailedOperations> found;
  const api::CordBytes bytes(response);
  std::string scratch;
  for (api::CordFields results(response); SeekPayload(&results, 1, 1);) {
    uint64_t id = 0;
    for (api::CordFields result = results.Message(); result.Next();) {
      if (result.type() != api::WireType::kBytes) {
        id = result.number();
      } else if (result.field() == error_field) {
        const absl::string_view error = bytes.View(result.span(), &scratch);
        FailedOperations& alike = found[api::FindNumber(error, 1)];
        if (alike.count++ == 0) alike = {id, std::string(error), 1};
      }
    }
  }
  return found;
}

}  // namespace

WatchedMethod WatchedMethod::Of(absl::string_view path, bool endless, TroubleTally* tally) {
  WatchedMethod method;
  if (tally == nullptr || HasAnyOf(path, {"/grpc.", ".ClusterService/"})) return method;
  method.tally = tally;
  method.label = std::string(path.substr(path.rfind('.') + 1));
  if (!endless && method.label != "LogService/Poll" && method.label != "TxnService/AwaitTurn") {
    const bool works_long =
        HasAnyOf(path, {"/Scan", "/List", "/Query", "RemoteStorage/Read", "/DeleteSeries", "Revoke",
                        "/Compact", "/Defragment", ".KeyspaceService/", ".AuthService/",
                        "Maintenance/Hash", "Maintenance/Snapshot", "/MoveLeader",
                        "/CreateCollection", "/UpdateCollection", "/DropCollection"});
    method.patience = works_long ? kLongCallPatience : kShortCallPatience;
  }
  if (HasAnyOf(path, {"/opentelemetry.", "/prometheus."})) {
    method.naming = Naming::kEnvelope;
  } else if (method.label == "TxnService/Commit") {
    method.naming = Naming::kCommit;
  } else if (method.label == "TxnService/Snapshot") {
    method.naming = Naming::kSnapshot;
  } else if (HasAnyOf(path, {".kv.", ".change.", ".lock.", ".log.", ".object.", ".timeseries.",
                             ".keyspace.", "/LookupRange", "/GetCollection"}) &&
             method.label != "KvService/Pipeline") {
    method.naming = Naming::kFirstField;
  }
  return method;
}

void CallWatch::SetCollection(absl::string_view name) {
  collection_.assign(name.data(), std::min(name.size(), kWatchedNameBytesMax));
}

void CallWatch::ReadCollection(const absl::Cord& request) {
  using Naming = WatchedMethod::Naming;
  if (method_.naming == Naming::kNowhere) return;
  if (method_.naming == Naming::kEnvelope) return SetCollection(OtlpCollection(request));
  api::CordFields fields(request);
  if (method_.naming != Naming::kFirstField) {
    // The first comparison, operation, position, append or interval stands for all.
    if (!SeekPayload(&fields, method_.naming == Naming::kCommit ? 2 : 1, 6)) return;
    fields = fields.Message();
  }
  // Encoders write the lowest field first, so a request without a name is not read to its end.
  const bool is_named = SeekPayload(&fields, 1, UINT32_MAX) && fields.field() == 1;
  if (!is_named || fields.span().size == 0) return SetCollection("default");
  if (fields.span().size > kWatchedNameBytesMax) return;
  std::string scratch;
  SetCollection(api::CordBytes(request).View(fields.span(), &scratch));
}

void CallWatch::ReadCollectionOfPipeline(absl::string_view request) {
  PipelineReader reader(request);
  PipelineEntry entry;
  if (!reader.Next(&entry)) return;
  const absl::string_view first = NameOrDefault(api::FindBytes(entry.request, 1));
  while (reader.Next(&entry)) {
    if (NameOrDefault(api::FindBytes(entry.request, 1)) != first) return collection_.clear();
  }
  SetCollection(first);
}

Duration CallWatch::Waited(Instant now) const { return now - std::min(now, waits_since_); }

void CallWatch::Review(Instant now) {
  if (Waited(now) < method_.patience) return;
  const int64_t seconds = Waited(now) / std::chrono::seconds(1);
  Note(now, {"waiting", absl::StrCat("no answer has come for ", seconds, " s")},
       std::exchange(wait_counted_, true) ? 0 : 1);
}

void CallWatch::OnError(Instant now, const CallResult& error) {
  // The ErrorDetail is the `value` of the Any in the `details` of a google.rpc.Status.
  Judge(now, error.code, error.message, api::FindBytes(api::FindBytes(error.details, 3), 2), 1);
}

void CallWatch::OnGone(Instant now, Instant deadline) {
  const Duration wait_min = now + kDeadlineSlack >= deadline ? kTimeoutWaitMin : kCancelledWaitMin;
  if (method_.waits_on_purpose() || Waited(now) < wait_min) return;
  const int64_t waited_ms = Waited(now) / std::chrono::milliseconds(1);
  Note(now, {"timeout", absl::StrCat("the client gave up after ", waited_ms, " ms")}, 1);
}

uint64_t CallWatch::OnBatchResponse(Instant now, const absl::Cord& response) {
  uint64_t errors = 0;
  for (const auto& [code, failed] : FindFailedOperations(response, kBatchErrorField)) {
    errors += failed.count;
    // A batch that asks for too much is the mistake of its caller.
    const api::Reason reason = api::ReasonIn(api::FindBytes(failed.first_error, 2));
    if (reason != api::Reason::kAnswerTooLarge && reason != api::Reason::kBatchTooLarge)
      JudgeOperations(now, failed.first_error, failed.count);
  }
  return errors;
}

uint64_t CallWatch::OnPipelinePage(Instant now, const absl::Cord& page, absl::string_view request) {
  constexpr auto kErrorField = static_cast<uint32_t>(PipelineKind::kError);
  uint64_t errors = 0;
  for (const auto& [code, failed] : FindFailedOperations(page, kErrorField)) {
    errors += failed.count;
    PipelineReader reader(request);
    for (PipelineEntry entry; reader.Next(&entry);) {
      if (entry.id != failed.first_id) continue;
      SetCollection(NameOrDefault(api::FindBytes(entry.request, 1)));
      break;
    }
    JudgeOperations(now, failed.first_error, failed.count);
  }
  return errors;
}

void CallWatch::OnEtcdWatchResponse(const absl::Cord& response) {
  api::CordFields fields(response);
  // The events follow the reason, and are not read.
  if (!SeekPayload(&fields, kCancelReasonField, UINT32_MAX)) return;
  if (fields.field() != kCancelReasonField) return;
  std::string why(api::CordBytes(response).Sub(fields.span()));
  // These are etcd's words for the mistakes of a caller.
  if (!HasAnyOf(why, {"mvcc: ", "permission denied"})) Note(Now(), {"limit", std::move(why)}, 1);
}

void CallWatch::JudgeOperations(Instant now, absl::string_view error, uint64_t count) {
  Judge(now, static_cast<absl::StatusCode>(api::FindNumber(error, 1)), api::FindBytes(error, 2),
        api::FindBytes(error, 3), count);
}

void CallWatch::Judge(Instant now, absl::StatusCode code, absl::string_view message,
                      absl::string_view encoded_detail, uint64_t count) {
  ErrorDetail detail;
  if (!detail.ParseFromString(std::string(encoded_detail))) detail.Clear();
  const char* reason = ReasonOfTrouble(code, message, detail);
  if (reason == nullptr) return;
  if (IsTimeout(code, detail)) {
    // etcd's streams end with UNAVAILABLE when one of their steps takes too long.
    const bool is_callers = method_.waits_on_purpose() ? code != absl::StatusCode::kUnavailable
                                                       : Waited(now) < kTimeoutWaitMin;
    if (is_callers) return;
  }
  Trouble trouble{reason, std::string(message)};
  if (!detail.cause().empty()) absl::StrAppend(&trouble.text, ": ", detail.cause());
  trouble.collection_id = detail.range().collection_id();
  trouble.range_id = detail.range().range_id();
  trouble.leader_store_id = detail.hint().store_id();
  Note(now, std::move(trouble), count);
}

void CallWatch::Note(Instant now, Trouble trouble, uint64_t count) {
  if (method_.tally == nullptr) return;
  trouble.method = method_.label;
  trouble.collection = collection_;
  method_.tally->Note(now, std::move(trouble), count);
}

}  // namespace rasputin::server
