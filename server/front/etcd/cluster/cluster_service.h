// Serves MemberList, Status, Alarm and Defragment of etcd's API.
//
// These calls change nothing. Unless a request asks for more, a node with a replica answers without
// the leader. The service is deterministic and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_ETCD_CLUSTER_CLUSTER_SERVICE_H_
#define RASPUTIN_SERVER_FRONT_ETCD_CLUSTER_CLUSTER_SERVICE_H_

#include <memory>

#include "server/front/etcd/link/etcd_service.h"
#include "server/front/etcd/link/keyspaces.h"

namespace rasputin::server {

// `keyspaces` must outlive the service.
std::unique_ptr<EtcdService> NewClusterService(Keyspaces* keyspaces);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ETCD_CLUSTER_CLUSTER_SERVICE_H_
