// Serves KeyspaceService, which describes, dumps and loads a keyspace at Rasputin's own port.
//
// That port has judged the rights already. The service keeps nothing between calls. It is
// deterministic and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_ETCD_TRANSFER_TRANSFER_SERVICE_H_
#define RASPUTIN_SERVER_FRONT_ETCD_TRANSFER_TRANSFER_SERVICE_H_

#include <memory>

#include "server/front/etcd/keys/key_service.h"
#include "server/front/etcd/link/etcd_service.h"
#include "server/front/etcd/link/keyspaces.h"

namespace rasputin::server {

// Both must outlive the service.
std::unique_ptr<EtcdService> NewTransferService(Keyspaces* keyspaces, KeyService* keys);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ETCD_TRANSFER_TRANSFER_SERVICE_H_
