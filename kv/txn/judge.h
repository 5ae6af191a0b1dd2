// Reads the rows that a transaction names, and says whether its conditions hold.
//
// It serves commands and reads alike. The caller has checked that the keys lie in the range and are
// not locked. Keys are full keys. After a failure all rows look absent, so the caller must look at
// status() and refusal() before it uses any result. Not thread-safe.

#ifndef RASPUTIN_KV_TXN_JUDGE_H_
#define RASPUTIN_KV_TXN_JUDGE_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "kv/engine/engine.h"
#include "kv/engine/indexed_batch.h"
#include "kv/format/key.h"
#include "kv/format/outcome.h"
#include "kv/history/row_reader.h"
#include "kv/range_state/range_scope.h"
#include "rasputin/storage/v1/txn.pb.h"

namespace rasputin::kv {

// Returns the user's key in a full key. The end of a collection gives an empty one.
inline absl::string_view UserPart(absl::string_view key) { return absl::ClippedSubstr(key, 8); }

// Describes `row` in `out`, with its value unless that is longer than `value_bytes_max`.
void ShowRow(const OwnedRow& row, uint64_t value_bytes_max, storage::v1::TxnRow* out);
// Returns true if a result shows what the participant holds.
bool IsShown(const storage::v1::TxnParticipant& participant);

class Judge {
 public:
  // What speaks against some participants.
  struct Findings {
    const storage::v1::TxnComparison* failed = nullptr;  // It has the lowest position.
    uint32_t failed_participant = 0;
    bool guards_hold = true;
    bool can_add = true;
    uint64_t get_bytes = 0;
  };

  // Judges for the command with this version.
  Judge(const RangeScope& scope, uint64_t version, IndexedBatch& batch)
      : scope_(scope), version_(version), batch_(&batch) {}
  // Judges for a read of the newest state.
  Judge(const RangeScope& scope, const Engine& engine)
      : scope_(scope), version_(scope.floor), engine_(&engine) {}

  // See SparingReader for `needed_bytes`.
  std::optional<OwnedRow> Read(absl::string_view key, uint64_t needed_bytes);
  // Puts the number of a computed write into `seen`. Returns false if an add must fail.
  bool Compute(const storage::v1::TxnOperation& write, const std::optional<OwnedRow>& row,
               storage::v1::TxnRow* seen);
  // Judges a comparison of a whole transaction.
  bool Holds(const storage::v1::TxnComparison& comparison);
  // Judges all participants. A yes has one row for each, in the same order.
  storage::v1::TxnVotes Inspect(const storage::v1::TxnPart& part);
  // Judges one of them, and describes its row in `seen`.
  void InspectOne(const storage::v1::TxnPart& part, const storage::v1::TxnParticipant& participant,
                  storage::v1::TxnRow* seen, Findings* findings);

  const absl::Status& status() const { return status_; }
  // Only reads are refused.
  const std::optional<Outcome>& refusal() const { return refusal_; }

 private:
  // Gets the user's key of a row, and returns whether to go on.
  using Visitor = absl::FunctionRef<bool(absl::string_view key, const RowHeader& row)>;

  std::optional<OwnedRow> ReadNewest(absl::string_view key, bool head_only);
  // Visits the rows in [start, end). Each span is read from the engine only once, or overlapping
  // intervals could cross the same deleted rows thousands of times in one turn.
  void Walk(const std::string& start, const std::string& end, Visitor visit);
  void ReadRows(const std::string& start, const std::string& end, RowVisitor visit);
  // Skips the spans in which earlier commands have found only expired or deleted rows, and notes
  // new ones. Which of them a replica knows does not change the result. Reads must note none: a
  // read of a frozen range may see another floor and other rows than the commands after its merge.
  void ReadRowsOfCommand(const std::string& start, const std::string& end, RowVisitor visit);
  // Notes the highest version and the first expiry of the rows that it visits in `seen`.
  bool HasContent(const std::string& start, const storage::v1::TxnInterval& content,
                  storage::v1::TxnRow* seen);
  bool IsUnchanged(const storage::v1::TxnUnchanged& since, uint64_t read_set,
                   storage::v1::TxnRow* seen) const;

  const RangeScope& scope_;
  const uint64_t version_;
  IndexedBatch* const batch_ = nullptr;
  const Engine* const engine_ = nullptr;
  SparingReader reader_{scope_, batch_};
  uint64_t read_bytes_ = 0;  // It counts the rows of a read, as `reader_` does for a command.
  absl::Status status_;
  std::optional<Outcome> refusal_;
  std::map<std::string, std::string>
      walked_;                             // Maps the end of each span that was read to its start.
  std::map<std::string, RowHeader> rows_;  // The rows in those spans.
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_TXN_JUDGE_H_
