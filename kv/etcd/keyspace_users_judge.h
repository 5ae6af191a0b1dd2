// Judges, inside the keyspace, what a node cannot know about its caller: whether the caller's
// permissions still stand [E-31], and whether the caller may use a lease [E-15].
//
// It only reads, and errors stay in the rows. The class is deterministic and not thread-safe.

#ifndef RASPUTIN_KV_ETCD_KEYSPACE_USERS_JUDGE_H_
#define RASPUTIN_KV_ETCD_KEYSPACE_USERS_JUDGE_H_

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "absl/status/statusor.h"
#include "etcd/rpc.pb.h"
#include "kv/engine/engine.h"
#include "kv/etcd/keyspace_rows.h"
#include "kv/etcd/keyspace_users_rows.h"
#include "kv/range_state/range_scope.h"
#include "rasputin/storage/v1/keyspace.pb.h"

namespace rasputin::kv {

// Each method returns a refusal, or KEYSPACE_REFUSAL_UNSPECIFIED.
class KeyspaceJudge {
 public:
  using Refusal = storage::v1::KeyspaceRefusal;

  // All arguments must outlive the judge.
  KeyspaceJudge(KeyspaceRows* rows, const KeyspaceStateRow& state,
                const storage::v1::KeyspaceCaller& caller)
      : rows_(rows), users_(rows), state_(state), caller_(caller) {}

  // Refuses an etcd user whose record or roles have changed since the call was judged. It reads no
  // row as long as no user has changed at all.
  Refusal CheckCaller();
  // Refuses the caller as above, and an etcd user who may not use a lease that any branch names.
  Refusal CheckTransaction(const etcdserverpb::TxnRequest& request);
  // Refuses a lease that is missing, or that the caller may not renew, revoke or attach keys to.
  Refusal CheckLease(const std::optional<storage::v1::KeyspaceLease>& lease);
  // Refuses an etcd user who may not read all keys of these leases.
  Refusal CheckListed(const google::protobuf::RepeatedPtrField<storage::v1::KeyspaceLease>& leases);

 private:
  const storage::v1::KeyspaceRights& Permissions();
  bool MayUseLeasesOf(const etcdserverpb::TxnRequest& request);
  bool MayWriteKeysOf(int64_t lease);
  bool AreAttachedWithin(int64_t lease, const KeyspaceIntervals& intervals);

  KeyspaceRows* const rows_;
  KeyspaceUserRows users_;
  const KeyspaceStateRow& state_;
  const storage::v1::KeyspaceCaller& caller_;
  std::optional<storage::v1::KeyspaceRights> permissions_;
  std::map<int64_t, bool> judged_leases_;
};

// Returns one refusal for each id of the read. A missing lease is not refused here.
absl::StatusOr<std::vector<storage::v1::KeyspaceRefusal>> JudgeKeyspaceLeaseRead(
    const RangeScope& scope, const storage::v1::KeyspaceLeaseRead& read, const Engine& engine);
// Refuses a read of an etcd user as KeyspaceJudge::CheckCaller does.
storage::v1::KeyspaceRefusal JudgeKeyspaceReader(const storage::v1::KeyspaceRead& read,
                                                 const KeyspaceStateRow& state, KeyspaceRows* rows);
// Replaces the answer's page of leases by a refusal if the read's etcd user may not list them.
void JudgeListedLeases(const storage::v1::KeyspaceRead& read, const KeyspaceStateRow& state,
                       KeyspaceRows* rows, storage::v1::KeyspaceAnswer* answer);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ETCD_KEYSPACE_USERS_JUDGE_H_
