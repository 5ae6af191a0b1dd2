// See kv_calls.h.

#include "server/front/services/keys/kv_calls.h"

#include <glog/logging.h>

#include <algorithm>
#include <string>
#include <utility>

#include "absl/types/span.h"
#include "api/route/full_key.h"
#include "kv/format/wire.h"
#include "kv/pairs/limits.h"
#include "kv/pairs/pairs_type.h"
#include "range/types/formats.h"
#include "server/front/calls/call_status.h"
#include "server/front/calls/collection_checks.h"
#include "server/front/calls/conflict_key.h"
#include "server/front/directory/meta_client.h"
#include "server/front/services/keys/kv_batch.h"
#include "server/front/services/keys/kv_scan.h"
#include "server/front/services/transactions/txn_calls.h"

namespace rasputin::server {
namespace {

kv::Operation OperationOf(Rpc rpc) {
  switch (rpc) {
    case Rpc::kKvGet:
      return kv::Operation::kGet;
    case Rpc::kKvSet:
      return kv::Operation::kSet;
    case Rpc::kKvCas:
      return kv::Operation::kCas;
    case Rpc::kKvDelete:
      return kv::Operation::kDelete;
    case Rpc::kKvScan:
      return kv::Operation::kScan;
    case Rpc::kKvBatch:
      return kv::Operation::kBatch;
    default:
      LOG(FATAL) << "not a method of KvService: " << static_cast<int>(rpc);
  }
}

const type::v1::Collection* CachedCollectionOf(const kv::RequestFields& fields,
                                               const api::Router& router) {
  return router.FindCollection(fields.collection.empty() ? absl::string_view("default")
                                                         : fields.collection);
}

// The ranges of a restored `default` know from the request alone which permit a read earns.
void NameDefault(absl::Cord* request) {
  constexpr int kField = kv::v1::GetRequest::kCollectionFieldNumber;
  static_assert(kField == kv::v1::ScanRequest::kCollectionFieldNumber);
  for (kv::WireReader fields(*request); fields.Next();) {
    if (fields.field() == kField) return;
  }
  std::string name;
  kv::AppendBytesField(kField, "default", &name);
  request->Append(name);
}

// Returns `bytes` without the parts `spans`, which are in ascending order.
absl::Cord WithoutSpans(const absl::Cord& bytes, absl::Span<const kv::ByteSpan> spans) {
  absl::Cord rest;
  uint64_t done = 0;
  for (const kv::ByteSpan span : spans) {
    rest.Append(bytes.Subcord(done, span.offset - done));
    done = span.offset + span.size;
  }
  rest.Append(bytes.Subcord(done, bytes.size() - done));
  return rest;
}

}  // namespace

void KvCalls::Start(const ClockReading& now, OpenCall call) {
  const kv::Operation operation = OperationOf(call.rpc);
  if (call.rpc == Rpc::kKvScan)
    return StartAlone(now, std::move(call), kv::ReadFields(operation, call.request));
  kv::ParsedRequest parsed;
  kv::ParsedCommitFields commit;
  const absl::Status read = kv::ParseRequest(operation, call.request, &parsed, &commit);
  if (!read.ok()) return calls_->Finish(call.id, RefuseInvalid(read));

  if (!commit.encoded.empty() || parsed.operations[0].lease_id != 0)
    return StartAsCommit(now, std::move(call), parsed, commit);
  if (call.rpc == Rpc::kKvSet && combiner_->Add(&call, parsed)) return;
  StartAlone(now, std::move(call), kv::FieldsOf(call.request, parsed));
}

void KvCalls::StartAsCommit(const ClockReading& now, OpenCall&& call,
                            const kv::ParsedRequest& parsed, const kv::ParsedCommitFields& commit) {
  const CallId id = call.id;
  const Rpc rpc = call.rpc;
  kv::RequestFields fields = kv::FieldsOf(call.request, parsed).value();  // Only a batch can fail.
  CommitFields more{commit.keep_expiry, {}};
  kv::CordBytes(call.request).AppendTo(commit.idempotency_key, &more.idempotency_key);
  call.request = WithoutSpans(call.request, commit.encoded);
  // Fields that were given with their default values ask for nothing, and have now gone.
  if (!more.keep_expiry && more.idempotency_key.empty() && fields.lease_id == 0)
    return Start(now, std::move(call));
  fields.request_bytes = call.request.size();
  const absl::Status within = kv::CheckLimits(fields, options_->limits);
  if (!within.ok()) return calls_->Finish(id, RefuseInvalid(within));
  if (rpc == Rpc::kKvSet) return calls_->Serve(id, txn_calls_->Set(std::move(call), more));
  if (rpc == Rpc::kKvCas) return calls_->Serve(id, txn_calls_->Cas(std::move(call), more));
  calls_->Serve(id, txn_calls_->Delete(std::move(call), more));
}

void KvCalls::StartAlone(const ClockReading& now, OpenCall&& call,
                         absl::StatusOr<kv::RequestFields> fields) {
  const CallId id = call.id;
  if (!fields.ok()) return calls_->Finish(id, RefuseInvalid(fields.status()));
  const absl::Status within = kv::CheckLimits(*fields, options_->limits);
  if (!within.ok()) return calls_->Finish(id, RefuseInvalid(within));
  if (const uint64_t version = std::max(fields->at, fields->at_least_version); version != 0) {
    const absl::Status reached = protections_->CheckNotAhead(now, version);
    if (!reached.ok()) return calls_->Finish(id, RefuseChecked(reached));
  }
  // Ranges take the id from the header of the command, so the body stays as it is.
  if (fields->request_id.has_value()) calls_->MaskClientId(id, &*fields->request_id);

  const type::v1::Collection* known = CachedCollectionOf(*fields, *router_);
  if (known != nullptr && known->type() == type::v1::COLLECTION_TYPE_KV)
    return Begin(now, std::move(call), *std::move(fields), *known);
  calls_->Spawn(id, AwaitCollection(std::move(call), *std::move(fields)));
}

Task<> KvCalls::AwaitCollection(OpenCall call, kv::RequestFields fields) {
  const type::v1::Collection* known = CachedCollectionOf(fields, *router_);
  // A cached name of another type may just have passed to a new collection.
  const bool is_doubtful = known != nullptr && known->type() != type::v1::COLLECTION_TYPE_KV;
  AnswerOr<type::v1::Collection> found;
  if (is_doubtful) {
    found = co_await meta_->ReadCollection(fields.collection, WaitUntil(call));
  } else {
    found = co_await meta_->FindCollection(fields.collection, WaitUntil(call));
  }
  if (!found.ok()) co_return calls_->Finish(call.id, ToCallResult(found, *router_));
  if (found->type() != type::v1::COLLECTION_TYPE_KV)
    co_return calls_->Finish(call.id, RefuseOtherType(*found, type::v1::COLLECTION_TYPE_KV));
  Begin(now(), std::move(call), std::move(fields), *found);
}

Instant KvCalls::WaitUntil(const OpenCall& call) const {
  const Instant deadline = meta_->LookupDeadline(call.deadline);
  return deadline == Instant::max() ? now().boot + options_->call_duration_max : deadline;
}

void KvCalls::Begin(const ClockReading& now, OpenCall&& call, kv::RequestFields&& fields,
                    const type::v1::Collection& collection) {
  const CallId id = call.id;
  const kv::Operation operation = OperationOf(call.rpc);
  if (collection.over_quota() &&
      kv::PairsType().GrowthOf(operation, call.request) != kv::Growth::kNone) {
    return calls_->Finish(id, RefuseOverQuota(collection));
  }
  if (fields.collection.empty() && collection.id() != api::kDefaultCollectionId &&
      !kv::IsWrite(operation))
    NameDefault(&call.request);
  if (call.rpc == Rpc::kKvScan)
    return BeginScan(std::move(call), collection.id(), fields.read_index);
  const uint64_t renames = router_->renames();
  fields.may_be_early &= collection.options().durability() == type::v1::DURABILITY_ASYNC;
  if (call.rpc == Rpc::kKvBatch)
    return calls_->Serve(id, Batch(std::move(call), std::move(fields), collection.id(), renames));

  Dispatcher::Done done = [this, id](const ClockReading&, RangeAnswer answer) {
    calls_->Finish(id, ToCallResult(answer, *router_, BlockedKeyOf(answer, *router_)));
  };
  // A third capture costs an allocation, so only the reads of the past have it.
  if (fields.at != 0) {
    done = [this, id, at = fields.at](const ClockReading& when, RangeAnswer answer) {
      protections_->Explain(when, nullptr, at, &answer);
      calls_->Finish(id, ToCallResult(answer, *router_, BlockedKeyOf(answer, *router_)));
    };
  }
  RangeCall request =
      KvRangeCall(operation, std::move(call.request), fields, collection.id(), call.deadline);
  request.callers.push_back(id);
  sender_->Send(now, std::move(request), sender_->IsOrdered(collection), std::move(done));
}

void KvCalls::BeginScan(OpenCall call, uint64_t collection, bool read_index) {
  const CallId id = call.id;
  kv::v1::ScanRequest request;
  if (!request.ParseFromString(std::string(call.request))) {
    return calls_->Finish(
        id, RefuseInvalid(absl::InvalidArgumentError("the request is not an encoded ScanRequest")));
  }
  call.request.Clear();
  calls_->Serve(id, Scan(std::move(call), std::move(request), collection, read_index));
}

Task<CallResult> KvCalls::Scan(OpenCall call, kv::v1::ScanRequest request, uint64_t collection,
                               bool read_index) {
  KvScan scan(options_, counters_, router_, scheduler_, calls_, sender_, protections_, inner_, call,
              std::move(request), collection, read_index,
              version_->in_force() >= range::kKeyRangesVersion);
  co_return co_await scan.Run();
}

Task<CallResult> KvCalls::Batch(OpenCall call, kv::RequestFields fields, uint64_t collection,
                                uint64_t renames) {
  scheduler_->SetStamp(renames);
  // An older replica would refuse a command that the others apply.
  if (fields.has_newer_fields) {
    const RangeAnswer known = co_await version_->Require(range::kKeyRangesVersion, call.deadline);
    if (!known.ok()) co_return ToCallResult(known, *router_);
  }
  KvBatch batch(router_, scheduler_, meta_, calls_, sender_, std::move(call), std::move(fields),
                collection, version_->in_force() >= range::kBatchSharesVersion);
  co_return co_await batch.Run();
}

}  // namespace rasputin::server
