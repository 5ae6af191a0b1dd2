// Serves LockService [T-29], by the calls that a client could make itself.
//
// All state lies in keys, so any node can go on where another has stopped. A call holds nothing
// besides its inner calls, and ends with them. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_LOCKS_LOCK_CALLS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_LOCKS_LOCK_CALLS_H_

#include "rasputin/lock/v1/lock.pb.h"
#include "server/front/calls/call_table.h"
#include "server/front/calls/inner_calls.h"
#include "server/front/calls/items.h"
#include "server/front/client_leases/lease_ranges.h"
#include "server/front/routing/front_part.h"

namespace rasputin::server {

class LockCalls : public FrontPart {
 public:
  LockCalls(PartList* parts, const FrontOptions* options, StorePort* store, api::Router* router,
            CallTable* calls, Items* items, InnerCalls* inner, LeaseRanges* leases)
      : FrontPart(parts),
        options_(options),
        store_(store),
        router_(router),
        calls_(calls),
        items_(items),
        inner_(inner),
        leases_(leases) {}

  Task<CallResult> Acquire(OpenCall call, lock::v1::AcquireRequest request);
  Task<CallResult> Release(OpenCall call, lock::v1::ReleaseRequest request);

 private:
  class Contender;

  // Returns success if the request is valid, and its collection holds keys and values.
  Task<CallResult> Check(const lock::v1::AcquireRequest* request, Instant deadline);

  const FrontOptions* const options_;
  StorePort* const store_;
  api::Router* const router_;
  CallTable* const calls_;
  Items* const items_;
  InnerCalls* const inner_;
  LeaseRanges* const leases_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_LOCKS_LOCK_CALLS_H_
