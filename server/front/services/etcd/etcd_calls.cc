// See etcd_calls.h.

#include "server/front/services/etcd/etcd_calls.h"

namespace rasputin::server {

EtcdCalls::EtcdCalls(const FrontContext& context, Items* items, Upkeep* upkeep, Workers* workers,
                     InnerCalls* inner_calls, RevisionPins* pins)
    : keyspaces_(context, items),
      keys_(context, &keyspaces_, upkeep, pins),
      watches_(context, &keyspaces_),
      leases_(context, &keyspaces_),
      reaper_(context, &keyspaces_),
      cluster_(context, &keyspaces_, inner_calls),
      hashes_(context, &keyspaces_),
      users_(context, &keyspaces_, workers),
      snapshots_(context, &keyspaces_, pins, workers),
      locks_(context, &keyspaces_, &keys_, &watches_),
      transfer_(context, &keyspaces_, &keys_) {}

}  // namespace rasputin::server
