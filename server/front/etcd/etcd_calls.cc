// See etcd_calls.h.

#include "server/front/etcd/etcd_calls.h"

namespace rasputin::server {

EtcdCalls::EtcdCalls(const FrontContext& context, Items* items, Upkeep* upkeep)
    : keyspaces_(context, items),
      keys_(context, &keyspaces_, upkeep),
      watches_(context, &keyspaces_),
      leases_(context, &keyspaces_),
      reaper_(context, &keyspaces_),
      cluster_(context, &keyspaces_),
      locks_(context, &keyspaces_, &keys_, &watches_),
      transfer_(context, &keyspaces_, &keys_) {}

}  // namespace rasputin::server
