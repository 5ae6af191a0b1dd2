// See txn_calls.h.

#include "server/front/calls/txn_calls.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "client/route/full_key.h"
#include "kv/format/wire.h"
#include "range/types/formats.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/txn/v1/txn.pb.h"
#include "server/front/calls/call_status.h"
#include "server/front/calls/client_lease_calls.h"
#include "server/front/calls/collection_checks.h"
#include "server/front/calls/txn_request.h"
#include "server/front/client_leases/lease_attachment.h"
#include "server/front/transactions/log_positions.h"

namespace rasputin::server {
namespace {

// Returns CommitResponse.version.
uint64_t VersionIn(const absl::Cord& response) {
  for (kv::WireReader reader(response); reader.Next();) {
    if (reader.field() == 2) return reader.number();
  }
  return 0;
}

// `collection` is a position in TxnRequest::collections.
bool SetsKeyOf(uint64_t collection, const storage::v1::Transaction& transaction) {
  const auto sets = [collection](const storage::v1::TxnOperation& operation) {
    return operation.kind() == storage::v1::TxnOperation::KIND_SET &&
           client::CollectionOf(operation.key()) == collection;
  };
  return std::any_of(transaction.operations().begin(), transaction.operations().end(), sets) ||
         std::any_of(transaction.otherwise().begin(), transaction.otherwise().end(), sets);
}

// See TxnRequest::comparison_numbers.
void RenumberFailedComparison(const std::vector<uint32_t>& numbers, absl::Cord* encoded) {
  txn::v1::CommitResponse response;
  if (numbers.empty() || !response.ParseFromString(std::string(*encoded))) return;
  if (response.failed_comparison() >= numbers.size()) return;
  response.set_failed_comparison(numbers[response.failed_comparison()]);
  *encoded = response.SerializeAsString();
}

bool Fits(const type::v1::Collection& collection, const TxnRequest::Collection& use) {
  if (use.has_keys) return collection.type() == type::v1::COLLECTION_TYPE_KV;
  return !use.highest_partition.has_value() ||
         *use.highest_partition < collection.options().partitions();
}

}  // namespace

struct TxnCalls::Call {
  CallId id = 0;
  Instant deadline;
  TxnRequest request;
  size_t collections_found = 0;
  bool is_set = false;           // The client expects a SetResponse.
  bool ordered_by_time = false;  // One of the collections has real-time order [T-26].
};

void TxnCalls::Commit(const ClockReading& now, CallId id, const absl::Cord& request,
                      Instant deadline) {
  Begin(now, id, request, deadline, /*is_set=*/false);
}

void TxnCalls::Set(const ClockReading& now, CallId id, const absl::Cord& request,
                   Instant deadline) {
  kv::v1::SetRequest set;
  if (!set.ParseFromString(std::string(request))) {
    return calls_->Finish(
        id, RefuseInvalid(absl::InvalidArgumentError("the request is not an encoded SetRequest")));
  }
  txn::v1::CommitRequest commit;
  if (set.has_request_id()) *commit.mutable_request_id() = set.request_id();
  commit.add_operations()->set_collection(set.collection());
  kv::v1::SetOperation* operation = commit.mutable_operations(0)->mutable_set();
  operation->set_key(set.key());
  operation->set_value(std::move(*set.mutable_value()));
  operation->set_expires_after_ms(set.expires_after_ms());
  operation->set_lease_id(set.lease_id());
  Begin(now, id, absl::Cord(commit.SerializeAsString()), deadline, /*is_set=*/true);
}

void TxnCalls::Begin(const ClockReading& now, CallId id, const absl::Cord& request,
                     Instant deadline, bool is_set) {
  const auto call = std::make_shared<Call>();
  call->is_set = is_set;
  call->id = id;
  call->deadline = deadline;
  const absl::Status status = ParseTxnRequest(request, options_->limits, &call->request);
  if (!status.ok()) return calls_->Finish(id, RefuseInvalid(status));
  if (call->request.id.has_value()) calls_->MaskClientId(id, &*call->request.id);
  if (cluster_version_->in_force() >= range::kTransactionsClusterVersion)
    return FindCollections(now, call);
  cluster_version_->Require(now, range::kTransactionsClusterVersion, deadline,
                            [this, call](const ClockReading& when, const RangeAnswer& answer) {
                              if (answer.response.outcome != range::Outcome::kOk)
                                return Answer(when, *call, answer);
                              FindCollections(when, call);
                            });
}

void TxnCalls::FindCollections(const ClockReading& now, const std::shared_ptr<Call>& call) {
  if (!calls_->Contains(call->id)) return;
  while (call->collections_found < call->request.collections.size()) {
    const TxnRequest::Collection& use = call->request.collections[call->collections_found];
    const std::string& name = use.name;
    const type::v1::Collection* known = router_->FindCollection(name);
    if (known != nullptr && Fits(*known, use)) {
      if (!TakeCollection(*known, call.get())) return;
      continue;
    }
    auto on_found = [this, call](const ClockReading& when, const RangeAnswer& answer,
                                 const type::v1::Collection& found) {
      if (answer.response.outcome != range::Outcome::kOk) return Answer(when, *call, answer);
      if (TakeCollection(found, call.get())) FindCollections(when, call);
    };
    // A cached name that does not fit may just have passed to a new collection.
    if (known != nullptr) return meta_->ReadCollection(now, name, call->deadline, on_found);
    return meta_->FindCollection(now, name, call->deadline, std::move(on_found));
  }
  call->request.BindCollections();
  if (NamesClientLeases(*call->request.transaction)) return AttachAndSend(now, call);
  Send(now, call);
}

bool TxnCalls::TakeCollection(const type::v1::Collection& collection, Call* call) {
  const TxnRequest::Collection& use = call->request.collections[call->collections_found];
  if (use.highest_partition.has_value()) {
    const bool is_log = collection.type() == type::v1::COLLECTION_TYPE_LOG;
    const absl::Status exists =
        CheckPartition(*use.highest_partition, collection.options().partitions());
    if (!is_log || !exists.ok()) {
      calls_->Finish(call->id, is_log ? RefuseInvalid(exists)
                                      : RefuseOtherType(collection, type::v1::COLLECTION_TYPE_LOG));
      return false;
    }
  }
  if (use.has_keys && collection.type() != type::v1::COLLECTION_TYPE_KV) {
    calls_->Finish(call->id, RefuseOtherType(collection, type::v1::COLLECTION_TYPE_KV));
    return false;
  }
  if (collection.over_quota() && collection.type() == type::v1::COLLECTION_TYPE_KV &&
      SetsKeyOf(call->collections_found, *call->request.transaction)) {
    calls_->Finish(call->id, RefuseOverQuota(collection));
    return false;
  }
  call->request.collections[call->collections_found++].id = collection.id();
  call->ordered_by_time |= order_->AppliesTo(collection);
  return true;
}

void TxnCalls::AttachAndSend(const ClockReading& now, const std::shared_ptr<Call>& call) {
  AttachKeys(now, leases_, calls_->CallerOf(call->id), call->request.transaction, call->deadline,
             [this, call](const ClockReading& when, const RangeAnswer& answer, bool is_foreign) {
               if (is_foreign) return calls_->Finish(call->id, RefuseForeignLease());
               if (answer.response.outcome != range::Outcome::kOk)
                 return Answer(when, *call, answer);
               Send(when, call);
             });
}

void TxnCalls::Send(const ClockReading& now, const std::shared_ptr<Call>& call) {
  CommitCall commit;
  commit.transaction = call->request.transaction;
  commit.id = call->request.id;
  commit.deadline = call->deadline;
  commit.is_wanted = [this, id = call->id] { return calls_->Contains(id); };
  coordinator_->Commit(now, std::move(commit),
                       [this, call](const ClockReading& when, const RangeAnswer& answer) {
                         Answer(when, *call, answer);
                       });
}

void TxnCalls::Answer(const ClockReading& now, const Call& call, const RangeAnswer& answer) {
  CallResult result = ToCallResult(answer, *router_);
  RenumberFailedComparison(call.request.comparison_numbers, &result.body);
  if (call.is_set && result.code == absl::StatusCode::kOk) {
    kv::v1::SetResponse response;
    response.set_version(VersionIn(answer.response.body));
    result.body = response.SerializeAsString();
  }
  if (!call.ordered_by_time || result.code != absl::StatusCode::kOk)
    return calls_->Finish(call.id, std::move(result));
  order_->WhenPast(now, VersionIn(answer.response.body),
                   [this, id = call.id, result = std::move(result)](const ClockReading&) {
                     calls_->Finish(id, result);
                   });
}

}  // namespace rasputin::server
