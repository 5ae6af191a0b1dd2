// Serves the service KV of etcd's API: ranges, puts, deletions, transactions and compactions.
//
// It checks a request, has the keyspace decide it, and reads the answer from history [E-7]. The
// class is deterministic and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ETCD_KEYS_KEY_SERVICE_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ETCD_KEYS_KEY_SERVICE_H_

#include <cstddef>
#include <memory>
#include <optional>

#include "etcd/rpc.pb.h"
#include "server/front/calls/upkeep.h"
#include "server/front/routing/budget_queue.h"
#include "server/front/routing/revision_pins.h"
#include "server/front/services/etcd/keys/key_checks.h"
#include "server/front/services/etcd/keys/key_reads.h"
#include "server/front/services/etcd/keys/keyspace_compactor.h"
#include "server/front/services/etcd/keys/range_listing.h"
#include "server/front/services/etcd/keys/request_budgets.h"
#include "server/front/services/etcd/keys/txn_combiner.h"
#include "server/front/services/etcd/keys/txn_responder.h"
#include "server/front/services/etcd/link/etcd_service.h"
#include "server/front/services/etcd/link/keyspaces.h"

namespace rasputin::server {

// The write of another service is repeated until its deadline, but at most for this long.
inline constexpr Duration kPatientWriteDuration = 4 * kEtcdCallDuration;

class KeyService : public EtcdService {
 public:
  // Gives `upkeep` the job that compacts by age and sweeps [E-11].
  KeyService(PartList* parts, const FrontOptions* options, StorePort* store, api::Router* router,
             Dispatcher* dispatcher, CallTable* calls, Keyspaces* keyspaces, Upkeep* upkeep,
             RevisionPins* pins);

  // A write or a range of one page takes one step. A task takes over only if more is needed.
  void Range(const ClockReading& now, OpenCall call, const Collection& keyspace);
  void RangeStream(const ClockReading& now, OpenCall call, const Collection& keyspace);
  void Put(const ClockReading& now, OpenCall call, const Collection& keyspace);
  void DeleteRange(const ClockReading& now, OpenCall call, const Collection& keyspace);
  void Txn(const ClockReading& now, OpenCall call, const Collection& keyspace);
  void Compact(const ClockReading& now, OpenCall call, const Collection& keyspace);

  // Executes a transaction as the call Txn does, for the caller of the open call `id` and with his
  // permissions. It leaves that call open. If the call has gone before the task begins, it is
  // refused.
  Task<KeyspaceReply<etcdserverpb::TxnResponse>> Transact(CallId id, Collection keyspace,
                                                          etcdserverpb::TxnRequest request,
                                                          Instant deadline);

 private:
  using DecisionReply = KeyspaceReply<storage::v1::KeyspaceDecision>;

  // A range whose first page is being read.
  struct BegunRange {
    KeyCall call;
    RangeListing listing;
    BudgetQueue::Share share;
  };
  // What a put, a deletion or a transaction has from its budget.
  struct Admitted {
    BudgetQueue::Share share;
    bool is_long = false;  // See RequestBudgets::Demand.
    Instant deadline;  // It counts from the arrival, so that all who wait fail without a leader.
  };

  // These three finish the call and return false if they refuse its request.
  bool CheckSize(const OpenCall& call, const Collection& keyspace);
  bool Parse(const OpenCall& call, google::protobuf::Message* request);
  bool ParseRange(const OpenCall& call, const Collection& keyspace,
                  etcdserverpb::RangeRequest* request);
  void Refuse(CallId id, EtcdError error) { calls_->Finish(id, EtcdRefusal(error)); }

  RangeListing NewListing(uint64_t keyspace, const etcdserverpb::RangeRequest& request,
                          size_t /*index*/);
  Task<CallResult> List(std::shared_ptr<BegunRange> begun);
  Task<CallResult> Stream(KeyCall call, etcdserverpb::RangeRequest request);

  // These are the steps of a put, a deletion or a transaction.
  void Enqueue(const ClockReading& now, OpenCall call, const Collection& keyspace);
  Task<> AwaitShare(OpenCall call, RequestBudgets::Demand demand, Instant deadline);
  void Execute(const ClockReading& now, const OpenCall& call, const Collection& keyspace,
               Admitted admitted);
  // Serves a transaction without writes. It begins anew if a sweep ends one of its reads.
  Task<CallResult> RespondToReads(std::shared_ptr<TxnResponder> responder);
  Task<DecisionReply> DecideByCommand(const TxnResponder* responder, Collection keyspace,
                                      EtcdTxnTraits traits, Instant deadline);

  std::optional<EtcdError> Judge(CallId id, const Collection& keyspace,
                                 const etcdserverpb::TxnRequest& txn, size_t bytes,
                                 EtcdTxnTraits* traits) const;
  bool MayExecute(CallId id, const Collection& keyspace, const etcdserverpb::TxnRequest& txn) const;

  KeyReads reads_;
  RequestBudgets budgets_{scheduler_};
  TxnCombiner combiner_;
  KeyspaceCompactor compactor_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ETCD_KEYS_KEY_SERVICE_H_
