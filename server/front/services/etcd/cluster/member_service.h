// The base class of the services that show a node as a member of etcd's cluster.
//
// Only a node's first store serves keyspaces, but the node's replica may be on a sibling. The class
// is deterministic and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ETCD_CLUSTER_MEMBER_SERVICE_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ETCD_CLUSTER_MEMBER_SERVICE_H_

#include <cstdint>
#include <optional>

#include "server/front/services/etcd/link/etcd_service.h"

namespace rasputin::server {

class MemberService : public EtcdService {
 public:
  MemberService(PartList* parts, StorePort* store, api::Router* router, Dispatcher* dispatcher,
                CallTable* calls, Keyspaces* keyspaces)
      : EtcdService(parts, calls, keyspaces),
        store_(store),
        router_(router),
        dispatcher_(dispatcher) {}

 protected:
  struct NodeReplica {
    StoreId store;
    range::RangeDescriptor descriptor;
    StoreId leader_store;  // It is not set if no leader is known.
    uint64_t committed_index = 0;
    uint64_t applied_index = 0;
    bool halted = false;
  };

  // Returns nothing if this node has no replica of the range, or has it on a silent store.
  Task<std::optional<NodeReplica>> FindNodeReplica(RangeId id, Instant deadline);

  StorePort* const store_;
  api::Router* const router_;
  Dispatcher* const dispatcher_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ETCD_CLUSTER_MEMBER_SERVICE_H_
