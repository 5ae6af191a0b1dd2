// See key_service.h. A request is judged by its form, its size, the caller's permissions and the
// quota, in this order.

#include "server/front/services/etcd/keys/key_service.h"

#include <glog/logging.h>

#include <algorithm>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "server/front/services/etcd/keys/listed_answer.h"
#include "server/front/services/etcd/link/etcd_errors.h"
#include "server/front/tasks/waits.h"

namespace rasputin::server {
namespace {

// The limit on requests is one on writes. As in etcd, any other request may be this much larger.
constexpr uint64_t kReadAllowanceBytes = 512 << 10;
// A read of the current state begins anew so often if a sweep takes its revision away [E-11].
constexpr int kSweptReadRepeatsMax = 4;

KeyCall KeyCallOf(const OpenCall& call) { return {call.id, call.keyspace, call.deadline}; }

// A transaction without operations is linearizable here, although it is not in etcd.
bool HasOnlySerializableRanges(const etcdserverpb::TxnRequest& txn) {
  const auto is_serializable = [](const etcdserverpb::RequestOp& operation) {
    return operation.request_range().serializable();
  };
  return txn.success_size() + txn.failure_size() > 0 &&
         std::all_of(txn.success().begin(), txn.success().end(), is_serializable) &&
         std::all_of(txn.failure().begin(), txn.failure().end(), is_serializable);
}

// Returns the message within `txn` that the request of the call is to become.
google::protobuf::Message* PlaceOfRequest(Rpc rpc, etcdserverpb::TxnRequest* txn) {
  if (rpc == Rpc::kEtcdTxn) return txn;
  if (rpc == Rpc::kEtcdPut) return txn->add_success()->mutable_request_put();
  return txn->add_success()->mutable_request_delete_range();
}

// This keeps the responder alive for as long as it works.
Task<CallResult> CompleteResponse(std::shared_ptr<TxnResponder> responder) {
  co_return co_await responder->Complete();
}

}  // namespace

KeyService::KeyService(PartList* parts, const FrontOptions* options, StorePort* store,
                       api::Router* router, Dispatcher* dispatcher, CallTable* calls,
                       Keyspaces* keyspaces, Upkeep* upkeep, RevisionPins* pins)
    : EtcdService(parts, calls, keyspaces),
      reads_(parts, options, calls, keyspaces, pins),
      combiner_(parts, keyspaces),
      compactor_(parts, options, store, router, dispatcher, keyspaces, upkeep, pins) {}

void KeyService::Range(const ClockReading& now, OpenCall call, const Collection& keyspace) {
  etcdserverpb::RangeRequest request;
  if (!ParseRange(call, keyspace, &request)) return;
  const AnswerSizes& sizes = reads_.sizes();
  const auto begun = std::make_shared<BegunRange>(
      BegunRange{KeyCallOf(call), RangeListing(reads_.counts(), call.keyspace, std::move(request)),
                 reads_.surveys().TryTake(sizes.portion_bytes)});
  const bool has_share = static_cast<bool>(begun->share);
  const RangeListing::Room room = {has_share ? sizes.kept_bytes : sizes.small_bytes,
                                   sizes.portion_bytes, has_share};
  auto on_page = [this, begun](const ClockReading&, KeyspaceReadReply reply) {
    RangeListing& listing = begun->listing;
    listing.Add(std::move(reply));
    const ListedKeys& list = listing.result();
    if (!listing.is_done() || listing.error().has_value() || listing.only_measures() ||
        list.bytes() > reads_.sizes().small_bytes) {
      return calls_->Serve(begun->call.id, List(begun));
    }
    CallResult result;
    result.body = EtcdHeaderField(*keyspaces_, begun->call.keyspace, list.current_revision);
    result.body.Append(list.kept);
    result.body.Append(list.EncodeTail());
    calls_->Finish(begun->call.id, std::move(result));
  };
  reads_.Read(now, begun->call, begun->listing.NextRead(room),
              begun->listing.IsNextReadSerializable(), std::move(on_page));
}

RangeListing KeyService::NewListing(uint64_t keyspace, const etcdserverpb::RangeRequest& request,
                                    size_t /*index*/) {
  return RangeListing(reads_.counts(), keyspace, request);
}

Task<CallResult> KeyService::List(std::shared_ptr<BegunRange> begun) {
  const KeyCall call = begun->call;
  const bool names_revision = begun->listing.request().revision() > 0;
  const ListedAnswer::NewListing new_listing =
      std::bind_front(&KeyService::NewListing, this, call.keyspace, begun->listing.request());
  for (int repeats = 0;; ++repeats) {
    ListedAnswer answer(&reads_, call, 1, new_listing);
    if (repeats == 0) answer.Adopt(std::move(begun->listing), std::move(begun->share));
    std::optional<CallResult> error = co_await answer.Survey();
    if (!error.has_value()) {
      const ListedKeys& list = answer.lists()[0];
      std::vector<std::string> frame;
      frame.push_back(EtcdHeaderField(*keyspaces_, call.keyspace, list.current_revision));
      frame.push_back(list.EncodeTail());
      co_return co_await answer.Send(std::move(frame));
    }
    const bool was_swept = !names_revision && IsEtcdRefusal(*error, EtcdError::kCompacted);
    if (!was_swept || repeats == kSweptReadRepeatsMax) co_return *std::move(error);
  }
}

void KeyService::RangeStream(const ClockReading& /*now*/, OpenCall call,
                             const Collection& keyspace) {
  etcdserverpb::RangeRequest request;
  if (!ParseRange(call, keyspace, &request)) return;
  calls_->Serve(call.id, Stream(KeyCallOf(call), std::move(request)));
}

Task<CallResult> KeyService::Stream(KeyCall call, etcdserverpb::RangeRequest request) {
  ListedAnswer answer(
      &reads_, call, 1,
      std::bind_front(&KeyService::NewListing, this, call.keyspace, std::move(request)));
  co_return co_await answer.Stream();
}

void KeyService::Put(const ClockReading& now, OpenCall call, const Collection& keyspace) {
  Enqueue(now, std::move(call), keyspace);
}

void KeyService::DeleteRange(const ClockReading& now, OpenCall call, const Collection& keyspace) {
  Enqueue(now, std::move(call), keyspace);
}

void KeyService::Txn(const ClockReading& now, OpenCall call, const Collection& keyspace) {
  Enqueue(now, std::move(call), keyspace);
}

void KeyService::Enqueue(const ClockReading& now, OpenCall call, const Collection& keyspace) {
  if (!CheckSize(call, keyspace)) return;
  const CallId id = call.id;
  std::optional<int> elements = 1;
  if (call.rpc == Rpc::kEtcdTxn) {
    const auto operations_max = static_cast<int>(keyspace.options().keyspace().operations_max());
    elements = CountEtcdTxnElements(call.request.Flatten(), operations_max);
  }
  if (!elements.has_value()) return Refuse(id, EtcdError::kTooManyOperations);
  const RequestBudgets::Demand demand =
      budgets_.DemandOf(call.keyspace, call.request.size(), *elements);
  Admitted admitted = {demand.budget->TryTake(demand.bytes), demand.is_long,
                       EtcdStepDeadline(now, call.deadline)};
  if (admitted.share) return Execute(now, call, keyspace, std::move(admitted));
  calls_->Spawn(id, AwaitShare(std::move(call), demand, admitted.deadline));
}

Task<> KeyService::AwaitShare(OpenCall call, RequestBudgets::Demand demand, Instant deadline) {
  Admitted admitted = {BudgetQueue::Share(), demand.is_long, deadline};
  admitted.share = co_await demand.budget->Take(demand.bytes, call.id, call.deadline);
  if (!admitted.share) co_return Refuse(call.id, EtcdError::kTimeout);
  const RefusalOr<Collection> keyspace = co_await keyspaces_->Resolve(call.keyspace, call.deadline);
  if (!keyspace.ok()) co_return calls_->Finish(call.id, keyspace.refusal);
  Execute(now(), call, *keyspace, std::move(admitted));
}

void KeyService::Execute(const ClockReading& now, const OpenCall& call, const Collection& keyspace,
                         Admitted admitted) {
  etcdserverpb::TxnRequest txn;
  if (!Parse(call, PlaceOfRequest(call.rpc, &txn))) return;
  EtcdTxnTraits traits;
  if (const auto error = Judge(call.id, keyspace, txn, call.request.size(), &traits)) {
    return Refuse(call.id, *error);
  }
  const auto form = call.rpc == Rpc::kEtcdTxn ? TxnResponder::Form::kTransaction
                                              : TxnResponder::Form::kLoneOperation;
  const auto responder =
      std::make_shared<TxnResponder>(&reads_, KeyCallOf(call), std::move(txn), form);
  // The command keeps the share even if the client goes, so leaving makes no room for more.
  if (traits.writes || admitted.is_long) responder->share() = std::move(admitted.share);
  if (!traits.writes) return calls_->Serve(call.id, RespondToReads(responder));
  auto on_decided = [this, responder, is_long = admitted.is_long](const ClockReading&,
                                                                  DecisionReply decision) {
    const CallId id = responder->call().id;
    if (!is_long) responder->share() = BudgetQueue::Share();
    responder->Begin(std::move(decision));
    if (responder->is_complete()) return calls_->Finish(id, responder->TakeResult());
    calls_->Serve(id, CompleteResponse(responder));
  };
  const etcdserverpb::TxnRequest& request = responder->request();
  combiner_.Add(now, call.id, call.keyspace, keyspaces_->CallerOf(call.id, keyspace, request),
                request, traits, admitted.deadline, call.deadline, std::move(on_decided));
}

Task<CallResult> KeyService::RespondToReads(std::shared_ptr<TxnResponder> responder) {
  const KeyCall& call = responder->call();
  const bool is_serializable = HasOnlySerializableRanges(responder->request());
  for (int repeats = 0;; ++repeats) {
    storage::v1::KeyspaceRead read;
    read.set_transaction(responder->request().SerializeAsString());
    KeyspaceReadReply reply = co_await reads_.Read(call, std::move(read), is_serializable);
    DecisionReply decision = {std::move(reply.error), std::move(*reply.message.mutable_decision())};
    // Only a command can compare very many keys without holding up the replica's node.
    const Collection* const keyspace = keyspaces_->Find(call.keyspace);
    if (reply.message.refusal() == storage::v1::KEYSPACE_REFUSAL_TOO_LARGE && keyspace != nullptr) {
      const Instant deadline = EtcdStepDeadline(now(), call.deadline);
      decision = co_await DecideByCommand(responder.get(), *keyspace, EtcdTxnTraits(), deadline);
    }
    responder->Begin(std::move(decision));
    if (responder->is_complete()) co_return responder->TakeResult();
    CallResult result = co_await responder->Complete();
    const bool was_swept = IsEtcdRefusal(result, EtcdError::kCompacted);
    if (!was_swept || repeats == kSweptReadRepeatsMax) co_return std::move(result);
  }
}

Task<KeyService::DecisionReply> KeyService::DecideByCommand(const TxnResponder* responder,
                                                            Collection keyspace,
                                                            EtcdTxnTraits traits,
                                                            Instant deadline) {
  const KeyCall& call = responder->call();
  const etcdserverpb::TxnRequest& request = responder->request();
  const Promise<DecisionReply> decision(scheduler_);
  combiner_.Add(now(), call.id, call.keyspace, keyspaces_->CallerOf(call.id, keyspace, request),
                request, traits, deadline, call.deadline, decision);
  co_return co_await decision.Take();
}

Task<KeyspaceReply<etcdserverpb::TxnResponse>> KeyService::Transact(
    CallId id, Collection keyspace, etcdserverpb::TxnRequest request, Instant deadline) {
  EtcdTxnTraits traits;
  if (const auto error = Judge(id, keyspace, request, request.ByteSizeLong(), &traits)) {
    co_return {EtcdRefusal(*error), {}};
  }
  const KeyCall call{id, keyspace.id(), deadline, /*is_inner=*/true};
  const auto responder = std::make_shared<TxnResponder>(&reads_, call, std::move(request),
                                                        TxnResponder::Form::kTransaction);
  CallResult result;
  if (traits.writes) {
    const Instant until = std::min(deadline, now().boot + kPatientWriteDuration);
    responder->Begin(co_await DecideByCommand(responder.get(), std::move(keyspace), traits, until));
    result = co_await responder->Complete();
  } else {
    result = co_await RespondToReads(responder);
  }
  if (result.code != absl::StatusCode::kOk) co_return {std::move(result), {}};
  KeyspaceReply<etcdserverpb::TxnResponse> reply;
  CHECK(reply.message.ParseFromString(std::string(result.body)));
  co_return std::move(reply);
}

void KeyService::Compact(const ClockReading& now, OpenCall call, const Collection& keyspace) {
  etcdserverpb::CompactionRequest request;
  if (!CheckSize(call, keyspace) || !Parse(call, &request)) return;
  calls_->Serve(call.id, compactor_.Compact(call.keyspace, std::move(request),
                                            EtcdStepDeadline(now, call.deadline)));
}

bool KeyService::CheckSize(const OpenCall& call, const Collection& keyspace) {
  const uint64_t bytes_max = keyspace.options().keyspace().request_bytes_max();
  if (call.request.size() <= bytes_max + kReadAllowanceBytes) return true;
  Refuse(call.id, EtcdError::kRequestTooLarge);
  return false;
}

bool KeyService::Parse(const OpenCall& call, google::protobuf::Message* request) {
  const std::optional<CallResult> refusal = ParseEtcdRequest(call.request, request);
  if (refusal.has_value()) calls_->Finish(call.id, *refusal);
  return !refusal.has_value();
}

bool KeyService::ParseRange(const OpenCall& call, const Collection& keyspace,
                            etcdserverpb::RangeRequest* request) {
  if (!CheckSize(call, keyspace) || !Parse(call, request)) return false;
  std::optional<EtcdError> error =
      call.rpc == Rpc::kEtcdRangeStream ? CheckEtcdRangeStream(*request) : CheckEtcdRange(*request);
  if (!error.has_value() && !keyspaces_->HasAllPermissions(call.id) &&
      !keyspaces_->MayRead(call.id, keyspace,
                           IntervalOfKeys(request->key(), request->range_end()))) {
    error = EtcdError::kPermissionDenied;
  }
  if (error.has_value()) Refuse(call.id, *error);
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
  if (!keyspaces_->HasAllPermissions(id) && !MayExecute(id, keyspace, txn))
    return EtcdError::kPermissionDenied;
  if (traits->needs_quota && keyspace.over_quota()) return EtcdError::kNoSpace;
  return std::nullopt;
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
