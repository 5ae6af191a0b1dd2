// Serves the call Watch of etcd's API. README.md has the rules.
//
// It answers through `ClientCall::completion`, so another service can watch keys by starting a call
// of its own from the CallTable. The class is deterministic and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_ETCD_WATCH_WATCH_SERVICE_H_
#define RASPUTIN_SERVER_FRONT_ETCD_WATCH_WATCH_SERVICE_H_

#include <memory>

#include "server/front/etcd/link/etcd_service.h"
#include "server/front/etcd/link/keyspaces.h"

namespace rasputin::server {

// Only Run uses a call's completion to send pages.
class WatchService : public EtcdService {};

// `keyspaces` must outlive the service.
std::unique_ptr<WatchService> NewWatchService(Keyspaces* keyspaces);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ETCD_WATCH_WATCH_SERVICE_H_
