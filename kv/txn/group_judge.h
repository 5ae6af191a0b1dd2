// Judges the participants that a group has in one range, member after member [T-95].
//
// A member sees the writes of the members before it. It is refused a place in the group if it would
// need more of such a write than its value, because versions are not known before the decision. The
// caller has checked that the keys lie in the range and are not locked. Not thread-safe.

#ifndef RASPUTIN_KV_TXN_GROUP_JUDGE_H_
#define RASPUTIN_KV_TXN_GROUP_JUDGE_H_

#include <cstdint>
#include <deque>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "kv/engine/indexed_batch.h"
#include "kv/range_state/range_scope.h"
#include "kv/range_state/session_table.h"
#include "kv/txn/judge.h"
#include "rasputin/storage/v1/txn.pb.h"

namespace rasputin::kv {

// Returns whether a member can be judged behind one that has written its key with `earlier`.
// `kind` is that of the member's step on the key.
bool MayFollowWrite(storage::v1::TxnOperation::Kind kind, const storage::v1::TxnOperation& earlier);

class GroupJudge {
 public:
  // `version` is the command's. The arguments must outlive the object.
  GroupJudge(const RangeScope& scope, uint64_t version, IndexedBatch* edits);

  // A yes has one row for each participant, in the same order. A no has objections. Call it once.
  storage::v1::TxnVotes Inspect(const storage::v1::TxnPart& part);
  // After a yes, this has what the lock of each participant must write, or null.
  const std::vector<const storage::v1::TxnOperation*>& writes() const { return writes_; }
  absl::Status status() const { return status_.ok() ? judge_.status() : status_; }

 private:
  using Participant = storage::v1::TxnParticipant;
  // The latest write of a key within the group.
  struct Earlier {
    const storage::v1::TxnOperation* write = nullptr;
    uint32_t member = 0;
    int64_t next_offset = 0;  // It is for an append.
  };

  // These three return false after they have filled in the objection.
  bool IsNewRequest(const Participant& primary, storage::v1::TxnVotes* objection);
  bool JudgeByRow(const storage::v1::TxnPart& part, const Participant& participant,
                  storage::v1::TxnRow* seen, storage::v1::TxnVotes* objection);
  bool JudgeByWrite(const Earlier& earlier, const Participant& participant,
                    storage::v1::TxnRow* seen, storage::v1::TxnVotes* objection);

  const uint64_t version_;
  Judge judge_;
  SessionTable requests_;
  absl::Status status_;
  // The two tables are never iterated.
  absl::flat_hash_map<absl::string_view, Earlier> written_;
  absl::flat_hash_set<std::pair<uint64_t, uint64_t>> ids_;
  std::deque<storage::v1::TxnOperation> computed_;
  std::vector<const storage::v1::TxnOperation*> writes_;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_TXN_GROUP_JUDGE_H_
