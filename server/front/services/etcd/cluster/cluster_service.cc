// See cluster_service.h.

#include "server/front/services/etcd/cluster/cluster_service.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "absl/strings/str_cat.h"
#include "range/types/descriptor.h"
#include "server/front/calls/admin_message.h"
#include "server/front/directory/meta_client.h"
#include "server/front/routing/node_stores.h"
#include "server/front/services/etcd/cluster/disk_alarm.h"
#include "server/front/services/etcd/cluster/imitation.h"
#include "server/front/services/etcd/cluster/member_list.h"
#include "server/front/services/etcd/link/etcd_errors.h"

namespace rasputin::server {
namespace {

// An answer waits this long for details that it can do without.
constexpr Duration kDetailsWait = std::chrono::seconds(1);
// Disarming waits this long for the alarm's end, and looks at this interval. etcdctl waits for 5 s.
constexpr Duration kDisarmWait = std::chrono::seconds(4);
constexpr Duration kDisarmInterval = std::chrono::milliseconds(100);
// A former leader looks at this interval whether it has heard of its successor.
constexpr Duration kSuccessorInterval = std::chrono::milliseconds(10);

}  // namespace

template <typename Response>
CallResult ClusterService::Answer(const Seen& seen, Response response) const {
  const uint64_t revision = std::max(seen.state.revision(), keyspaces_->Shown(seen.keyspace));
  keyspaces_->FillHeader(seen.keyspace, revision, response.mutable_header());
  return OkResult(response);
}

Task<RefusalOr<ClusterService::Seen>> ClusterService::Look(uint64_t keyspace, bool linearizable,
                                                           Instant deadline) {
  storage::v1::KeyspaceRead read;
  read.set_any_replica(!linearizable);
  const KeyspaceReadReply reply = co_await keyspaces_->Read(keyspace, std::move(read), deadline);
  // A keyspace that is being loaded still has members and a status.
  if (reply.error.has_value() && !reply.message.has_state()) co_return *reply.error;
  const range::RangeDescriptor* const range = keyspaces_->RangeOf(keyspace);
  if (range == nullptr) co_return EtcdRefusal(EtcdError::kNoLeader);
  Seen seen{keyspace, reply.message.state(), *range, std::nullopt};
  seen.local = co_await FindNodeReplica(RangeId(seen.range.range_id()), deadline);
  if (seen.local.has_value() && seen.local->descriptor.generation() > seen.range.generation()) {
    seen.range = seen.local->descriptor;
  }
  co_return std::move(seen);
}

Task<CallResult> ClusterService::MemberList(KeyspaceCall call,
                                            etcdserverpb::MemberListRequest request) {
  const Instant deadline = EtcdStepDeadline(now(), call.deadline);
  const RefusalOr<Seen> seen = co_await Look(call.keyspace, request.linearizable(), deadline);
  if (!seen.ok()) co_return seen.refusal;
  const auto has_port = [this](const type::v1::ReplicaDescriptor& replica) {
    const StoreId member = FirstStoreOfNode(*router_, StoreId(replica.store_id()));
    const type::v1::StoreDescriptor* const store = router_->FindStore(member.value());
    return store != nullptr && store->etcd_port() != 0;
  };
  const auto& replicas = seen->range.replicas();
  if (!std::all_of(replicas.begin(), replicas.end(), has_port)) {
    // The cache may be older than a node's record of its port.
    co_await meta_->ReadStores(std::min(deadline, now().boot + kDetailsWait));
  }
  const Caller* const caller = calls_->CallerOf(call.id);
  const bool over_tls = (caller != nullptr && !caller->user.empty()) ||
                        (call.etcd_user != nullptr && call.etcd_user->over_tls);
  const char* const scheme = over_tls ? "https" : "http";
  co_return Answer(*seen, ListEtcdMembers(seen->range, call.collection.options().keyspace(),
                                          *router_, dispatcher_->self().value(), scheme));
}

Task<CallResult> ClusterService::Status(KeyspaceCall call,
                                        etcdserverpb::StatusRequest /*request*/) {
  const Instant deadline = EtcdStepDeadline(now(), call.deadline);
  const RefusalOr<Seen> seen = co_await Look(call.keyspace, /*linearizable=*/false, deadline);
  if (!seen.ok()) co_return seen.refusal;
  const admin::v1::DescribeRangeResponse report = co_await DescribeLog(&*seen, deadline);
  etcdserverpb::StatusResponse response;
  response.set_version(kImitatedVersion);
  response.set_storageversion(kImitatedVersion);
  // Tools defragment when the two sizes differ, which would gain nothing here.
  response.set_dbsize(static_cast<int64_t>(DatabaseBytesOf(seen->state)));
  response.set_dbsizeinuse(response.dbsize());
  response.set_dbsizequota(static_cast<int64_t>(call.collection.options().quota_bytes()));
  response.set_leader(FirstStoreOfNode(*router_, StoreId(report.leader_store_id())).value());
  // The log's own term may begin again after a recovery, but the keyspace's never falls.
  keyspaces_->FillHeader(call.keyspace, seen->state.revision(), response.mutable_header());
  response.set_raftterm(response.header().raft_term());
  response.set_raftindex(report.committed_index());
  response.set_raftappliedindex(report.applied_index());
  response.mutable_downgradeinfo();
  if (response.leader() == 0) response.add_errors(EtcdRefusal(EtcdError::kNoLeader).message);
  const auto* const own =
      range::FindStore(seen->range, HolderOnNode(*router_, seen->range, dispatcher_->self()));
  response.set_islearner(own != nullptr && range::IsLearner(*own));
  for (const etcdserverpb::AlarmType type : ListAlarms(*seen)) {
    response.add_errors(absl::StrCat("memberID:", dispatcher_->self().value(),
                                     " alarm:", etcdserverpb::AlarmType_Name(type)));
  }
  co_return Answer(*seen, std::move(response));
}

Task<admin::v1::DescribeRangeResponse> ClusterService::DescribeLog(const Seen* seen,
                                                                   Instant deadline) {
  admin::v1::DescribeRangeResponse report;
  if (seen->local.has_value()) {
    report.set_leader_store_id(seen->local->leader_store.value());
    report.set_committed_index(seen->local->committed_index);
    report.set_applied_index(seen->local->applied_index);
    co_return report;
  }
  // A node without a replica has just read from the leader, and shows that one's log.
  report.set_leader_store_id(router_->Leader(seen->range.range_id()));
  if (report.leader_store_id() == 0) co_return report;
  RangeCall call;
  call.kind = ForwardKind::kDescribeRange;
  call.range = RangeId(seen->range.range_id());
  call.body = absl::Cord(kBriefly);
  call.store = StoreId(report.leader_store_id());
  call.repeatable = true;
  call.deadline = std::min(deadline, now().boot + kDetailsWait);
  const auto told = co_await dispatcher_->Ask<admin::v1::DescribeRangeResponse>(std::move(call));
  co_return told.ok() ? *told : report;
}

// Alarms follow the quota, the disks and the state of the replica. Nobody sets or clears them.
Task<CallResult> ClusterService::Alarm(KeyspaceCall call, etcdserverpb::AlarmRequest request) {
  using Request = etcdserverpb::AlarmRequest;
  const Instant deadline = EtcdStepDeadline(now(), call.deadline);
  if (request.action() != Request::GET) {
    const auto denial =
        keyspaces_->CheckAdministrator(call.id, call.collection, ClusterPermission::kAnyGrant);
    if (denial.has_value()) co_return EtcdRefusal(*denial);
  }
  if (request.action() == Request::ACTIVATE && request.alarm() != etcdserverpb::NONE) {
    co_return RefuseCall(absl::StatusCode::kUnimplemented,
                         rasputin::v1::ERROR_REASON_INVALID_ARGUMENT,
                         "alarms cannot be raised by hand; to stop writes, lower the quota with "
                         "`rasputin collection update`");
  }
  if (request.action() == Request::DEACTIVATE && request.alarm() == etcdserverpb::NOSPACE &&
      IsFull(call.keyspace)) {
    co_return co_await Disarm(&call.collection, deadline);
  }
  // Checks of health rely on this call to fail without a quorum.
  const RefusalOr<Seen> seen = co_await Look(call.keyspace, /*linearizable=*/true, deadline);
  if (!seen.ok()) co_return seen.refusal;
  std::vector<etcdserverpb::AlarmType> types;
  if (request.action() == Request::GET) types = ListAlarms(*seen);
  if (request.alarm() != etcdserverpb::NONE) {
    std::erase_if(types, [&request](auto type) { return type != request.alarm(); });
  }
  co_return AnswerAlarm(*seen, types);
}

// Operators compact, disarm and write at once, but the verdict on the quota lags behind the size.
// So this waits while the alarm is about to end. The answer names it only if it has ended.
Task<CallResult> ClusterService::Disarm(const Collection* keyspace, Instant deadline) {
  const Instant until = now().boot + kDisarmWait;
  while (true) {
    const RefusalOr<Seen> seen = co_await Look(keyspace->id(), /*linearizable=*/true, deadline);
    if (!seen.ok()) co_return seen.refusal;
    const bool may_end = seen->state.bytes() <= keyspace->options().quota_bytes() ||
                         seen->state.sweep_from() < seen->state.compacted();
    if (!IsFull(keyspace->id())) co_return AnswerAlarm(*seen, {etcdserverpb::NOSPACE});
    if (!may_end || now().boot >= until) co_return AnswerAlarm(*seen, {});
    co_await Sleep(kDisarmInterval);
  }
}

bool ClusterService::IsFull(uint64_t keyspace) const {
  return keyspaces_->items().CheckQuota(keyspace).has_value();
}

// Only the node of a halted replica reports it. Checks of health fail at every node that lists an
// alarm, and the others are sound.
std::vector<etcdserverpb::AlarmType> ClusterService::ListAlarms(const Seen& seen) const {
  std::vector<etcdserverpb::AlarmType> types;
  const range::Health* const health = store_->Health();
  if (IsFull(seen.keyspace) ||
      (health != nullptr && LacksRoomOnDisks(seen.range, dispatcher_->self(), *health))) {
    types.push_back(etcdserverpb::NOSPACE);
  }
  if (seen.local.has_value() && seen.local->halted) types.push_back(etcdserverpb::CORRUPT);
  return types;
}

CallResult ClusterService::AnswerAlarm(const Seen& seen,
                                       const std::vector<etcdserverpb::AlarmType>& types) const {
  etcdserverpb::AlarmResponse response;
  for (const etcdserverpb::AlarmType type : types) {
    etcdserverpb::AlarmMember* const alarm = response.add_alarms();
    alarm->set_memberid(dispatcher_->self().value());
    alarm->set_alarm(type);
  }
  return Answer(seen, std::move(response));
}

// The engine frees space by itself. etcd's answer has no header either.
Task<CallResult> ClusterService::Defragment(KeyspaceCall /*call*/,
                                            etcdserverpb::DefragmentRequest /*request*/) {
  co_return OkResult(etcdserverpb::DefragmentResponse());
}

// As in etcd, only the leader takes the call, and it answers without a header once it has heard of
// its successor. The balancer then leaves the keyspace alone for a while; see PlacementView.
Task<CallResult> ClusterService::MoveLeader(KeyspaceCall call,
                                            etcdserverpb::MoveLeaderRequest request) {
  const Instant deadline = EtcdStepDeadline(now(), call.deadline);
  const RefusalOr<Seen> seen = co_await Look(call.keyspace, /*linearizable=*/false, deadline);
  if (!seen.ok()) co_return seen.refusal;
  if (!seen->local.has_value() ||
      FirstStoreOfNode(*router_, seen->local->leader_store) != dispatcher_->self()) {
    co_return EtcdRefusal(EtcdError::kNotLeader);
  }
  const StoreId named(request.targetid());
  const StoreId target = HolderOnNode(*router_, seen->range, named);
  const auto* const member = range::FindStore(seen->range, target);
  if (member == nullptr || !range::IsVoter(*member) || FirstStoreOfNode(*router_, named) != named) {
    co_return EtcdRefusal(EtcdError::kBadLeaderTransferee);
  }
  admin::v1::TransferLeaseRequest transfer;
  transfer.set_range_id(seen->range.range_id());
  transfer.set_target_store_id(target.value());
  const CallResult result =
      co_await inner_calls_->Call(call.id, Rpc::kClusterTransferLease, transfer, deadline);
  // This refusal says why the target cannot lead, where etcd would let the call time out.
  if (result.code == absl::StatusCode::kFailedPrecondition)
    co_return RefusePrecondition(result.message);
  if (result.code != absl::StatusCode::kOk)
    co_return EtcdRefusal(EtcdError::kLeaderTransferTimeout);
  for (const Instant until = std::min(deadline, now().boot + kDetailsWait); now().boot < until;) {
    const auto own = co_await FindNodeReplica(RangeId(transfer.range_id()), until);
    if (!own.has_value() || own->leader_store == target) break;
    co_await Sleep(kSuccessorInterval);
  }
  co_return OkResult(etcdserverpb::MoveLeaderResponse());
}

// As in etcd, the same leader counts again if there was none in between.
void ClusterService::OnLeader(RangeId range, StoreId leader) {
  const range::RangeDescriptor* const known = router_->Find(range.value());
  if (known == nullptr || known->collection_type() != type::v1::COLLECTION_TYPE_ETCD ||
      known->dropped()) {
    return;
  }
  if (std::exchange(leaders_[range], leader) != leader && leader.IsSet()) {
    ++keyspaces_->ReportOf(known->collection_id()).leader_changes;
  }
}

}  // namespace rasputin::server
