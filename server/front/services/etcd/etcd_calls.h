// Owns the parts that serve the calls which concern keyspaces of etcd.
//
// The calls reach those parts through link/etcd_handler.h. The class is deterministic and not
// thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ETCD_ETCD_CALLS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ETCD_ETCD_CALLS_H_

#include <vector>

#include "server/front/calls/inner_calls.h"
#include "server/front/calls/items.h"
#include "server/front/calls/upkeep.h"
#include "server/front/ports/keyspace_report.h"
#include "server/front/routing/revision_pins.h"
#include "server/front/routing/workers.h"
#include "server/front/services/etcd/cluster/cluster_service.h"
#include "server/front/services/etcd/cluster/hash_service.h"
#include "server/front/services/etcd/keys/key_service.h"
#include "server/front/services/etcd/leases/keyspace_reaper.h"
#include "server/front/services/etcd/leases/lease_service.h"
#include "server/front/services/etcd/link/keyspaces.h"
#include "server/front/services/etcd/locks/lock_service.h"
#include "server/front/services/etcd/snapshots/snapshot_service.h"
#include "server/front/services/etcd/transfer/transfer_service.h"
#include "server/front/services/etcd/users/user_service.h"
#include "server/front/services/etcd/watch/watch_service.h"

namespace rasputin::server {

class EtcdCalls {
 public:
  EtcdCalls(PartList* parts, const FrontOptions* options, StoreId self, StorePort* store,
            FrontCounters* counters, api::Router* router, Dispatcher* dispatcher, MetaClient* meta,
            CallTable* calls, Items* items, Upkeep* upkeep, Workers* workers,
            InnerCalls* inner_calls, RevisionPins* pins);

  // The front end must run this service in each turn.
  WatchService& watches() { return watches_; }
  const WatchService& watches() const { return watches_; }
  std::vector<KeyspaceReport> ListReports() const { return keyspaces_.ListReports(); }

 private:
  Keyspaces keyspaces_;
  KeyService keys_;
  WatchService watches_;
  LeaseService leases_;
  KeyspaceReaper reaper_;
  ClusterService cluster_;
  HashService hashes_;
  UserService users_;
  SnapshotService snapshots_;
  LockService locks_;
  TransferService transfer_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ETCD_ETCD_CALLS_H_
