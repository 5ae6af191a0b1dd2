// See etcd_service.h.

#include "server/front/etcd/link/etcd_service.h"

#include <string>
#include <utility>

#include "kv/format/wire.h"
#include "server/front/etcd/link/etcd_errors.h"

namespace rasputin::server {

void EtcdService::Admit(const ClockReading& now, OpenCall call, Begin begin) {
  const CallId id = call.id;
  const Collection* const keyspace = keyspaces_->Find(call.keyspace);
  if (keyspace == nullptr) return calls_->Spawn(id, ResolveAndAdmit(std::move(call), begin));
  const Caller* const caller = calls_->CallerOf(id);
  if (caller != nullptr && caller->sight != nullptr &&
      !caller->sight->ShowsCollection(keyspace->name())) {
    return calls_->Finish(id, EtcdRefusal(EtcdError::kPermissionDenied));
  }
  if (call.needs_leader && LacksLeader(now, call)) {
    return calls_->Finish(id, EtcdRefusal(EtcdError::kNoLeader));
  }
  begin(this, calls_, now, std::move(call), *keyspace);
}

Task<> EtcdService::ResolveAndAdmit(OpenCall call, Begin begin) {
  const RefusalOr<Collection> keyspace = co_await keyspaces_->Resolve(call.keyspace, call.deadline);
  if (!keyspace.ok()) co_return calls_->Finish(call.id, keyspace.refusal);
  Admit(now(), std::move(call), begin);  // The keyspace is cached now.
}

// A node without a replica cannot tell, so its calls go on. The two streams wait longer for a
// leader, by their own rules.
bool EtcdService::LacksLeader(const ClockReading& now, const OpenCall& call) const {
  if (call.rpc == Rpc::kEtcdWatch || call.rpc == Rpc::kEtcdLeaseKeepAlive) return false;
  const range::RangeDescriptor* const range = keyspaces_->RangeOf(call.keyspace);
  if (range == nullptr) return false;
  const auto replica = store_->FindReplica(now, RangeId(range->range_id()));
  return replica.has_value() && !replica->leader_store.IsSet();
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
