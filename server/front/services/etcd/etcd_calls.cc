// See etcd_calls.h.

#include "server/front/services/etcd/etcd_calls.h"

namespace rasputin::server {

EtcdCalls::EtcdCalls(PartList* parts, const FrontOptions* options, StoreId self, StorePort* store,
                     FrontCounters* counters, api::Router* router, Dispatcher* dispatcher,
                     MetaClient* meta, CallTable* calls, Items* items, Upkeep* upkeep,
                     Workers* workers, InnerCalls* inner_calls, RevisionPins* pins)
    : keyspaces_(parts, options, store, router, dispatcher, meta, calls, items),
      keys_(parts, options, store, router, dispatcher, calls, &keyspaces_, upkeep, pins),
      watches_(parts, options, counters, router, dispatcher, calls, &keyspaces_),
      leases_(parts, calls, &keyspaces_),
      reaper_(parts, self, store, &keyspaces_),
      cluster_(parts, store, router, dispatcher, meta, calls, &keyspaces_, inner_calls),
      hashes_(parts, store, router, dispatcher, calls, &keyspaces_),
      users_(parts, options, store, calls, &keyspaces_, workers),
      snapshots_(parts, options, calls, &keyspaces_, pins, workers),
      locks_(parts, calls, &keyspaces_, &keys_, &watches_),
      transfer_(parts, options, router, meta, calls, &keyspaces_, &keys_) {}

}  // namespace rasputin::server
