// Serves LeaseService [T-25].
//
// It is not responsible for attaching keys (txn_calls.h), nor for leases that expire
// (server/front/client_leases). It is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_LEASES_CLIENT_LEASE_CALLS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_LEASES_CLIENT_LEASE_CALLS_H_

#include <cstdint>
#include <string>

#include "api/route/router.h"
#include "rasputin/lease/v1/lease.pb.h"
#include "server/front/calls/call_status.h"
#include "server/front/calls/call_table.h"
#include "server/front/client_leases/lease_ranges.h"
#include "server/front/client_leases/lease_sweeper.h"
#include "server/front/routing/front_part.h"
#include "server/front/services/leases/client_lease_ids.h"

namespace rasputin::server {

// Returns the error for a caller who names the lease of another user.
CallResult RefuseForeignLease();
// Returns success if LeaseRanges::Ask has found a living lease of the caller, and else the error.
CallResult JudgeLease(const AnswerOr<LeaseRanges::Result>& lease, const api::Router& router);

class ClientLeaseCalls : public FrontPart {
 public:
  ClientLeaseCalls(PartList* parts, const FrontOptions* options, FrontCounters* counters,
                   api::Router* router, Dispatcher* dispatcher, MetaClient* meta, CallTable* calls,
                   ClientLeaseIds* ids, LeaseRanges* ranges, LeaseSweeper* sweeper)
      : FrontPart(parts),
        options_(options),
        counters_(counters),
        router_(router),
        dispatcher_(dispatcher),
        meta_(meta),
        calls_(calls),
        ids_(ids),
        ranges_(ranges),
        sweeper_(sweeper) {}

  Task<CallResult> Grant(OpenCall call, lease::v1::GrantRequest request);
  Task<CallResult> KeepAlive(OpenCall call, lease::v1::KeepAliveRequest request);
  Task<CallResult> Revoke(OpenCall call, lease::v1::RevokeRequest request);
  Task<CallResult> Get(OpenCall call, lease::v1::GetRequest request);
  Task<CallResult> List(OpenCall call, lease::v1::ListRequest request);

 private:
  // Says how far an attempt to revoke a lease has come.
  enum class Revocation : uint8_t { kFailed, kForeign, kKeysRemain, kComplete };

  // Checks the id, and returns the caller's read about the lease.
  Task<RefusalOr<storage::v1::ClientLeaseRead>> PrepareRead(OpenCall call,
                                                            storage::v1::ClientLeaseRead::Kind kind,
                                                            uint64_t lease_id);
  // Grants and revocations consist of steps with their own deadlines. This ends such a call at its
  // deadline with an unknown outcome. `message` is a string literal.
  Task<CallResult> EndAtDeadline(Task<CallResult> steps, Instant deadline, const char* message);
  Task<CallResult> GrantUntilDone(storage::v1::ClientLeaseGrant grant, Instant deadline);
  Task<CallResult> RevokeUntilDone(storage::v1::ClientLeaseRead read, Instant deadline);
  Task<Revocation> TryToRevoke(storage::v1::ClientLeaseRead read, Instant deadline);
  // Refuses a caller who may not write all keys of the lease, and so must neither keep nor delete
  // them.
  Task<CallResult> CheckWritable(OpenCall call, uint64_t lease_id);
  // Adds a page of the lease's keys that the caller may see. The token of a page is its first key.
  Task<RangeAnswer> ListKeys(OpenCall call, lease::v1::GetRequest request,
                             lease::v1::GetResponse* response);
  // The name of a dropped collection is empty.
  Task<AnswerOr<type::v1::Collection>> FindCollection(uint64_t collection_id, Instant deadline);

  const FrontOptions* const options_;
  FrontCounters* const counters_;
  api::Router* const router_;
  Dispatcher* const dispatcher_;
  MetaClient* const meta_;
  CallTable* const calls_;
  ClientLeaseIds* const ids_;
  LeaseRanges* const ranges_;
  LeaseSweeper* const sweeper_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_LEASES_CLIENT_LEASE_CALLS_H_
