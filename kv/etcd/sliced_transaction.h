// Decides and executes one transaction of any size in slices [E-19].
//
// It first only reads, until it knows its path and that nothing refuses it. Then it makes the
// changes. Both see the keys at the current revision, so they may begin anew over their own edits.
// The result and the rows are those of TransactionPlanner. Memory grows with the request, and not
// with the keys. The class is deterministic and not thread-safe.

#ifndef RASPUTIN_KV_ETCD_SLICED_TRANSACTION_H_
#define RASPUTIN_KV_ETCD_SLICED_TRANSACTION_H_

#include <cstddef>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "etcd/rpc.pb.h"
#include "kv/etcd/keyspace_bodies.h"
#include "kv/etcd/keyspace_rows.h"
#include "kv/etcd/keyspace_users_judge.h"
#include "kv/etcd/sliced_command.h"
#include "rasputin/storage/v1/keyspace.pb.h"

namespace rasputin::kv {

class SlicedTransaction final : public SlicedCommand {
 public:
  // `write` must have one transaction. The object is of no use if the writer's rows fail.
  SlicedTransaction(std::unique_ptr<ParsedKeyspaceWrite> write, KeyspaceWriter* writer);

  std::optional<storage::v1::KeyspaceResult> Advance(SliceAllowance* allowance,
                                                     KeyspaceWriter* writer) override;

 private:
  // A transaction on the path that is not decided to its end.
  struct Level {
    const etcdserverpb::TxnRequest* request;
    const google::protobuf::RepeatedPtrField<etcdserverpb::RequestOp>* branch = nullptr;
    int next = 0;  // This is a comparison, or an operation once the branch is chosen.
  };
  // A put, or the deletion of the keys [start, end) that no earlier deletion covers.
  struct Step {
    const etcdserverpb::PutRequest* put = nullptr;
    KeyspaceKeyRow old;
    std::string start;
    std::string end;  // If it is empty, it lies above all keys.
    int deletion = 0;
  };

  // These take one step of the decision. If the rows fail, they change nothing.
  void Decide(SliceAllowance* allowance, KeyspaceJudge* judge, KeyspaceWriter* writer);
  void Compare(Level* level, SliceAllowance* allowance, KeyspaceRows* rows);
  void PlanPut(const etcdserverpb::PutRequest& put, KeyspaceJudge* judge, KeyspaceRows* rows);
  void PlanDeletion(const etcdserverpb::DeleteRangeRequest& deletion);
  void Choose(Level* level, bool holds);
  void Refuse(storage::v1::KeyspaceRefusal refusal);
  bool IsCovered(const std::string& key) const;
  void Change(SliceAllowance* allowance, KeyspaceWriter* writer);

  const std::unique_ptr<ParsedKeyspaceWrite> write_;
  storage::v1::KeyspaceCaller caller_;
  storage::v1::KeyspaceDecision decision_;
  std::vector<Level> levels_;  // It is empty once the transaction is decided.
  std::set<absl::string_view> put_keys_;
  // The starts and ends of disjoint intervals that hold all deletions so far.
  std::map<std::string, std::string> covered_;
  std::vector<Step> steps_;
  size_t next_step_ = 0;
  // The present comparison or deletion goes on at this engine key, unless it is empty.
  std::string resume_;
  bool has_compared_key_ = false;  // The present comparison has found a key.
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ETCD_SLICED_TRANSACTION_H_
