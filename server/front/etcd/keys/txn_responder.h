// Makes the response to a transaction from its decision, and reads from history what that lacks.
//
// Puts and deletions without `prev_kv` need no read [E-7]. So their response is complete as soon
// as the decision is there, and takes no task. The class is deterministic and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_ETCD_KEYS_TXN_RESPONDER_H_
#define RASPUTIN_SERVER_FRONT_ETCD_KEYS_TXN_RESPONDER_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/container/inlined_vector.h"
#include "absl/strings/cord.h"
#include "etcd/rpc.pb.h"
#include "rasputin/storage/v1/keyspace.pb.h"
#include "server/front/etcd/keys/key_reads.h"
#include "server/front/etcd/keys/range_listing.h"
#include "server/front/etcd/link/keyspaces.h"

namespace rasputin::server {

// Returns the encoded first field of a response, which is its whole header.
std::string EtcdHeaderField(const Keyspaces& keyspaces, uint64_t keyspace, uint64_t revision);

class TxnResponder {
 public:
  enum class Form : uint8_t {
    kTransaction,
    kLoneOperation,  // The response is that of the only operation, with a whole header.
  };

  // The request must have passed CheckEtcdTxn.
  TxnResponder(KeyReads* reads, const KeyCall& call, etcdserverpb::TxnRequest request, Form form)
      : reads_(reads), call_(call), request_(std::move(request)), form_(form) {}

  // Takes the decision, and answers the operations up to the first one that needs a read.
  void Begin(KeyspaceReply<storage::v1::KeyspaceDecision> reply);
  // Makes the reads that are still needed, and returns the result.
  Task<CallResult> Complete();
  // Has a transaction without writes decided by a read, and then does both of the above. It begins
  // anew if a sweep ends one of its reads.
  Task<CallResult> DecideByRead();

  const KeyCall& call() const { return call_; }
  const etcdserverpb::TxnRequest& request() const { return request_; }
  // After Begin, this returns whether the result may be taken without Complete.
  bool is_complete() const { return !awaited_.has_value(); }
  CallResult TakeResult() { return std::move(result_); }

 private:
  // A transaction on the path whose response is not complete.
  struct Level {
    const google::protobuf::RepeatedPtrField<etcdserverpb::RequestOp>* operations = nullptr;
    int next = 0;
    absl::Cord response;
  };
  // An operation whose response consists of `head` and of the keys that are still to be read.
  struct Awaited {
    uint32_t kind = 0;  // The response has this number in ResponseOp.
    std::string head;
    std::unique_ptr<RangeListing> listing;
  };

  void Enter(const etcdserverpb::TxnRequest& txn, absl::string_view header);
  // Answers operations, until one is awaited or the result is complete.
  void Advance();
  void AnswerPut(const etcdserverpb::PutRequest& put);
  void AnswerDeletion(const etcdserverpb::DeleteRangeRequest& deletion);
  // Makes the current operation await some keys, as it sees them.
  void AwaitKeys(etcdserverpb::RangeRequest range, uint32_t kind, std::string head);
  std::string OperationHeader(bool changed) const;
  void AddResponse(uint32_t kind, absl::Cord response);

  KeyReads* const reads_;
  const KeyCall call_;
  const etcdserverpb::TxnRequest request_;
  const Form form_;

  storage::v1::KeyspaceDecision decision_;
  int entered_ = 0;    // So many elements of the decision's path are used.
  int deletions_ = 0;  // So many of its numbers of deleted keys are used.
  absl::InlinedVector<Level, 1> levels_;
  // The key and the range end of each earlier operation that has changed something.
  absl::InlinedVector<std::pair<absl::string_view, absl::string_view>, 1> changed_;
  std::optional<Awaited> awaited_;
  CallResult result_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ETCD_KEYS_TXN_RESPONDER_H_
