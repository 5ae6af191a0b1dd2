// See key_service.h. A request is judged by its form, its size, the caller's rights and the quota,
// in this order.

#include "server/front/etcd/keys/key_service.h"

#include <glog/logging.h>

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>

#include "absl/strings/cord.h"
#include "server/front/etcd/keys/txn_responder.h"
#include "server/front/etcd/link/etcd_errors.h"
#include "server/front/tasks/waits.h"

namespace rasputin::server {
namespace {

using DecisionReply = KeyspaceReply<storage::v1::KeyspaceDecision>;

// The limit on requests is one on writes. As in etcd, any other request may be this much larger.
constexpr uint64_t kReadAllowanceBytes = 512 << 10;

KeyCall KeyCallOf(const OpenCall& call) { return {call.id, call.keyspace, call.deadline}; }

// These two keep the responder alive for as long as it works.
Task<CallResult> RespondToReads(std::shared_ptr<TxnResponder> responder) {
  co_return co_await responder->DecideByRead();
}

Task<CallResult> CompleteResponse(std::shared_ptr<TxnResponder> responder) {
  co_return co_await responder->Complete();
}

}  // namespace

KeyService::KeyService(const FrontContext& context, Keyspaces* keyspaces, Upkeep* upkeep)
    : EtcdService(context, keyspaces),
      reads_(context, keyspaces),
      combiner_(context, keyspaces),
      compactor_(context, keyspaces, upkeep) {}

void KeyService::Range(const ClockReading& now, OpenCall call, const Collection& keyspace) {
  etcdserverpb::RangeRequest request;
  if (!ParseRange(&call, keyspace, &request)) return;
  const auto listing = std::make_shared<RangeListing>(&reads_, KeyCallOf(call), std::move(request));
  if (!listing->begins_with_keys()) return calls_->Serve(call.id, List(listing));
  listing->ReadFirstKeys(now, [this, listing](const ClockReading&, KeyspaceReadReply reply) {
    const KeyCall& own = listing->call();
    listing->AddKeys(std::move(reply));
    if (!listing->is_complete()) return calls_->Serve(own.id, List(listing));
    calls_->Finish(own.id, ResultOf(own, listing->TakeResult()));
  });
}

Task<CallResult> KeyService::List(std::shared_ptr<RangeListing> listing) {
  for (int repeats = 0;; ++repeats) {
    KeyspaceReply<ListedKeys> reply = co_await listing->List();
    const bool names_revision = listing->request().revision() > 0;
    if (!listing->was_swept() || names_revision || repeats == kSweptReadRepeatsMax) {
      co_return ResultOf(listing->call(), std::move(reply));
    }
    listing = std::make_shared<RangeListing>(&reads_, listing->call(), listing->request());
  }
}

void KeyService::RangeStream(const ClockReading& /*now*/, OpenCall call,
                             const Collection& keyspace) {
  etcdserverpb::RangeRequest request;
  if (!ParseRange(&call, keyspace, &request)) return;
  calls_->Serve(call.id, Stream(KeyCallOf(call), std::move(request)));
}

// A stream does not begin anew after a sweep, because it has handed keys out already.
Task<CallResult> KeyService::Stream(KeyCall call, etcdserverpb::RangeRequest request) {
  RangeListing listing(&reads_, call, std::move(request));
  KeyspaceReply<ListedKeys> reply = co_await listing.Stream();
  CallResult result = ResultOf(call, std::move(reply));
  if (result.code == absl::StatusCode::kOk) {
    calls_->Page(call.id, AsRangeStreamPage(std::exchange(result.body, {})));
  }
  co_return std::move(result);
}

CallResult KeyService::ResultOf(const KeyCall& call, KeyspaceReply<ListedKeys> reply) const {
  if (reply.error.has_value()) return *std::move(reply.error);
  CallResult result;
  result.body = reply.message.ToResponse(
      EtcdHeaderField(*keyspaces_, call.keyspace, reply.message.current_revision));
  return result;
}

void KeyService::Put(const ClockReading& now, OpenCall call, const Collection& keyspace) {
  etcdserverpb::TxnRequest txn;
  if (!Parse(&call, keyspace, txn.add_success()->mutable_request_put())) return;
  Execute(now, call, keyspace, std::move(txn));
}

void KeyService::DeleteRange(const ClockReading& now, OpenCall call, const Collection& keyspace) {
  etcdserverpb::TxnRequest txn;
  if (!Parse(&call, keyspace, txn.add_success()->mutable_request_delete_range())) return;
  Execute(now, call, keyspace, std::move(txn));
}

void KeyService::Txn(const ClockReading& now, OpenCall call, const Collection& keyspace) {
  etcdserverpb::TxnRequest txn;
  if (!Parse(&call, keyspace, &txn)) return;
  Execute(now, call, keyspace, std::move(txn));
}

void KeyService::Execute(const ClockReading& now, const OpenCall& call, const Collection& keyspace,
                         etcdserverpb::TxnRequest txn) {
  EtcdTxnTraits traits;
  if (const auto error = Judge(call.id, keyspace, txn, call.request.size(), &traits)) {
    return Refuse(call.id, *error);
  }
  const auto form = call.rpc == Rpc::kEtcdTxn ? TxnResponder::Form::kTransaction
                                              : TxnResponder::Form::kLoneOperation;
  const auto responder =
      std::make_shared<TxnResponder>(&reads_, KeyCallOf(call), std::move(txn), form);
  if (!traits.writes) return calls_->Serve(call.id, RespondToReads(responder));
  auto on_decided = [this, responder](const ClockReading&, DecisionReply decision) {
    const CallId id = responder->call().id;
    responder->Begin(std::move(decision));
    if (responder->is_complete()) return calls_->Finish(id, responder->TakeResult());
    calls_->Serve(id, CompleteResponse(responder));
  };
  combiner_.Add(now, call.keyspace, keyspaces_->CallerOf(call.id, keyspace), responder->request(),
                traits, EtcdStepDeadline(now, call.deadline), std::move(on_decided));
}

Task<KeyspaceReply<etcdserverpb::TxnResponse>> KeyService::Transact(
    CallId id, Collection keyspace, etcdserverpb::TxnRequest request, Instant deadline) {
  EtcdTxnTraits traits;
  if (const auto error = Judge(id, keyspace, request, request.ByteSizeLong(), &traits)) {
    co_return {EtcdRefusal(*error), {}};
  }
  const KeyCall call{id, keyspace.id(), deadline};
  TxnResponder responder(&reads_, call, std::move(request), TxnResponder::Form::kTransaction);
  CallResult result;
  if (traits.writes) {
    const Promise<DecisionReply> decision(scheduler_);
    combiner_.Add(now(), keyspace.id(), keyspaces_->CallerOf(id, keyspace), responder.request(),
                  traits, std::min(deadline, now().boot + kPatientWriteDuration), decision);
    responder.Begin(co_await decision.Take());
    result = co_await responder.Complete();
  } else {
    result = co_await responder.DecideByRead();
  }
  if (result.code != absl::StatusCode::kOk) co_return {std::move(result), {}};
  KeyspaceReply<etcdserverpb::TxnResponse> reply;
  CHECK(reply.message.ParseFromString(std::string(result.body)));
  co_return std::move(reply);
}

void KeyService::Compact(const ClockReading& now, OpenCall call, const Collection& keyspace) {
  etcdserverpb::CompactionRequest request;
  if (!Parse(&call, keyspace, &request)) return;
  if (!keyspaces_->MayWrite(call.id, keyspace, {})) {
    return Refuse(call.id, EtcdError::kPermissionDenied);
  }
  calls_->Serve(call.id, compactor_.Compact(call.keyspace, std::move(request),
                                            EtcdStepDeadline(now, call.deadline)));
}

bool KeyService::Parse(OpenCall* call, const Collection& keyspace,
                       google::protobuf::Message* request) {
  const uint64_t bytes_max = keyspace.options().keyspace().request_bytes_max();
  std::optional<CallResult> refusal;
  if (call->request.size() > bytes_max + kReadAllowanceBytes) {
    refusal = EtcdRefusal(EtcdError::kRequestTooLarge);
  } else if (call->rpc == Rpc::kEtcdTxn && !IsEtcdTxnWithinBounds(call->request.Flatten())) {
    refusal = EtcdRefusal(EtcdError::kTooManyOperations);
  } else {
    refusal = ParseEtcdRequest(call->request, request);
  }
  if (refusal.has_value()) calls_->Finish(call->id, *refusal);
  return !refusal.has_value();
}

bool KeyService::ParseRange(OpenCall* call, const Collection& keyspace,
                            etcdserverpb::RangeRequest* request) {
  if (!Parse(call, keyspace, request)) return false;
  std::optional<EtcdError> error = call->rpc == Rpc::kEtcdRangeStream
                                       ? CheckEtcdRangeStream(*request)
                                       : CheckEtcdRange(*request);
  if (!error.has_value() && !HasAllRights(call->id) &&
      !keyspaces_->MayRead(call->id, keyspace,
                           IntervalOfKeys(request->key(), request->range_end()))) {
    error = EtcdError::kPermissionDenied;
  }
  if (error.has_value()) Refuse(call->id, *error);
  return !error.has_value();
}

std::optional<EtcdError> KeyService::Judge(CallId id, const Collection& keyspace,
                                           const etcdserverpb::TxnRequest& txn, size_t bytes,
                                           EtcdTxnTraits* traits) const {
  const type::v1::KeyspaceOptions& limits = keyspace.options().keyspace();
  if (const auto error = CheckEtcdTxn(txn, static_cast<int>(limits.operations_max()), traits)) {
    return error;
  }
  if (traits->writes && bytes > limits.request_bytes_max()) return EtcdError::kRequestTooLarge;
  if (!HasAllRights(id) && !MayExecute(id, keyspace, txn)) return EtcdError::kPermissionDenied;
  if (traits->needs_quota && keyspace.over_quota()) return EtcdError::kNoSpace;
  return std::nullopt;
}

bool KeyService::HasAllRights(CallId id) const {
  const Caller* const caller = calls_->CallerOf(id);
  return caller == nullptr ? calls_->Contains(id) : caller->sight == nullptr;
}

bool KeyService::MayExecute(CallId id, const Collection& keyspace,
                            const etcdserverpb::TxnRequest& txn) const {
  const auto may_read = [&](const auto& request) {
    return keyspaces_->MayRead(id, keyspace, IntervalOfKeys(request.key(), request.range_end()));
  };
  const auto may_change = [&](const storage::v1::KeyspaceInterval& keys, bool reads) {
    return keyspaces_->MayWrite(id, keyspace, keys) &&
           (!reads || keyspaces_->MayRead(id, keyspace, keys));
  };
  const auto may_do = [&](const etcdserverpb::RequestOp& operation) {
    if (operation.has_request_txn()) return MayExecute(id, keyspace, operation.request_txn());
    if (operation.has_request_range()) return may_read(operation.request_range());
    if (operation.has_request_put()) {
      const etcdserverpb::PutRequest& put = operation.request_put();
      return may_change(IntervalOfKeys(put.key(), ""), put.prev_kv());
    }
    const etcdserverpb::DeleteRangeRequest& deletion = operation.request_delete_range();
    return may_change(IntervalOfKeys(deletion.key(), deletion.range_end()), deletion.prev_kv());
  };
  return std::all_of(txn.compare().begin(), txn.compare().end(), may_read) &&
         std::all_of(txn.success().begin(), txn.success().end(), may_do) &&
         std::all_of(txn.failure().begin(), txn.failure().end(), may_do);
}

}  // namespace rasputin::server
