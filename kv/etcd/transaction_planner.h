// Decides one of etcd's transactions: its path, its refusal, and the changes that it makes.
//
// It only reads, so a refused transaction changes nothing. All comparisons and checks see the state
// before the transaction. Errors stay in the rows. The class is deterministic and not thread-safe.

#ifndef RASPUTIN_KV_ETCD_TRANSACTION_PLANNER_H_
#define RASPUTIN_KV_ETCD_TRANSACTION_PLANNER_H_

#include <algorithm>
#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "absl/functional/function_ref.h"
#include "absl/strings/string_view.h"
#include "etcd/rpc.pb.h"
#include "kv/etcd/keyspace_rows.h"
#include "kv/etcd/keyspace_users_judge.h"
#include "rasputin/storage/v1/keyspace.pb.h"

namespace rasputin::kv {

// An amount of work. Whether a command is refused depends on it, so it counts nothing in which
// replicas may differ, and a change of the limits needs a new cluster version.
struct KeyspaceWork {
  int64_t keys = 0;   // The keys that are compared or deleted.
  int64_t rows = 0;   // The key rows that are passed. A get or a seek counts as several.
  int64_t bytes = 0;  // The size of the keys and values that are read.
};
inline constexpr KeyspaceWork kKeyspaceWorkMax = {50'000, 500'000, 64 << 20};

class TransactionPlanner {
 public:
  struct Change {
    const std::string& key() const { return put == nullptr ? deleted_key : put->key(); }

    const etcdserverpb::PutRequest* put;  // It is null for a deletion.
    std::string deleted_key;
    KeyspaceKeyRow old;
  };

  // Serves the `transactions` of one command. They share `work_max`, but each may use an
  // equal share of it even after the others have used it up. So a command does at most twice that
  // work.
  TransactionPlanner(KeyspaceRows* rows, int transactions, const KeyspaceWork& work_max)
      : rows_(rows), transactions_(transactions), work_max_(work_max) {}

  // Sets all fields of the empty `decision` but `changed`. `request` must outlive changes().
  void Plan(const etcdserverpb::TxnRequest& request, const storage::v1::KeyspaceCaller& caller,
            const KeyspaceStateRow& state, storage::v1::KeyspaceDecision* decision);
  // Returns the changes of the last plan in their order. A refused one has none.
  const std::vector<Change>& changes() const { return changes_; }
  // Returns whether the last plan has used up its work.
  bool IsSpent() const { return std::min({left_.keys, left_.rows, left_.bytes}) < 0; }

 private:
  using KeyVisitor = absl::FunctionRef<bool(absl::string_view key, const KeyspaceKeyRow& row)>;

  // Returns false, and refuses the transaction, if its work is used up.
  bool Spend(int64_t keys, int64_t rows, uint64_t bytes);
  void Refuse(storage::v1::KeyspaceRefusal refusal);
  bool GoesOn() const;
  // Visits the living keys of etcd's `key` and `range_end`, until `visit` returns false.
  void ForEachKey(const std::string& key, const std::string& range_end, KeyVisitor visit);
  bool HoldsFor(const etcdserverpb::Compare& compare, absl::string_view key,
                const KeyspaceKeyRow& row);
  bool Holds(const etcdserverpb::Compare& compare);
  void ChoosePath(const etcdserverpb::TxnRequest& request, storage::v1::KeyspaceDecision* decision);
  void PlanPut(const etcdserverpb::PutRequest& put, KeyspaceJudge* judge);
  uint64_t PlanDeletion(const etcdserverpb::DeleteRangeRequest& deletion);

  KeyspaceRows* const rows_;
  const int transactions_;
  const KeyspaceWork work_max_;
  KeyspaceWork spent_;  // By all transactions so far.
  // The rest belongs to one transaction.
  KeyspaceWork left_;
  uint64_t revision_ = 0;  // The transaction begins at it.
  storage::v1::KeyspaceRefusal refusal_ = storage::v1::KEYSPACE_REFUSAL_UNSPECIFIED;
  std::vector<const etcdserverpb::RequestOp*> path_;
  std::vector<Change> changes_;
  // These two are only filled if the path has several operations.
  std::set<absl::string_view> put_keys_;
  absl::flat_hash_set<std::string> deleted_keys_;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ETCD_TRANSACTION_PLANNER_H_
