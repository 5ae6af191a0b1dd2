// Serves the service Lease of etcd's API, and ends the leases of the keyspaces that this store
// leads.
//
// The leader's replica counts the time [E-13]. The service is deterministic and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_ETCD_LEASES_LEASE_SERVICE_H_
#define RASPUTIN_SERVER_FRONT_ETCD_LEASES_LEASE_SERVICE_H_

#include <memory>

#include "server/front/etcd/link/etcd_service.h"
#include "server/front/etcd/link/keyspaces.h"

namespace rasputin::server {

// `keyspaces` must outlive the service.
std::unique_ptr<EtcdService> NewLeaseService(Keyspaces* keyspaces);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ETCD_LEASES_LEASE_SERVICE_H_
