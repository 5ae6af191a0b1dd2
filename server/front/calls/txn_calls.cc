// See txn_calls.h.

#include "server/front/calls/txn_calls.h"

#include <string>
#include <utility>
#include <vector>

#include "client/route/full_key.h"
#include "kv/format/waiter_key.h"
#include "kv/format/wire.h"
#include "kv/txn/answer.h"
#include "range/types/formats.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/txn/v1/txn.pb.h"
#include "server/front/calls/call_status.h"
#include "server/front/calls/client_lease_calls.h"
#include "server/front/calls/collection_checks.h"
#include "server/front/calls/turn_calls.h"
#include "server/front/calls/txn_appends.h"
#include "server/front/calls/txn_request.h"
#include "server/front/client_leases/lease_attachment.h"
#include "server/front/transactions/log_positions.h"

namespace rasputin::server {
namespace {

uint64_t NumberInResponse(const absl::Cord& response, uint32_t field) {
  for (kv::WireReader reader(response); reader.Next();) {
    if (reader.field() == field) return reader.number();
  }
  return 0;
}

uint64_t VersionIn(const absl::Cord& response) {
  return NumberInResponse(response, txn::v1::CommitResponse::kVersionFieldNumber);
}

// `write` is a SetRequest or a CasRequest, whose condition is left out.
template <typename Write>
txn::v1::CommitRequest CommitOfWrite(const Write& write) {
  txn::v1::CommitRequest commit;
  if (write.has_request_id()) *commit.mutable_request_id() = write.request_id();
  commit.add_operations()->set_collection(write.collection());
  kv::v1::SetOperation* set = commit.mutable_operations(0)->mutable_set();
  set->set_key(write.key());
  set->set_value(write.value());
  set->set_expires_after_ms(write.expires_after_ms());
  set->set_lease_id(write.lease_id());
  return commit;
}

// A result can only be missing if the client has used its request id for another call.
std::string CasResponseOf(const absl::Cord& committed, const std::string& new_value) {
  txn::v1::CommitResponse commit;
  kv::v1::CasResponse response;
  if (commit.ParseFromString(std::string(committed)) && commit.success()) {
    response.set_success(true);
    response.set_found(true);
    response.set_version(commit.version());
    response.set_value(new_value);
  } else if (!commit.results().empty()) {
    const kv::v1::GetResponse& row = commit.results(0).get();
    response.set_found(row.found());
    response.set_version(row.version());
    response.set_value(row.value());
    response.set_value_omitted(row.value_omitted());
  }
  return response.SerializeAsString();
}

// The lists differ in length only if the client has used its request id for another call.
void NameAppended(const std::vector<txn::v1::LogAppended>& places, absl::Cord* encoded) {
  txn::v1::CommitResponse response;
  if (places.empty() || !response.ParseFromString(std::string(*encoded))) return;
  if (static_cast<size_t>(response.appended_size()) != places.size()) return;
  for (int i = 0; i < response.appended_size(); ++i)
    response.mutable_appended(i)->MergeFrom(places[i]);
  *encoded = response.SerializeAsString();
}

// [T-29] Scans leave the waiters of locks out, so the comparisons of their intervals do too.
void LeaveWaitersOut(storage::v1::Transaction* transaction) {
  for (storage::v1::TxnComparison& one : *transaction->mutable_comparisons()) {
    if (!one.has_interval()) continue;
    one.mutable_interval()->set_without_waiters(!kv::IsQueue(one.key(), one.interval().end()));
  }
}

// See TxnRequest::comparison_numbers.
void RenumberFailedComparison(const std::vector<uint32_t>& numbers, absl::Cord* encoded) {
  txn::v1::CommitResponse response;
  if (numbers.empty() || !response.ParseFromString(std::string(*encoded))) return;
  if (response.failed_comparison() >= numbers.size()) return;
  response.set_failed_comparison(numbers[response.failed_comparison()]);
  *encoded = response.SerializeAsString();
}

// Returns the key whose comparison has failed if the transaction would write it, and else nothing.
std::string KeyLostBy(const storage::v1::Transaction& transaction, const absl::Cord& response) {
  using Response = txn::v1::CommitResponse;
  if (NumberInResponse(response, Response::kSuccessFieldNumber) != 0) return "";
  const uint64_t failed = NumberInResponse(response, Response::kFailedComparisonFieldNumber);
  if (failed >= static_cast<uint64_t>(transaction.comparisons_size())) return "";
  const std::string& key = transaction.comparisons(static_cast<int>(failed)).key();
  for (const storage::v1::TxnOperation& operation : transaction.operations()) {
    if (kv::Writes(operation) && !operation.hidden() && operation.key() == key) return key;
  }
  return "";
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
  std::vector<txn::v1::LogAppended> appended;
  size_t collections_found = 0;
  Convert convert;
  bool ordered_by_time = false;  // One of the collections has real-time order [T-26].
};

void TxnCalls::Commit(const ClockReading& now, CallId id, const absl::Cord& request,
                      Instant deadline) {
  Begin(now, id, request, deadline, nullptr);
}

void TxnCalls::Set(const ClockReading& now, CallId id, const absl::Cord& request,
                   Instant deadline) {
  kv::v1::SetRequest set;
  if (!set.ParseFromString(std::string(request))) {
    return calls_->Finish(
        id, RefuseInvalid(absl::InvalidArgumentError("the request is not an encoded SetRequest")));
  }
  Begin(now, id, absl::Cord(CommitOfWrite(set).SerializeAsString()), deadline,
        [](const absl::Cord& committed) {
          kv::v1::SetResponse response;
          response.set_version(VersionIn(committed));
          return response.SerializeAsString();
        });
}

void TxnCalls::Cas(const ClockReading& now, CallId id, const absl::Cord& request,
                   Instant deadline) {
  kv::v1::CasRequest cas;
  if (!cas.ParseFromString(std::string(request))) {
    return calls_->Finish(
        id, RefuseInvalid(absl::InvalidArgumentError("the request is not an encoded CasRequest")));
  }
  txn::v1::CommitRequest commit = CommitOfWrite(cas);
  txn::v1::Comparison* condition = commit.add_comparisons();
  condition->set_collection(cas.collection());
  condition->set_key(cas.key());
  if (cas.has_expected_value()) condition->set_value(cas.expected_value());
  if (cas.has_expected_version()) condition->set_version(cas.expected_version());
  if (cas.has_expected_absent()) condition->set_absent(true);
  commit.add_otherwise()->set_collection(cas.collection());
  commit.mutable_otherwise(0)->mutable_get()->set_key(cas.key());
  Begin(now, id, absl::Cord(commit.SerializeAsString()), deadline,
        [value = std::move(*cas.mutable_value())](const absl::Cord& committed) {
          return CasResponseOf(committed, value);
        });
}

void TxnCalls::Begin(const ClockReading& now, CallId id, const absl::Cord& request,
                     Instant deadline, Convert convert) {
  const auto call = std::make_shared<Call>();
  call->convert = std::move(convert);
  call->id = id;
  call->deadline = deadline;
  const absl::Status status = ParseTxnRequest(request, options_->limits, &call->request);
  if (!status.ok()) return calls_->Finish(id, RefuseInvalid(status));
  if (call->request.id.has_value()) calls_->MaskClientId(id, &*call->request.id);
  const uint32_t needed = call->request.has_adds || !call->request.appends.empty()
                              ? range::kIntegrityClusterVersion
                              : range::kTransactionsClusterVersion;
  if (cluster_version_->in_force() >= needed) return FindCollections(now, call);
  cluster_version_->Require(now, needed, deadline,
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
  if (cluster_version_->in_force() >= range::kIntegrityClusterVersion)
    LeaveWaitersOut(call->request.transaction.get());
  auto placed = PlaceAppends(options_->logs.pack_bytes, &call->request);
  if (!placed.ok()) return calls_->Finish(call->id, RefuseInvalid(placed.status()));
  call->appended = *std::move(placed);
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
  if (collection.over_quota() && use.grows) {
    calls_->Finish(call->id, RefuseOverQuota(collection));
    return false;
  }
  call->request.collections[call->collections_found].partitions = collection.options().partitions();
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
  commit.has_turn = !call->request.turn.empty();
  commit.is_wanted = [this, id = call->id] { return calls_->Contains(id); };
  coordinator_->Commit(now, std::move(commit),
                       [this, call](const ClockReading& when, const RangeAnswer& answer) {
                         Answer(when, *call, answer);
                       });
}

void TxnCalls::OfferQueue(const Call& call, const std::string& key, absl::Cord* response) const {
  txn::v1::CommitResponse offer;
  for (const TxnRequest::Collection& collection : call.request.collections) {
    if (collection.id == client::CollectionOf(key))
      offer.set_queue(turns_->QueueOf(collection.name, client::UserKeyOf(key)));
  }
  response->Append(offer.SerializeAsString());
}

void TxnCalls::Answer(const ClockReading& now, const Call& call, const RangeAnswer& answer) {
  CallResult result = ToCallResult(answer, *router_);
  const std::string lost_key =
      result.code == absl::StatusCode::kOk ? KeyLostBy(*call.request.transaction, result.body) : "";
  if (!call.request.turn.empty()) turns_->End(now, call.request.turn, lost_key);
  if (!lost_key.empty()) OfferQueue(call, lost_key, &result.body);
  NameAppended(call.appended, &result.body);
  RenumberFailedComparison(call.request.comparison_numbers, &result.body);
  if (call.convert != nullptr && result.code == absl::StatusCode::kOk)
    result.body = call.convert(answer.response.body);
  if (!call.ordered_by_time || result.code != absl::StatusCode::kOk)
    return calls_->Finish(call.id, std::move(result));
  order_->WhenPast(now, VersionIn(answer.response.body),
                   [this, id = call.id, result = std::move(result)](const ClockReading&) {
                     calls_->Finish(id, result);
                   });
}

}  // namespace rasputin::server
