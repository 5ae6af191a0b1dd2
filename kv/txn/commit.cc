// See commit.h.

#include "kv/txn/commit.h"

#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "api/text/reason.h"
#include "kv/format/key.h"
#include "kv/log/log_commands.h"
#include "kv/range_state/apply_once.h"
#include "kv/txn/answer.h"
#include "kv/txn/computed_writes.h"
#include "kv/txn/judge.h"

namespace rasputin::kv {
namespace {

using storage::v1::TxnOperation;
using storage::v1::TxnOutline;
using storage::v1::TxnVotes;
using Branch = google::protobuf::RepeatedPtrField<TxnOperation>;

// A real answer is never empty, because it has a version.
Outcome OutcomeOf(std::string answer) {
  constexpr api::Reason kEnded = api::Reason::kLeaseEnded;
  if (answer.empty()) return {OutcomeCode::kNotFound, {}, api::PhraseOf(kEnded), "", 0, kEnded};
  return {OutcomeCode::kOk, absl::Cord(std::move(answer)), ""};
}

bool GuardsHold(const Branch& branch, Judge* judge) {
  for (const TxnOperation& operation : branch) {
    if (operation.kind() != TxnOperation::KIND_GUARD) continue;
    const std::optional<OwnedRow> row = judge->Read(operation.key(), /*needed_bytes=*/0);
    if ((row.has_value() ? row->version : 0) != operation.version()) return false;
  }
  return true;
}

// Lists the results, each as a participant of its own, and reads the rows that they show. Returns
// false if the gets would return too much.
bool ReadResults(const Branch& branch, Judge* judge, TxnOutline* outline, TxnVotes* seen) {
  uint64_t gets = 0;
  uint64_t deletes = 0;
  for (const TxnOperation& operation : branch) {
    gets += HasResult(operation) && operation.kind() == TxnOperation::KIND_GET;
    deletes += HasResult(operation) && operation.kind() == TxnOperation::KIND_DELETE;
  }
  const ValueLimits limits = FirstAnswerLimits(gets, deletes);
  uint64_t get_bytes = 0;
  for (const TxnOperation& operation : branch) {
    if (!HasResult(operation)) continue;
    const auto number = static_cast<uint32_t>(outline->result_kinds_size());
    outline->add_result_kinds(operation.kind());
    outline->add_result_participants(number);
    if (Stores(operation)) continue;
    const bool is_get = operation.kind() == TxnOperation::KIND_GET;
    const uint64_t shown_max = is_get ? limits.get_bytes_max : limits.deleted_bytes_max;
    const std::optional<OwnedRow> row = judge->Read(operation.key(), shown_max);
    if (!row.has_value()) continue;
    if (is_get) get_bytes += row->payload_size();
    if (get_bytes > kTxnGetBytesMax) return false;
    storage::v1::TxnRow* shown = seen->add_rows();
    shown->set_participant(number);
    ShowRow(*row, shown_max, shown);
  }
  return true;
}

// Adds the rows of computed writes to `seen`, and lists the sets that writes with KeepsLife amount
// to. Returns false if an add must fail.
bool ComputeWrites(const Branch& branch, Judge* judge, TxnVotes* seen,
                   std::vector<TxnOperation>* sets) {
  uint32_t results = 0;
  for (const TxnOperation& operation : branch) {
    if (IsComputed(operation)) {
      storage::v1::TxnRow* shown = seen->add_rows();
      shown->set_participant(results);
      const std::optional<OwnedRow> row = judge->Read(operation.key(), kComputedRowBytesMax);
      if (row.has_value()) ShowRow(*row, /*value_bytes_max=*/0, shown);
      if (!judge->Compute(operation, row, shown)) return false;
      if (operation.kind() == TxnOperation::KIND_ADD)
        sets->push_back(PlainSetOf(operation, *shown));
    } else if (KeepsLife(operation)) {
      storage::v1::TxnRow found;
      const std::optional<OwnedRow> row = judge->Read(operation.key(), /*needed_bytes=*/0);
      if (row.has_value()) ShowRow(*row, /*value_bytes_max=*/0, &found);
      sets->push_back(PlainSetOf(operation, found));
    }
    results += HasResult(operation) ? 1 : 0;
  }
  return true;
}

}  // namespace

absl::StatusOr<std::optional<Outcome>> FindAnswer(const RequestId& id, uint32_t fingerprint,
                                                  SessionTable* sessions) {
  const absl::StatusOr<SessionTable::Admission> admission = sessions->Admit(id);
  if (!admission.ok()) return admission.status();
  if (*admission == SessionTable::Admission::kClockAhead) {
    return Outcome{OutcomeCode::kFailedPrecondition,
                   {},
                   absl::StrCat("request_id.issued_at_ms is over ", kClockAheadMaxMs,
                                " ms ahead of the cluster: set the client's clock; not executed")};
  }
  if (*admission == SessionTable::Admission::kAdmitted) {
    std::string answer;
    const absl::StatusOr<SessionTable::LookupResult> found =
        sessions->Lookup(id.sequence, Operation::kCommit, &answer, fingerprint);
    if (!found.ok()) return found.status();
    if (*found == SessionTable::LookupResult::kNew) return std::optional<Outcome>();
    if (*found == SessionTable::LookupResult::kRepeat) return OutcomeOf(std::move(answer));
    if (*found == SessionTable::LookupResult::kMismatch) return RefuseReusedId();
  }
  return Outcome{OutcomeCode::kSessionExpired,
                 {},
                 absl::StrCat("the request_id is older than what is remembered (",
                              kIssuedAgeMaxMs / 60000, " minutes, ", kSessionSlots,
                              " sequences per client, none below its acked_below): read to find "
                              "out whether it was executed")};
}

absl::Status WriteRow(const RangeScope& scope, absl::string_view key, const TxnOperation& operation,
                      uint64_t version, absl::string_view answer, RowWriter* writer,
                      IndexedBatch* edits) {
  if (operation.kind() == TxnOperation::KIND_DELETE)
    return writer->Delete(key, version, /*needed_bytes=*/0).status();
  if (operation.kind() == TxnOperation::KIND_APPEND)
    return CommitLogAppend(scope, operation.value(), version, writer, edits);
  if (operation.kind() != TxnOperation::KIND_SET) return absl::OkStatus();
  RowHeader header{version, operation.expires(), operation.lease_id()};
  if (header.expires == 0) {
    header.expires = ExpiresAt(VersionAfter(version - operation.dated_back(), scope.lead_ms),
                               operation.expires_after_ms());
  }
  if (operation.holds_answer())
    return writer->Put(key, header, absl::StrCat(operation.value(), answer));
  return writer->Put(key, header, operation.value());
}

absl::StatusOr<Outcome> ApplyCommit(const RangeScope& scope, const Command& command,
                                    const storage::v1::Transaction& transaction,
                                    IndexedBatch* edits) {
  SessionTable sessions(scope, command.version, edits);
  if (command.session.has_value()) {
    absl::StatusOr<std::optional<Outcome>> earlier =
        FindAnswer(*command.session, transaction.fingerprint(), &sessions);
    if (!earlier.ok()) return earlier.status();
    if (earlier->has_value()) return **std::move(earlier);
  }
  const auto remember = [&](std::string answer) {
    if (command.session) {
      sessions.Remember(command.session->sequence, Operation::kCommit, answer,
                        transaction.fingerprint());
    }
    return OutcomeOf(std::move(answer));
  };
  if (transaction.has_remember()) return remember(transaction.remember().answer());

  Judge judge(scope, command.version, *edits);
  TxnOutline outline;
  for (int i = 0; i < transaction.comparisons_size() && !outline.otherwise(); ++i) {
    if (judge.Holds(transaction.comparisons(i))) continue;
    outline.set_otherwise(true);
    outline.set_failed_comparison(static_cast<uint32_t>(i));
  }
  const Branch& branch = outline.otherwise() ? transaction.otherwise() : transaction.operations();
  const bool guards_hold = GuardsHold(branch, &judge);
  TxnVotes seen;
  const bool fits = ReadResults(branch, &judge, &outline, &seen);
  std::vector<TxnOperation> sums;
  const bool can_add = ComputeWrites(branch, &judge, &seen, &sums);
  if (!judge.status().ok()) return judge.status();
  if (!guards_hold) return remember("");
  if (!fits) return Outcome{OutcomeCode::kInvalidArgument, {}, kTxnTooLargeMessage};
  if (!can_add) return Outcome{OutcomeCode::kFailedPrecondition, {}, kCannotAddMessage};

  std::string answer = EncodeRememberedAnswer(outline, seen, command.version);
  RowWriter writer(scope, command.version, edits, /*attempt=*/scope.range_id);
  auto sum = sums.begin();
  for (const TxnOperation& operation : branch) {
    const TxnOperation& write = KeepsLife(operation) ? *sum++ : operation;
    const absl::Status status =
        WriteRow(scope, UserPart(operation.key()), write, command.version, answer, &writer, edits);
    if (!status.ok()) return status;
  }
  Outcome remembered = remember(std::move(answer));
  if (seen.rows().empty()) return remembered;
  return OutcomeOf(EncodeAnswer(outline, seen, command.version));
}

}  // namespace rasputin::kv
