// See lock_service.h.
//
// Calls with the same lease share a key, and the deletion for one that has gone may come late. So a
// call wins only if it has written the key last, and deletes the key only in that case too.

#include "server/front/services/etcd/locks/lock_service.h"

#include <chrono>
#include <deque>
#include <utility>

#include "server/front/calls/admin_message.h"
#include "server/front/services/etcd/link/etcd_errors.h"
#include "server/front/services/etcd/locks/lock_requests.h"
#include "server/front/tasks/waits.h"

namespace rasputin::server {
namespace {

// A request without a lease gets one of this length, which nobody renews.
constexpr uint64_t kImplicitLeaseMs = 60'000;
// A call that waits looks so often whether the users have changed.
constexpr Duration kWaiterReviewPeriod = std::chrono::seconds(1);

// etcd's own service is a client of its keys, and so passes its errors on without their codes.
CallResult ContestError(std::string message) {
  return RefuseCall(absl::StatusCode::kUnknown, rasputin::v1::ERROR_REASON_FAILED_PRECONDITION,
                    std::move(message));
}

CallResult RefuseMissingLeader() { return ContestError("\"leader\" field must be provided"); }

// Returns the first key that the operation with this index has read, or null.
const mvccpb::KeyValue* FirstKeyOf(const etcdserverpb::TxnResponse& response, int index) {
  const auto& keys = response.responses().at(index).response_range().kvs();
  return keys.empty() ? nullptr : &keys[0];
}

// Returns watches for the deletions of these keys after the revision.
std::vector<etcdserverpb::WatchCreateRequest> WatchDeletions(const std::string& rival,
                                                             const std::string& own,
                                                             int64_t revision) {
  std::vector<etcdserverpb::WatchCreateRequest> watches;
  for (const std::string& key : {rival, own}) {
    etcdserverpb::WatchCreateRequest& watch = watches.emplace_back();
    watch.set_key(key);
    watch.set_start_revision(revision + 1);
    watch.add_filters(etcdserverpb::WatchCreateRequest::NOPUT);
  }
  return watches;
}

// What Observe knows of an election.
struct Observation {
  // Returns a watch for the leader's key, or for the first contender while nobody leads.
  etcdserverpb::WatchCreateRequest NewWatch() const {
    etcdserverpb::WatchCreateRequest watch;
    watch.set_start_revision(revision + 1);
    watch.set_key(leader.empty() ? ContendersStart(name) : leader);
    if (leader.empty()) watch.set_range_end(ContendersEnd(name));
    return watch;
  }

  // Makes a response for each value of the leader. Returns false if the leader must be read anew.
  bool Follow(const etcdserverpb::WatchResponse& news) {
    revision = news.header().revision();
    for (const mvccpb::Event& event : news.events()) {
      if (leader.empty()) leader = event.kv().key();
      if (event.kv().key() != leader) continue;
      if (event.type() == mvccpb::Event::DELETE) return false;
      v3electionpb::LeaderResponse response;
      *response.mutable_header() = news.header();
      response.mutable_header()->set_revision(event.kv().mod_revision());
      *response.mutable_kv() = event.kv();
      unsent.emplace_back(response.SerializeAsString());
    }
    return !news.events().empty();
  }

  std::string name;
  std::string leader;  // This key is empty while nobody leads.
  int64_t revision = 0;
  std::deque<absl::Cord> unsent;
};

}  // namespace

// A call of Lock or Campaign shares this with the write of its key, which may outlive the call.
// When both have ended, the key is deleted if it still contends.
struct LockService::Contender {
  Contender(LockService* owner, const KeyspaceCall& served) : service(owner), call(served) {}
  Contender(const Contender&) = delete;
  Contender& operator=(const Contender&) = delete;
  ~Contender() {
    if (contends) service->DeleteAbandoned(*this);
  }

  LockService* const service;
  const KeyspaceCall call;
  v3electionpb::LeaderKey own;  // Its `rev` is the revision that created the key.
  int64_t written = 0;          // The call has last written the key at this revision.
  bool contends = false;        // The key must go unless the call succeeds.
};

Task<CallResult> LockService::Lock(KeyspaceCall call, v3lockpb::LockRequest request) {
  Task<CallResult> work = Contend(&call, request.name(), request.lease(), "");
  co_return co_await Conclude(call.deadline, std::move(work));
}

Task<CallResult> LockService::Unlock(KeyspaceCall call, v3lockpb::UnlockRequest request) {
  etcdserverpb::TxnRequest deletion;
  deletion.add_success()->mutable_request_delete_range()->set_key(request.key());
  co_return co_await Conclude(call.deadline, Change(&call, std::move(deletion)));
}

Task<CallResult> LockService::Campaign(KeyspaceCall call, v3electionpb::CampaignRequest request) {
  Task<CallResult> work =
      Contend(&call, request.name(), request.lease(), std::move(*request.mutable_value()));
  co_return co_await Conclude(call.deadline, std::move(work));
}

Task<CallResult> LockService::Proclaim(KeyspaceCall call, v3electionpb::ProclaimRequest request) {
  if (!request.has_leader()) co_return RefuseMissingLeader();
  co_return co_await Conclude(call.deadline, PutValue(&call, std::move(request)));
}

Task<CallResult> LockService::Resign(KeyspaceCall call, v3electionpb::ResignRequest request) {
  if (!request.has_leader()) co_return RefuseMissingLeader();
  const v3electionpb::LeaderKey& own = request.leader();
  co_return co_await Conclude(call.deadline,
                              Change(&call, DeleteIfCreatedAt(own.key(), own.rev())));
}

Task<CallResult> LockService::Leader(KeyspaceCall call, v3electionpb::LeaderRequest request) {
  co_return co_await Conclude(call.deadline, FindLeader(&call, request.name()));
}

Task<CallResult> LockService::Observe(KeyspaceCall call, v3electionpb::LeaderRequest request) {
  co_return co_await Conclude(call.deadline, FollowLeaders(&call, request.name()));
}

Task<CallResult> LockService::Conclude(Instant deadline, Task<CallResult> work) {
  std::optional<CallResult> result;
  if (now().boot < deadline) result = co_await WithDeadline(scheduler_, deadline, std::move(work));
  if (!result.has_value()) {
    co_return RefuseCall(absl::StatusCode::kDeadlineExceeded,
                         rasputin::v1::ERROR_REASON_OUTCOME_UNKNOWN, "context deadline exceeded");
  }
  // Clients log in again after these two, which must therefore keep their codes.
  if (IsEtcdRefusal(*result, EtcdError::kOldAuthRevision) ||
      IsEtcdRefusal(*result, EtcdError::kUserEmpty)) {
    co_return *std::move(result);
  }
  if (result->code == absl::StatusCode::kNotFound ||
      result->code == absl::StatusCode::kInvalidArgument) {
    co_return ContestError(std::move(result->message));
  }
  co_return *std::move(result);
}

Task<CallResult> LockService::Contend(const KeyspaceCall* call, std::string name, int64_t lease,
                                      std::string value) {
  if (lease == 0) {
    lease = keyspaces_->NewLeaseId(now());
    const auto refusal = co_await GrantLease(call, lease, ContenderKey(name, lease));
    if (refusal.has_value()) co_return *refusal;
  }
  if (!keyspaces_->MayRead(call->id, call->collection,
                           IntervalOfKeys(ContendersStart(name), ContendersEnd(name)))) {
    co_return EtcdRefusal(EtcdError::kPermissionDenied);
  }
  const auto contender = std::make_shared<Contender>(this, *call);
  contender->own.set_name(name);
  contender->own.set_lease(lease);
  contender->own.set_key(ContenderKey(name, lease));
  const auto entered = co_await Enter(contender, std::move(value));
  if (!entered.ok()) co_return entered.refusal;
  const auto won = co_await AwaitTurn(contender.get());
  if (!won.ok()) co_return won.refusal;
  contender->contends = false;
  if (call->rpc == Rpc::kEtcdLock) {
    v3lockpb::LockResponse response;
    *response.mutable_header() = *won;
    response.set_key(contender->own.key());
    co_return OkResult(response);
  }
  v3electionpb::CampaignResponse response;
  *response.mutable_header() = *entered;
  *response.mutable_leader() = contender->own;
  co_return OkResult(response);
}

Task<RefusalOr<etcdserverpb::ResponseHeader>> LockService::Enter(
    std::shared_ptr<Contender> contender, std::string value) {
  const v3electionpb::LeaderKey& own = contender->own;
  // The first write is repeated after its call has failed, so that a key that it has made is still
  // deleted.
  Duration patience = kPatientWriteDuration;
  Instant deadline = now().boot + kEtcdCallDuration;
  while (true) {
    Task<TxnReply> creation = Shield(&tasks_, CreateKey(contender, value, patience));
    const auto created = co_await WithDeadline(scheduler_, deadline, std::move(creation));
    if (!created.has_value()) co_return EtcdRefusal(EtcdError::kTimeout);
    if (created->error.has_value()) co_return *created->error;
    if (contender->contends) co_return created->message.header();

    etcdserverpb::TxnRequest adoption =
        contender->call.rpc == Rpc::kEtcdCampaign
            ? PutIfCreatedAt(own.key(), own.rev(), own.lease(), value)
            : TouchIfCreatedAt(own.key(), own.rev());
    const TxnReply adopted = co_await Transact(&contender->call, std::move(adoption));
    if (adopted.error.has_value()) co_return *adopted.error;
    if (adopted.message.succeeded()) {
      contender->written = adopted.message.header().revision();
      co_return created->message.header();
    }
    patience = kEtcdCallDuration;
    deadline = Instant::max();
  }
}

Task<LockService::TxnReply> LockService::CreateKey(std::shared_ptr<Contender> contender,
                                                   std::string value, Duration patience) {
  v3electionpb::LeaderKey& own = contender->own;
  TxnReply reply =
      co_await Transact(&contender->call, EnterContest(own.name(), own.lease(), value), patience);
  if (reply.error.has_value()) co_return std::move(reply);
  const etcdserverpb::TxnResponse& response = reply.message;
  const mvccpb::KeyValue* const earlier = response.succeeded() ? nullptr : FirstKeyOf(response, 0);
  own.set_rev(earlier != nullptr ? earlier->create_revision() : response.header().revision());
  // What the lease held before this call is not taken from it.
  contender->contends = earlier == nullptr;
  if (contender->contends) contender->written = own.rev();
  co_return std::move(reply);
}

Task<RefusalOr<etcdserverpb::ResponseHeader>> LockService::AwaitTurn(Contender* contender) {
  const KeyspaceCall* const call = &contender->call;
  const v3electionpb::LeaderKey& own = contender->own;
  while (true) {
    const TxnReply read = co_await Transact(call, ReadRival(own.name(), own.lease(), own.rev()));
    if (read.error.has_value()) co_return *read.error;
    const mvccpb::KeyValue* const key = FirstKeyOf(read.message, 0);
    if (key == nullptr || key->create_revision() != own.rev()) {
      contender->contends = false;
      const bool locks = call->rpc == Rpc::kEtcdLock;
      co_return ContestError(locks ? "mutex: session is expired" : "election: not leader");
    }
    if (const mvccpb::KeyValue* const rival = FirstKeyOf(read.message, 1)) {
      contender->contends = true;
      auto watches = WatchDeletions(rival->key(), own.key(), read.message.header().revision());
      const EventWait::Reply news =
          co_await AwaitEvents(call, own.name(), own.key(), std::move(watches));
      if (news.error.has_value()) co_return *news.error;
      continue;
    }
    if (key->mod_revision() == contender->written) co_return read.message.header();
    // No older rival can appear, so the key holds the lock if it is still there.
    const TxnReply reclaimed = co_await Transact(call, TouchIfCreatedAt(own.key(), own.rev()));
    if (reclaimed.error.has_value()) co_return *reclaimed.error;
    if (reclaimed.message.succeeded()) co_return reclaimed.message.header();
  }
}

// The call is gone, so the command is sent without it. Its caller was allowed to write the key. If
// this fails, the key ends with its lease.
void LockService::DeleteAbandoned(const Contender& contender) {
  storage::v1::KeyspaceWrite write;
  write.add_transactions()->set_request(
      DeleteIfWrittenAt(contender.own.key(), contender.written).SerializeAsString());
  tasks_.Spawn(WritePatiently(contender.call.keyspace, absl::Cord(write.SerializeAsString())));
}

Task<> LockService::WritePatiently(uint64_t keyspace, absl::Cord command) {
  co_await keyspaces_->Write(keyspace, kv::Operation::kKeyspaceWrite, std::move(command),
                             now().boot + kPatientWriteDuration);
}

Task<CallResult> LockService::PutValue(const KeyspaceCall* call,
                                       v3electionpb::ProclaimRequest request) {
  const v3electionpb::LeaderKey& own = request.leader();
  int64_t lease = own.lease();
  if (lease == 0) {
    lease = keyspaces_->NewLeaseId(now());
    const auto refusal = co_await GrantLease(call, lease, own.key());
    if (refusal.has_value()) co_return *refusal;
  }
  co_return co_await Change(call, PutIfCreatedAt(own.key(), own.rev(), lease, request.value()));
}

Task<CallResult> LockService::Change(const KeyspaceCall* call, etcdserverpb::TxnRequest request) {
  const TxnReply reply = co_await Transact(call, std::move(request));
  if (reply.error.has_value()) co_return *reply.error;
  if (call->rpc == Rpc::kEtcdProclaim && !reply.message.succeeded()) {
    co_return ContestError("election: not leader");
  }
  // The responses of Unlock, Proclaim and Resign have the same one field.
  v3lockpb::UnlockResponse response;
  *response.mutable_header() = reply.message.header();
  co_return OkResult(response);
}

Task<RefusalOr<v3electionpb::LeaderResponse>> LockService::ReadLeader(const KeyspaceCall* call,
                                                                      std::string name) {
  const TxnReply reply = co_await Transact(call, ReadOldestContender(name));
  if (reply.error.has_value()) co_return *reply.error;
  v3electionpb::LeaderResponse response;
  *response.mutable_header() = reply.message.header();
  if (const mvccpb::KeyValue* leader = FirstKeyOf(reply.message, 0))
    *response.mutable_kv() = *leader;
  co_return std::move(response);
}

Task<CallResult> LockService::FindLeader(const KeyspaceCall* call, std::string name) {
  const auto leader = co_await ReadLeader(call, std::move(name));
  if (!leader.ok()) co_return leader.refusal;
  if (!leader->has_kv()) co_return ContestError("election: no leader");
  co_return OkResult(*leader);
}

Task<CallResult> LockService::FollowLeaders(const KeyspaceCall* call, std::string name) {
  Observation seen;
  seen.name = std::move(name);
  bool is_current = false;
  while (true) {
    if (is_current) {
      std::vector<etcdserverpb::WatchCreateRequest> watches = {seen.NewWatch()};
      const EventWait::Reply news = co_await AwaitEvents(call, seen.name, "", std::move(watches));
      if (news.error.has_value()) co_return *news.error;
      is_current = seen.Follow(news.message);
    } else {
      const auto leader = co_await ReadLeader(call, seen.name);
      if (!leader.ok()) co_return leader.refusal;
      seen.leader = leader->kv().key();
      seen.revision = leader->header().revision();
      if (leader->has_kv()) seen.unsent.emplace_back(leader->SerializeAsString());
      is_current = true;
    }
    for (; !seen.unsent.empty(); seen.unsent.pop_front()) {
      co_await calls_->Write(call->id, std::move(seen.unsent.front()));
    }
  }
}

Task<std::optional<CallResult>> LockService::GrantLease(const KeyspaceCall* call, int64_t lease,
                                                        std::string key) {
  if (!keyspaces_->MayWrite(call->id, call->collection, IntervalOfKeys(key, ""))) {
    co_return EtcdRefusal(EtcdError::kPermissionDenied);
  }
  if (keyspaces_->items().CheckQuota(call->keyspace).has_value()) {
    co_return EtcdRefusal(EtcdError::kNoSpace);
  }
  storage::v1::KeyspaceLeaseChange grant;
  *grant.mutable_caller() = keyspaces_->CallerOf(call->id, call->collection);
  grant.mutable_caller()->clear_writable();
  grant.set_id(lease);
  grant.set_ttl_ms(kImplicitLeaseMs);
  const KeyspaceWriteReply reply = co_await keyspaces_->Write(
      call->keyspace, kv::Operation::kKeyspaceGrant, absl::Cord(grant.SerializeAsString()),
      now().boot + kEtcdCallDuration);
  co_return reply.error;
}

// The client's deadline does not cut this short, because a key that it creates must be known.
Task<LockService::TxnReply> LockService::Transact(const KeyspaceCall* call,
                                                  etcdserverpb::TxnRequest request,
                                                  Duration patience) {
  const Instant deadline = now().boot + patience;
  while (true) {
    TxnReply reply = co_await keys_->Transact(call->id, call->collection, request, deadline);
    if (!reply.error.has_value() || !IsEtcdRefusal(*reply.error, EtcdError::kOldAuthRevision)) {
      co_return std::move(reply);
    }
    reply.error = co_await keyspaces_->etcd_users().JudgeAgain(call->id);
    if (reply.error.has_value()) co_return std::move(reply);
  }
}

Task<EventWait::Reply> LockService::AwaitEvents(
    const KeyspaceCall* call, std::string name, std::string own_key,
    std::vector<etcdserverpb::WatchCreateRequest> watches) {
  EventWait wait(scheduler_, calls_, watches_, *call, watches);
  while (true) {
    EventWait::Reply* const news = co_await wait.Peek(now().boot + kWaiterReviewPeriod);
    // The feed has noted the state with which the events came.
    if (keyspaces_->etcd_users().IsOutdated(call->id)) {
      std::optional<CallResult> error = co_await keyspaces_->etcd_users().JudgeAgain(call->id);
      if (error.has_value()) co_return {std::move(error), {}};
    }
    const auto contenders = IntervalOfKeys(ContendersStart(name), ContendersEnd(name));
    if (!keyspaces_->MayRead(call->id, call->collection, contenders) ||
        (!own_key.empty() &&
         !keyspaces_->MayWrite(call->id, call->collection, IntervalOfKeys(own_key, "")))) {
      co_return {EtcdRefusal(EtcdError::kPermissionDenied), {}};
    }
    if (news != nullptr) co_return std::move(*news);
  }
}

}  // namespace rasputin::server
