// Serves the service Lease of etcd's API.
//
// The leader's replica counts the time [E-13], and keyspace_reaper.h ends the leases that are due.
// The pages of a list may show different revisions. All lists that are being gathered share one
// budget of memory [E-10]. The service is deterministic and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_ETCD_LEASES_LEASE_SERVICE_H_
#define RASPUTIN_SERVER_FRONT_ETCD_LEASES_LEASE_SERVICE_H_

#include <cstddef>
#include <cstdint>

#include "etcd/rpc.pb.h"
#include "rasputin/storage/v1/keyspace.pb.h"
#include "server/front/etcd/link/etcd_service.h"

namespace rasputin::server {

class LeaseService : public EtcdService {
 public:
  using EtcdService::EtcdService;

  Task<CallResult> LeaseGrant(KeyspaceCall call, etcdserverpb::LeaseGrantRequest request);
  Task<CallResult> LeaseRevoke(KeyspaceCall call, etcdserverpb::LeaseRevokeRequest request);
  Task<CallResult> LeaseKeepAlive(KeyspaceCall call);
  Task<CallResult> LeaseTimeToLive(KeyspaceCall call, etcdserverpb::LeaseTimeToLiveRequest request);
  Task<CallResult> LeaseLeases(KeyspaceCall call, etcdserverpb::LeaseLeasesRequest request);

 private:
  Task<CallResult> Revoke(uint64_t keyspace, storage::v1::KeyspaceLeaseChange change,
                          Instant deadline);
  // Completes the response with the keys of its lease that the caller may read.
  Task<CallResult> ListAttached(const KeyspaceCall* call,
                                etcdserverpb::LeaseTimeToLiveResponse response, Instant deadline);

  size_t listed_bytes_ = 0;  // This is the size of all lists that are being gathered.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ETCD_LEASES_LEASE_SERVICE_H_
