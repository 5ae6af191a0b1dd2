// Serves TxnService.Commit: it checks the request, finds its collections and hands it to the
// coordinator.
//
// A cancelled call begins no further attempt, but the running one is decided and cleaned up. The
// class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_CALLS_TXN_CALLS_H_
#define RASPUTIN_SERVER_FRONT_CALLS_TXN_CALLS_H_

#include <functional>
#include <memory>
#include <string>

#include "absl/strings/cord.h"
#include "server/front/calls/call_table.h"
#include "server/front/directory/cluster_version.h"
#include "server/front/directory/meta_client.h"
#include "server/front/history/real_time_order.h"
#include "server/front/transactions/coordinator.h"

namespace rasputin::server {

class LeaseRanges;
class TurnCalls;

class TxnCalls {
 public:
  // All pointers must outlive the object.
  TxnCalls(const FrontOptions* options, CallTable* calls, MetaClient* meta,
           ClusterVersion* cluster_version, Coordinator* coordinator, RealTimeOrder* order,
           LeaseRanges* leases, TurnCalls* turns, const client::Router* router)
      : options_(options),
        calls_(calls),
        meta_(meta),
        cluster_version_(cluster_version),
        coordinator_(coordinator),
        order_(order),
        leases_(leases),
        turns_(turns),
        router_(router) {}

  void Commit(const ClockReading& now, CallId id, const absl::Cord& request, Instant deadline);
  // These carry out a valid request as a commit, because it names a client lease [T-25].
  void Set(const ClockReading& now, CallId id, const absl::Cord& request, Instant deadline);
  void Cas(const ClockReading& now, CallId id, const absl::Cord& request, Instant deadline);

 private:
  struct Call;
  // Turns an encoded CommitResponse into the response that the client expects. It may be null.
  using Convert = std::function<std::string(const absl::Cord& committed)>;

  void Begin(const ClockReading& now, CallId id, const absl::Cord& request, Instant deadline,
             Convert convert);
  // Finds the ids of the collections that have none yet, and then sends the transaction.
  void FindCollections(const ClockReading& now, const std::shared_ptr<Call>& call);
  // Takes the next collection's id. Returns false if it has refused the call instead.
  bool TakeCollection(const type::v1::Collection& collection, Call* call);
  void AttachAndSend(const ClockReading& now, const std::shared_ptr<Call>& call);
  void Send(const ClockReading& now, const std::shared_ptr<Call>& call);
  // Adds the `queue` of a full key to an encoded CommitResponse [T-67].
  void OfferQueue(const Call& call, const std::string& key, absl::Cord* response) const;
  void Answer(const ClockReading& now, const Call& call, const RangeAnswer& answer);

  const FrontOptions* const options_;
  CallTable* const calls_;
  MetaClient* const meta_;
  ClusterVersion* const cluster_version_;
  Coordinator* const coordinator_;
  RealTimeOrder* const order_;
  LeaseRanges* const leases_;
  TurnCalls* const turns_;
  const client::Router* const router_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CALLS_TXN_CALLS_H_
