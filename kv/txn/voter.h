// Applies one prepare, check, resolve or end of one attempt to a range [T-9] [T-12].
//
// A prepare takes locks only while the session table has nothing for any of its participants, and
// every prepare leaves something there. So a participant that has no lock after a check will never
// get one. The caller has checked that a prepare's keys lie in the range. After each call, it must
// look at status(): an error there stops the replica [H-18]. Not thread-safe.

#ifndef RASPUTIN_KV_TXN_VOTER_H_
#define RASPUTIN_KV_TXN_VOTER_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/types/span.h"
#include "kv/engine/indexed_batch.h"
#include "kv/format/outcome.h"
#include "kv/history/row_reader.h"
#include "kv/locks/lock_table.h"
#include "kv/range_state/range_scope.h"
#include "kv/range_state/session_table.h"
#include "rasputin/storage/v1/txn.pb.h"

namespace rasputin::kv {

class Voter {
 public:
  // `version` is the command's. All arguments must outlive the voter.
  Voter(const RangeScope& scope, uint64_t version, const storage::v1::TxnAttempt& attempt,
        IndexedBatch* edits);

  // `blocked` has the members for which a lock of another attempt stands in the way.
  Outcome Prepare(const storage::v1::TxnPart& part, absl::Span<const uint32_t> blocked);
  Outcome Check(const storage::v1::TxnCheck& check);
  Outcome Resolve(const storage::v1::TxnResolve& resolve);
  void End();

  const absl::Status& status() const { return status_; }

 private:
  using TxnVotes = storage::v1::TxnVotes;

  // Reads the row at a full key as a vote of this version did.
  std::optional<OwnedRow> ReadAgain(absl::string_view key, uint64_t version, uint64_t needed_bytes);
  // Opens the session that has the participant's slot.
  SessionTable::Admission Admit(uint32_t participant);
  // Returns the remembered vote. Its verdict is unspecified if the participant has never voted.
  TxnVotes Recall(uint32_t participant);
  // Recall must have found no vote, or a vote that is still remembered.
  void Remember(uint32_t participant, const TxnVotes& vote);
  // Works like Recall, but a participant that has never voted votes no from now on [T-13].
  TxnVotes Fence(uint32_t participant);
  bool FindLock(const std::string& key, uint32_t participant, storage::v1::TxnLock* lock);

  // Answers a prepare of which at least one participant is not new.
  TxnVotes RepeatVotes(const storage::v1::TxnPart& part);
  TxnVotes PrepareGroup(const storage::v1::TxnPart& part, absl::Span<const uint32_t> blocked);
  TxnVotes RepeatGroupVotes(const storage::v1::TxnPart& part);
  void TakeLocks(const storage::v1::TxnPart& part, TxnVotes* votes);
  // Writes the lock of a participant that has seen `row`. `write` may be null.
  void TakeLock(const storage::v1::TxnPart& part, const storage::v1::TxnParticipant& participant,
                const storage::v1::TxnRow& row, const storage::v1::TxnOperation* write);
  // [H-21] The client may have acknowledged the answer by now. The attempt commits all the same.
  void RememberAnswer(const type::v1::RequestId& id, uint32_t fingerprint, absl::string_view answer,
                      SessionTable* requests);
  // Returns the outcome that stands at the primary, or nullopt if the primary cannot be fenced.
  std::optional<storage::v1::TxnOutcome> DecideAtPrimary(const storage::v1::TxnResolve& resolve);
  void ReleaseLocks(const storage::v1::TxnOutcome& outcome);

  const RangeScope& scope_;
  const uint64_t version_;
  const storage::v1::TxnAttempt& attempt_;
  const AttemptId id_;
  IndexedBatch* const edits_;
  SessionTable sessions_;
  SparingReader reader_{scope_, edits_};
  std::optional<uint64_t> admitted_client_;
  SessionTable::Admission admission_ = SessionTable::Admission::kExpired;
  absl::Status status_;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_TXN_VOTER_H_
