// Serves the services Lock and Election of etcd's API, from transactions and watches.
//
// All state that matters lies in the keys (lock_requests.h), so clients that contend by themselves
// take part too. A waiter that fails or goes away loses its key. The service is deterministic and
// not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_ETCD_LOCKS_LOCK_SERVICE_H_
#define RASPUTIN_SERVER_FRONT_ETCD_LOCKS_LOCK_SERVICE_H_

#include <memory>

#include "server/front/etcd/keys/key_service.h"
#include "server/front/etcd/link/etcd_service.h"
#include "server/front/etcd/link/keyspaces.h"
#include "server/front/etcd/watch/watch_service.h"

namespace rasputin::server {

// All three must outlive the service.
std::unique_ptr<EtcdService> NewLockService(Keyspaces* keyspaces, KeyService* keys,
                                            WatchService* watches);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ETCD_LOCKS_LOCK_SERVICE_H_
