// Joins votes, decides by them, and builds the answer of a transaction.
//
// Ranges, coordinators and lock resolvers all use these functions, so that they agree. The
// functions are pure.

#ifndef RASPUTIN_KV_TXN_ANSWER_H_
#define RASPUTIN_KV_TXN_ANSWER_H_

#include <cstdint>
#include <string>
#include <vector>

#include "rasputin/storage/v1/txn.pb.h"

namespace rasputin::kv {

// The gets of one branch may return this many bytes. A branch that reads more is refused.
inline constexpr uint64_t kTxnGetBytesMax = 16 << 20;
inline constexpr char kTxnTooLargeMessage[] =
    "the gets of the transaction would return over 16 MiB: read fewer keys in it, or read them at "
    "the version of a snapshot; not executed";
inline constexpr char kCannotAddMessage[] =
    "an add has found a value that is no decimal integer, or its sum would not fit into 64 bits: "
    "set the key to digits without spaces or a line break; not executed";

// Says how long a single value in an answer may be. Longer ones are left out.
struct ValueLimits {
  uint64_t get_bytes_max = 0;
  uint64_t deleted_bytes_max = 0;
};
// These return the limits for a branch with this many gets and deletions: for the answer that the
// client gets, and for the one that a range remembers.
ValueLimits FirstAnswerLimits(uint64_t gets, uint64_t deletes);
ValueLimits RememberedLimits(uint64_t gets, uint64_t deletes);

// Returns true for a set, an add and an append.
bool Stores(const storage::v1::TxnOperation& operation);
// Returns true for those, and for a deletion.
bool Writes(const storage::v1::TxnOperation& operation);
bool HasResult(const storage::v1::TxnOperation& operation);

// Returns the earlier of two expiries, where 0 means never.
uint64_t EarlierExpiry(uint64_t a, uint64_t b);
// Adds the versions, expiries and rows of `more` to `all`. It does not look at verdicts.
void JoinVotes(storage::v1::TxnVotes more, storage::v1::TxnVotes* all);
// Returns the outcome of an attempt whose joined votes are all yes, with the answers that ranges
// remember. It is no commit if a row expires too soon [T-10].
storage::v1::TxnOutcome OutcomeOfVotes(const storage::v1::TxnOutline& outline,
                                       const storage::v1::TxnVotes& all);
// Returns the version of the last member of a committed attempt, or 0.
uint64_t LastVersionOf(const storage::v1::TxnOutcome& outcome);

// Encodes the txn.v1.CommitResponse of the branch that `outline` describes. `seen` has the rows of
// its participants; a missing one counts as absent.
std::string EncodeAnswer(const storage::v1::TxnOutline& outline, const storage::v1::TxnVotes& seen,
                         uint64_t version);
// Does the same within RememberedLimits.
std::string EncodeRememberedAnswer(const storage::v1::TxnOutline& outline,
                                   const storage::v1::TxnVotes& seen, uint64_t version);
// Does what EncodeAnswer does for each member of a group.
std::vector<std::string> EncodeAnswers(const storage::v1::TxnOutline& group,
                                       const storage::v1::TxnVotes& seen, uint64_t version);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_TXN_ANSWER_H_
