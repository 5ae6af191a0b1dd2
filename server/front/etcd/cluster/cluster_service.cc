// See cluster_service.h.

#include "server/front/etcd/cluster/cluster_service.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "absl/strings/str_cat.h"
#include "server/front/calls/admin_message.h"
#include "server/front/directory/meta_client.h"
#include "server/front/etcd/cluster/member_list.h"
#include "server/front/etcd/link/etcd_errors.h"

namespace rasputin::server {
namespace {

// Clients switch features on by this version.
constexpr char kImitatedVersion[] = "3.7.0";
// This stands for the rows that every keyspace has. etcdctl divides by the size.
constexpr uint64_t kEmptyKeyspaceBytes = 4096;
// An answer waits so long for details that it can do without.
constexpr Duration kDetailsWait = std::chrono::seconds(1);
// Disarming waits so long for the alarm's end, and looks at this interval. etcdctl waits for 5 s.
constexpr Duration kDisarmWait = std::chrono::seconds(4);
constexpr Duration kDisarmInterval = std::chrono::milliseconds(100);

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
  Seen seen{keyspace, reply.message.state(), *range,
            store_->FindReplica(now(), RangeId(range->range_id()))};
  if (seen.local.has_value() && seen.local->descriptor.generation() > range->generation()) {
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
    const type::v1::StoreDescriptor* const store = router_->FindStore(replica.store_id());
    return store != nullptr && store->etcd_port() != 0;
  };
  const auto& replicas = seen->range.replicas();
  if (!std::all_of(replicas.begin(), replicas.end(), has_port)) {
    // The cache may be older than a node's record of its port.
    co_await meta_->ReadStores(std::min(deadline, now().boot + kDetailsWait));
  }
  const Caller* const caller = calls_->CallerOf(call.id);
  const char* const scheme = caller != nullptr && !caller->user.empty() ? "https" : "http";
  co_return Answer(*seen, ListEtcdMembers(seen->range, call.collection.options().keyspace(),
                                          *router_, self_.value(), scheme));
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
  response.set_dbsize(static_cast<int64_t>(seen->state.bytes() + kEmptyKeyspaceBytes));
  response.set_dbsizeinuse(response.dbsize());
  response.set_dbsizequota(static_cast<int64_t>(call.collection.options().quota_bytes()));
  response.set_leader(report.leader_store_id());
  response.set_raftterm(report.term());
  response.set_raftindex(report.committed_index());
  response.set_raftappliedindex(report.applied_index());
  response.mutable_downgradeinfo();
  if (response.leader() == 0) response.add_errors(EtcdRefusal(EtcdError::kNoLeader).message);
  if (IsFull(call.keyspace)) {
    response.add_errors(absl::StrCat("memberID:", self_.value(), " alarm:NOSPACE"));
  }
  co_return Answer(*seen, std::move(response));
}

Task<admin::v1::DescribeRangeResponse> ClusterService::DescribeLog(const Seen* seen,
                                                                   Instant deadline) {
  admin::v1::DescribeRangeResponse report;
  if (seen->local.has_value()) {
    report.set_leader_store_id(seen->local->leader_store.value());
    report.set_term(seen->local->term);
    report.set_committed_index(seen->local->committed_index);
    report.set_applied_index(seen->local->applied_index);
    co_return report;
  }
  // A node without a replica has just read from the leader, and shows that one's log.
  report.set_leader_store_id(router_->Leader(seen->range.range_id()));
  report.set_term(seen->state.term());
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

// The only alarm follows the quota.
Task<CallResult> ClusterService::Alarm(KeyspaceCall call, etcdserverpb::AlarmRequest request) {
  using Request = etcdserverpb::AlarmRequest;
  const Instant deadline = EtcdStepDeadline(now(), call.deadline);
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
  const bool lists = request.action() == Request::GET && (request.alarm() == etcdserverpb::NONE ||
                                                          request.alarm() == etcdserverpb::NOSPACE);
  co_return AnswerAlarm(*seen, lists && IsFull(call.keyspace));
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
    const bool ended = !IsFull(keyspace->id());
    if (ended || !may_end || now().boot >= until) co_return AnswerAlarm(*seen, ended);
    co_await Sleep(kDisarmInterval);
  }
}

bool ClusterService::IsFull(uint64_t keyspace) const {
  return keyspaces_->items().CheckQuota(keyspace).has_value();
}

CallResult ClusterService::AnswerAlarm(const Seen& seen, bool names_alarm) const {
  etcdserverpb::AlarmResponse response;
  if (names_alarm) {
    etcdserverpb::AlarmMember* const alarm = response.add_alarms();
    alarm->set_memberid(self_.value());
    alarm->set_alarm(etcdserverpb::NOSPACE);
  }
  return Answer(seen, std::move(response));
}

// The engine frees space by itself. etcd's answer has no header either.
Task<CallResult> ClusterService::Defragment(KeyspaceCall /*call*/,
                                            etcdserverpb::DefragmentRequest /*request*/) {
  co_return OkResult(etcdserverpb::DefragmentResponse());
}

}  // namespace rasputin::server
