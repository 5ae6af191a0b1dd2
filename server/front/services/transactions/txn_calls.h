// Serves TxnService.Commit: it checks the request, finds its collections and hands it to the
// coordinator.
//
// A cancelled call begins no further attempt, but the running one is decided and cleaned up. The
// class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_TRANSACTIONS_TXN_CALLS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_TRANSACTIONS_TXN_CALLS_H_

#include <string>

#include "absl/strings/cord.h"
#include "server/front/calls/call_status.h"
#include "server/front/calls/call_table.h"
#include "server/front/history/real_time_order.h"
#include "server/front/routing/front_part.h"
#include "server/front/services/transactions/txn_request.h"
#include "server/front/transactions/coordinator.h"

namespace rasputin::server {

class IdempotencyKeys;
struct KeyedCommit;
class LeaseRanges;
class TicketCalls;

// The fields that were taken out of a request; see kv::ParsedCommitFields.
struct CommitFields {
  bool keep_expiry = false;
  std::string idempotency_key;
};

class TxnCalls : public FrontPart {
 public:
  TxnCalls(PartList* parts, const FrontOptions* options, api::Router* router, MetaClient* meta,
           CallTable* calls, Coordinator* coordinator, RealTimeOrder* order, LeaseRanges* leases,
           TicketCalls* tickets, IdempotencyKeys* keys)
      : FrontPart(parts),
        options_(options),
        router_(router),
        meta_(meta),
        calls_(calls),
        coordinator_(coordinator),
        order_(order),
        leases_(leases),
        tickets_(tickets),
        keys_(keys) {}

  Task<CallResult> Commit(OpenCall call);
  // These carry out a valid request as a commit, because it names a client lease [T-25] or had
  // `more` fields.
  Task<CallResult> Set(OpenCall call, CommitFields more);
  Task<CallResult> Cas(OpenCall call, CommitFields more);
  Task<CallResult> Delete(OpenCall call, CommitFields more);

 private:
  // `keyed` is null unless the request has an idempotency key.
  Task<CallResult> CarryOut(OpenCall call, TxnRequest* parsed, KeyedCommit* keyed);
  // Holds the answer back for a call that was turned away, if many others were [T-109].
  void PaceRefusal(const OpenCall& call);
  // Finds the ids of the collections. The value says whether one has real-time order [T-26].
  Task<RefusalOr<bool>> FindCollections(TxnRequest* request, Instant deadline);
  // Adds what a transaction needs to run again after a failed comparison [T-67].
  void OfferQueue(const TxnRequest& request, const storage::v1::TxnComparison& failed,
                  const storage::v1::TxnTurn& ticket, absl::Cord* response) const;

  const FrontOptions* const options_;
  api::Router* const router_;
  MetaClient* const meta_;
  CallTable* const calls_;
  Coordinator* const coordinator_;
  RealTimeOrder* const order_;
  LeaseRanges* const leases_;
  TicketCalls* const tickets_;
  IdempotencyKeys* const keys_;
  Instant next_refusal_ = Instant::min();
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_TRANSACTIONS_TXN_CALLS_H_
