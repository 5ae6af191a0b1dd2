// See answer.h. Field numbers are those of rasputin/txn/v1/txn.proto and rasputin/kv/v1/kv.proto.

#include "kv/txn/answer.h"

#include <algorithm>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "kv/format/wire.h"
#include "kv/range_state/session_table.h"
#include "kv/txn/computed_writes.h"

namespace rasputin::kv {
namespace {

using storage::v1::TxnOperation;
using storage::v1::TxnOutline;
using storage::v1::TxnRow;
using storage::v1::TxnVotes;

// With a full share of gets, the answer still fits a message of 20 MiB.
constexpr uint64_t kDeletedBytesBesideGets = 2 << 20;
constexpr uint64_t kRememberedBytesMax = 32 << 10;

// Encodes the response of one operation, and returns its field in BatchResult.
uint32_t EncodeResult(TxnOperation::Kind kind, const TxnRow& row, uint64_t version,
                      const ValueLimits& limits, std::string* out) {
  if (kind == TxnOperation::KIND_SET) {
    AppendNumberField(1, version, out);
    return 2;
  }
  if (kind == TxnOperation::KIND_ADD) {
    AppendNumberField(1, static_cast<uint64_t>(row.number()), out);
    AppendNumberField(2, version, out);
    return 6;
  }
  const bool is_get = kind == TxnOperation::KIND_GET;
  const uint32_t field = is_get ? 1 : 4;
  if (row.version() == 0) return field;
  const bool omitted =
      row.value_omitted() ||
      row.value().size() > (is_get ? limits.get_bytes_max : limits.deleted_bytes_max);
  AppendNumberField(1, 1, out);
  AppendNumberField(2, row.version(), out);
  if (!omitted) AppendBytesField(3, row.value(), out);
  if (is_get) {
    AppendNumberField(5, row.expires(), out);
    AppendNumberField(6, row.lease_id(), out);
  } else {
    AppendNumberField(4, version, out);
  }
  AppendNumberField(is_get ? 7 : 5, omitted ? 1 : 0, out);
  return field;
}

using RowsByParticipant = absl::flat_hash_map<uint32_t, const TxnRow*>;

RowsByParticipant IndexRows(const TxnVotes& seen) {
  RowsByParticipant rows;
  for (const TxnRow& row : seen.rows()) rows[row.participant()] = &row;
  return rows;
}

std::string Encode(const TxnOutline& outline, const RowsByParticipant& by_participant,
                   uint64_t version, ValueLimits (*limits_for)(uint64_t, uint64_t)) {
  const auto& kinds = outline.result_kinds();
  const ValueLimits limits =
      limits_for(std::count(kinds.begin(), kinds.end(), TxnOperation::KIND_GET),
                 std::count(kinds.begin(), kinds.end(), TxnOperation::KIND_DELETE));
  std::string answer;
  AppendNumberField(1, outline.otherwise() ? 0 : 1, &answer);
  AppendNumberField(2, version, &answer);
  std::string result;
  for (int i = 0; i < std::min(kinds.size(), outline.result_participants_size()); ++i) {
    const auto found = by_participant.find(outline.result_participants(i));
    const TxnRow& row = found == by_participant.end() ? TxnRow::default_instance() : *found->second;
    result.clear();
    if (outline.result_kinds(i) == TxnOperation::KIND_APPEND) {  // The front end adds the names.
      AppendNumberField(5, static_cast<uint64_t>(row.number()), &result);
      AppendBytesHeader(5, result.size(), &answer);
      answer.append(result);
      continue;
    }
    const uint32_t field = EncodeResult(outline.result_kinds(i), row, version, limits, &result);
    AppendBytesHeader(3, 1 + VarintSize(result.size()) + result.size(), &answer);
    AppendBytesHeader(field, result.size(), &answer);
    answer.append(result);
  }
  AppendNumberField(4, outline.failed_comparison(), &answer);
  return answer;
}

}  // namespace

ValueLimits FirstAnswerLimits(uint64_t gets, uint64_t deletes) {
  const uint64_t deleted_bytes = gets == 0 ? kTxnGetBytesMax : kDeletedBytesBesideGets;
  return {kTxnGetBytesMax, deleted_bytes / std::max<uint64_t>(deletes, 1)};
}

ValueLimits RememberedLimits(uint64_t gets, uint64_t deletes) {
  const uint64_t share = kRememberedBytesMax / std::max<uint64_t>(gets + deletes, 1);
  const uint64_t bytes_max = std::min(share, kRememberedValueBytesMax);
  return {bytes_max, bytes_max};
}

bool Stores(const TxnOperation& operation) {
  return operation.kind() == TxnOperation::KIND_SET || IsComputed(operation);
}

bool Writes(const TxnOperation& operation) {
  return Stores(operation) || operation.kind() == TxnOperation::KIND_DELETE;
}

bool HasResult(const TxnOperation& operation) {
  return !operation.hidden() && (Writes(operation) || operation.kind() == TxnOperation::KIND_GET);
}

uint64_t EarlierExpiry(uint64_t a, uint64_t b) { return a == 0 || b == 0 ? a + b : std::min(a, b); }

void JoinVotes(TxnVotes more, TxnVotes* all) {
  all->set_version(std::max(all->version(), more.version()));
  all->set_expires(EarlierExpiry(all->expires(), more.expires()));
  for (TxnRow& row : *more.mutable_rows()) *all->add_rows() = std::move(row);
}

storage::v1::TxnOutcome OutcomeOfVotes(const TxnOutline& outline, const TxnVotes& all) {
  storage::v1::TxnOutcome outcome;
  uint64_t version = all.version();
  const uint64_t last = version + std::max(outline.members_size(), 1) - 1;
  if (all.expires() != 0 && all.expires() <= last) return outcome;
  outcome.set_committed_at(version);
  const RowsByParticipant rows = IndexRows(all);
  for (const TxnOutline& member : outline.members())
    outcome.add_answers(Encode(member, rows, version++, RememberedLimits));
  if (!outline.members().empty()) return outcome;
  outcome.set_answer(Encode(outline, rows, version, RememberedLimits));
  if (outline.carries_answer()) outcome.add_answers(outcome.answer());
  return outcome;
}

uint64_t LastVersionOf(const storage::v1::TxnOutcome& outcome) {
  if (outcome.committed_at() == 0) return 0;
  return outcome.committed_at() + std::max(outcome.answers_size(), 1) - 1;
}

std::vector<std::string> EncodeAnswers(const TxnOutline& group, const TxnVotes& seen,
                                       uint64_t version) {
  const RowsByParticipant rows = IndexRows(seen);
  std::vector<std::string> answers;
  answers.reserve(group.members_size());
  for (const TxnOutline& member : group.members())
    answers.push_back(Encode(member, rows, version++, FirstAnswerLimits));
  return answers;
}

std::string EncodeAnswer(const TxnOutline& outline, const TxnVotes& seen, uint64_t version) {
  return Encode(outline, IndexRows(seen), version, FirstAnswerLimits);
}

std::string EncodeRememberedAnswer(const TxnOutline& outline, const TxnVotes& seen,
                                   uint64_t version) {
  return Encode(outline, IndexRows(seen), version, RememberedLimits);
}

}  // namespace rasputin::kv
