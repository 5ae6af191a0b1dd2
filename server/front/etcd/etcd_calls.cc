// See etcd_calls.h. The numbers of Method tell the services apart.

#include "server/front/etcd/etcd_calls.h"

#include <algorithm>
#include <array>
#include <string>
#include <utility>

#include "kv/format/wire.h"
#include "server/front/etcd/cluster/cluster_service.h"
#include "server/front/etcd/keys/key_service.h"
#include "server/front/etcd/leases/lease_service.h"
#include "server/front/etcd/link/etcd_errors.h"
#include "server/front/etcd/link/keyspaces.h"
#include "server/front/etcd/locks/lock_service.h"
#include "server/front/etcd/transfer/transfer_service.h"
#include "server/front/etcd/watch/watch_service.h"

namespace rasputin::server {

class EtcdCalls::Impl {
 public:
  Impl(StorePort* store, Items* items, Upkeep* upkeep)
      : keyspaces(store, items), keys(NewKeyService(&keyspaces, upkeep)) {}

  EtcdService* ServiceOf(Method method) const {
    if (method >= Method::kKeyspaceDescribe) return transfer.get();
    if (method >= Method::kEtcdLock) return locks.get();
    if (method >= Method::kEtcdMemberList) return cluster.get();
    if (method >= Method::kEtcdLeaseGrant) return leases.get();
    if (method == Method::kEtcdWatch) return watches.get();
    return keys.get();
  }

  // A node without a replica cannot tell, so its calls go on. The two streams wait longer for a
  // leader, by their own rules.
  bool LacksLeader(const ClockReading& now, const ClientCall& call) const {
    if (call.method == Method::kEtcdWatch || call.method == Method::kEtcdLeaseKeepAlive) {
      return false;
    }
    const range::RangeDescriptor* const range = keyspaces.RangeOf(call.keyspace);
    if (range == nullptr) return false;
    const auto replica = keyspaces.store().FindReplica(now, RangeId(range->range_id()));
    return replica.has_value() && !replica->leader_store.IsSet();
  }

  void Begin(const ClockReading& now, CallId id, ClientCall call,
             const type::v1::Collection& keyspace) {
    const Caller* const caller = keyspaces.calls().CallerOf(id);
    // Calls at Rasputin's own port have passed the check of rights there.
    if (call.method < Method::kKeyspaceDescribe && caller != nullptr && caller->sight != nullptr &&
        !caller->sight->ShowsCollection(keyspace.name())) {
      return keyspaces.calls().Finish(id, EtcdRefusal(EtcdError::kPermissionDenied));
    }
    if (call.needs_leader && LacksLeader(now, call)) {
      return keyspaces.calls().Finish(id, EtcdRefusal(EtcdError::kNoLeader));
    }
    EtcdService* const service = ServiceOf(call.method);
    service->Start(now, id, std::move(call), keyspace);
  }

  Keyspaces keyspaces;
  const std::unique_ptr<KeyService> keys;
  const std::unique_ptr<WatchService> watches = NewWatchService(&keyspaces);
  const std::unique_ptr<EtcdService> leases = NewLeaseService(&keyspaces);
  const std::unique_ptr<EtcdService> cluster = NewClusterService(&keyspaces);
  const std::unique_ptr<EtcdService> locks = NewLockService(&keyspaces, keys.get(), watches.get());
  const std::unique_ptr<EtcdService> transfer = NewTransferService(&keyspaces, keys.get());
  const std::array<EtcdService*, 6> services = {keys.get(),    watches.get(), leases.get(),
                                                cluster.get(), locks.get(),   transfer.get()};
};

EtcdCalls::EtcdCalls(StorePort* store, Items* items, Upkeep* upkeep)
    : impl_(std::make_unique<Impl>(store, items, upkeep)) {}

EtcdCalls::~EtcdCalls() = default;

void EtcdCalls::Start(const ClockReading& now, CallId id, ClientCall call) {
  Keyspaces& keyspaces = impl_->keyspaces;
  const bool names_collection = call.method >= Method::kKeyspaceDescribe;
  if (const auto* const cached = names_collection ? nullptr : keyspaces.Find(call.keyspace)) {
    return impl_->Begin(now, id, std::move(call), *cached);
  }
  const Instant deadline = std::min<Instant>(call.deadline, now.boot + kEtcdCallDuration);
  auto begin = [this, id, call](const ClockReading& when, const type::v1::Collection& keyspace) {
    impl_->Begin(when, id, call, keyspace);
  };
  if (!names_collection) return keyspaces.Resolve(now, id, call.keyspace, deadline, begin);
  std::string name;
  for (kv::WireReader reader(call.request); reader.Next();) {
    if (reader.field() != 1 || reader.type() != api::WireType::kBytes) continue;
    name = std::string(call.request.Subcord(reader.span().offset, reader.span().size));
  }
  keyspaces.items().Resolve(now, id, name, type::v1::COLLECTION_TYPE_ETCD, AddsData::kNo, deadline,
                            begin);
}

void EtcdCalls::Resume(const ClockReading& now, CallId id) {
  for (EtcdService* service : impl_->services) service->Resume(now, id);
}

void EtcdCalls::Cancel(CallId id) {
  for (EtcdService* service : impl_->services) service->Cancel(id);
}

void EtcdCalls::OnLeader(RangeId range, StoreId leader) {
  for (EtcdService* service : impl_->services) service->OnLeader(range, leader);
}

bool EtcdCalls::Run(const ClockReading& now) {
  bool worked = false;
  for (EtcdService* service : impl_->services) worked |= service->Run(now);
  return worked;
}

bool EtcdCalls::HasWork() const {
  return std::any_of(impl_->services.begin(), impl_->services.end(),
                     [](const EtcdService* service) { return service->HasWork(); });
}

std::vector<KeyspaceReport> EtcdCalls::ListReports() const {
  return impl_->keyspaces.ListReports();
}

}  // namespace rasputin::server
