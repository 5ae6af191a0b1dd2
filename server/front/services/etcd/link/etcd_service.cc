// See etcd_service.h.

#include "server/front/services/etcd/link/etcd_service.h"

#include <string>
#include <utility>

#include "kv/format/wire.h"
#include "server/front/services/etcd/link/etcd_errors.h"

namespace rasputin::server {
namespace {

// Alarm and the calls about users depend on more than their name, so their handlers judge them.
std::optional<ClusterPermission> AdministrationPermissionOf(Rpc rpc) {
  switch (rpc) {
    case Rpc::kEtcdDefragment:
      return ClusterPermission::kAnyGrant;
    case Rpc::kEtcdHash:
    case Rpc::kEtcdHashKV:
    case Rpc::kEtcdSnapshot:
      return ClusterPermission::kReadAll;
    case Rpc::kEtcdCompact:
      return ClusterPermission::kWriteAll;
    case Rpc::kEtcdMoveLeader:
      return ClusterPermission::kOperate;
    default:
      return std::nullopt;
  }
}

// These permissions name no collection, and each handler still judges what it needs. etcdctl asks
// for the status before it moves the leader.
bool NeedsNoGrant(const Caller& caller, Rpc rpc) {
  return caller.is_admin ||
         (caller.operates && (rpc == Rpc::kEtcdMoveLeader || rpc == Rpc::kEtcdStatus));
}

}  // namespace

void EtcdService::Admit(const ClockReading& now, OpenCall call, Begin begin) {
  const CallId id = call.id;
  const Collection* const keyspace = keyspaces_->Find(call.keyspace);
  if (keyspace == nullptr || keyspace->closed_by() != 0)
    return calls_->Spawn(id, ResolveAndAdmit(std::move(call), begin));
  const Caller* const caller = keyspaces_->ClusterUserOf(id);
  if (caller != nullptr && caller->sight != nullptr && !NeedsNoGrant(*caller, call.rpc) &&
      !caller->sight->ShowsCollection(keyspace->name())) {
    return calls_->Finish(id, EtcdRefusal(EtcdError::kPermissionDenied));
  }
  if (call.needs_leader) {
    const std::optional<bool> is_led = HasLeader(now, call);
    if (!is_led.has_value()) return calls_->Spawn(id, CheckLeaderAndAdmit(std::move(call), begin));
    if (!*is_led) return calls_->Finish(id, EtcdRefusal(EtcdError::kNoLeader));
  }
  if (caller == nullptr) {
    auto again = [this, begin](const ClockReading& when, OpenCall same) {
      Admit(when, std::move(same), begin);
    };
    if (!keyspaces_->etcd_users().LetsIn(now, call, again)) return;
  }
  if (std::optional<CallResult> refusal = CheckAdministration(call, *keyspace)) {
    return calls_->Finish(id, *std::move(refusal));
  }
  begin(this, calls_, now, std::move(call), *keyspace);
}

std::optional<CallResult> EtcdService::CheckAdministration(const OpenCall& call,
                                                           const Collection& keyspace) const {
  const std::optional<ClusterPermission> needed = AdministrationPermissionOf(call.rpc);
  if (!needed.has_value()) return std::nullopt;
  const std::optional<EtcdError> error = keyspaces_->CheckAdministrator(call.id, keyspace, *needed);
  if (!error.has_value()) return std::nullopt;
  return EtcdRefusal(*error);
}

Task<> EtcdService::ResolveAndAdmit(OpenCall call, Begin begin) {
  const RefusalOr<Collection> keyspace = co_await keyspaces_->Resolve(call.keyspace, call.deadline);
  if (!keyspace.ok()) co_return calls_->Finish(call.id, keyspace.refusal);
  if (keyspace->closed_by() != 0) {
    // [T-92] The restore may have ended at another node.
    const auto newest = co_await keyspaces_->FindByName(keyspace->name(), call.deadline);
    if (!newest.ok() || newest->id() != call.keyspace)
      co_return calls_->Finish(call.id, EtcdRefusal(storage::v1::KEYSPACE_REFUSAL_LOADING));
  }
  Admit(now(), std::move(call), begin);  // The keyspace is cached now.
}

Task<> EtcdService::CheckLeaderAndAdmit(OpenCall call, Begin begin) {
  co_await keyspaces_->leader_checks().AwaitResult(call.keyspace, call.deadline);
  if (now().boot >= call.deadline) {
    co_return calls_->Finish(call.id, EtcdRefusal(EtcdError::kTimeout));
  }
  Admit(now(), std::move(call), begin);
}

// The two streams wait longer for a leader, by their own rules.
std::optional<bool> EtcdService::HasLeader(const ClockReading& now, const OpenCall& call) const {
  if (call.rpc == Rpc::kEtcdWatch || call.rpc == Rpc::kEtcdLeaseKeepAlive) return true;
  const std::optional<bool> known = keyspaces_->ReplicaKnowsLeader(now, call.keyspace);
  return known.has_value() ? known : keyspaces_->leader_checks().HasLeader(call.keyspace);
}

void EtcdService::AdmitByName(OpenCall call, Begin begin) {
  const CallId id = call.id;
  calls_->Spawn(id, ResolveName(std::move(call), begin));
}

// Each request of KeyspaceService names its collection in the first field.
Task<> EtcdService::ResolveName(OpenCall call, Begin begin) {
  std::string name;
  for (kv::WireReader reader(call.request); reader.Next();) {
    if (reader.field() != 1 || reader.type() != api::WireType::kBytes) continue;
    name = std::string(call.request.Subcord(reader.span().offset, reader.span().size));
  }
  const RefusalOr<Collection> keyspace = co_await keyspaces_->items().Resolve(
      name, type::v1::COLLECTION_TYPE_ETCD, AddsData::kNo, EtcdStepDeadline(now(), call.deadline));
  if (!keyspace.ok()) co_return calls_->Finish(call.id, keyspace.refusal);
  call.keyspace = keyspace->id();
  begin(this, calls_, now(), std::move(call), *keyspace);
}

}  // namespace rasputin::server
