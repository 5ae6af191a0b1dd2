// Makes the response to a transaction from its decision, and reads from history what that lacks.
//
// Puts and deletions without `prev_kv` need no read [E-7]. So their response is complete as soon
// as the decision is there, and takes no task. The class is deterministic and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ETCD_KEYS_TXN_RESPONDER_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ETCD_KEYS_TXN_RESPONDER_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "etcd/rpc.pb.h"
#include "rasputin/storage/v1/keyspace.pb.h"
#include "server/front/routing/budget_queue.h"
#include "server/front/services/etcd/keys/key_reads.h"
#include "server/front/services/etcd/keys/range_listing.h"
#include "server/front/services/etcd/keys/txn_changes.h"
#include "server/front/services/etcd/link/keyspaces.h"

namespace rasputin::server {

class TxnResponder {
 public:
  enum class Form : uint8_t {
    kTransaction,
    kLoneOperation,  // The response is that of the only operation, with a whole header.
  };

  // The request must have passed CheckEtcdTxn.
  TxnResponder(KeyReads* reads, const KeyCall& call, etcdserverpb::TxnRequest request, Form form)
      : reads_(reads), call_(call), request_(std::move(request)), form_(form) {}

  // Takes a decision, which replaces any earlier one.
  void Begin(KeyspaceReply<storage::v1::KeyspaceDecision> reply);
  // Makes the reads that are needed, sends a large response in parts, and returns the result.
  Task<CallResult> Complete();

  const KeyCall& call() const { return call_; }
  const etcdserverpb::TxnRequest& request() const { return request_; }
  // After Begin, this returns whether the result may be taken without Complete.
  bool is_complete() const { return listing_steps_.empty(); }
  CallResult TakeResult() { return std::move(result_); }
  // The responder keeps this share for the request's memory, unless its client stops reading.
  BudgetQueue::Share& share() { return share_; }

 private:
  // The response to one operation on the path. That of a transaction stands before its own ones.
  struct Step {
    uint32_t kind = 0;  // The response has this number in ResponseOp.
    size_t parent = 0;  // The first step is the whole transaction, and has none.
    std::string head;   // These fields come before any keys or responses.
    const etcdserverpb::RequestOp* listed = nullptr;  // The operation, if it lists keys.
    uint64_t bytes = 0;                               // Frame sets the size of the response.
  };

  // Adds the steps of a transaction whose own step is the last so far.
  void Enter(const etcdserverpb::TxnRequest& txn);
  // Fills in the last step.
  void Answer(const etcdserverpb::RequestOp& operation);
  std::string OperationHeader(bool changed) const;
  // Returns the listing of a step, which sees the keys as its operation has.
  RangeListing NewListing(size_t index);
  // Returns the bytes before each list, and those behind the last.
  std::vector<std::string> Frame(const std::vector<ListedKeys>& lists);

  KeyReads* const reads_;
  const KeyCall call_;
  const etcdserverpb::TxnRequest request_;
  const Form form_;
  BudgetQueue::Share share_;

  storage::v1::KeyspaceDecision decision_;
  int entered_ = 0;    // This many elements of the decision's path are used.
  int deletions_ = 0;  // This many of its numbers of deleted keys are used.
  absl::InlinedVector<Step, 2> steps_;
  std::vector<size_t> listing_steps_;  // It has the step of each list.
  TxnChanges changes_;
  CallResult result_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ETCD_KEYS_TXN_RESPONDER_H_
