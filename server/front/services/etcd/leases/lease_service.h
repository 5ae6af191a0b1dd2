// Serves the service Lease of etcd's API.
//
// The leader's replica counts the time [E-13], and keyspace_reaper.h ends the leases that are due.
// The pages of a list may show different revisions. Changes and long lists wait in a queue
// [E-10]. The service is deterministic and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ETCD_LEASES_LEASE_SERVICE_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ETCD_LEASES_LEASE_SERVICE_H_

#include <cstdint>
#include <map>

#include "etcd/rpc.pb.h"
#include "rasputin/storage/v1/keyspace.pb.h"
#include "server/front/routing/budget_queue.h"
#include "server/front/services/etcd/link/etcd_service.h"

namespace rasputin::server {

class LeaseService : public EtcdService {
 public:
  LeaseService(PartList* parts, CallTable* calls, Keyspaces* keyspaces);

  Task<CallResult> LeaseGrant(KeyspaceCall call, etcdserverpb::LeaseGrantRequest request);
  Task<CallResult> LeaseRevoke(KeyspaceCall call, etcdserverpb::LeaseRevokeRequest request);
  Task<CallResult> LeaseKeepAlive(KeyspaceCall call);
  Task<CallResult> LeaseTimeToLive(KeyspaceCall call, etcdserverpb::LeaseTimeToLiveRequest request);
  Task<CallResult> LeaseLeases(KeyspaceCall call, etcdserverpb::LeaseLeasesRequest request);

 private:
  Task<BudgetQueue::Share> AwaitShareToChange(const KeyspaceCall& call);
  // Completes the response with the keys of its lease.
  Task<CallResult> ListAttached(const KeyspaceCall* call,
                                etcdserverpb::LeaseTimeToLiveResponse response);

  std::map<uint64_t, BudgetQueue> changes_;  // The key is the keyspace.
  BudgetQueue listings_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ETCD_LEASES_LEASE_SERVICE_H_
