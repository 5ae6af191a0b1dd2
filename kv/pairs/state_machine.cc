// See state_machine.h.

#include "kv/pairs/state_machine.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/strings/str_cat.h"
#include "api/text/reason.h"
#include "kv/format/fingerprint.h"
#include "kv/format/key.h"
#include "kv/history/row_reader.h"
#include "kv/history/row_writer.h"
#include "kv/locks/lock_table.h"
#include "kv/pairs/batch_division.h"
#include "kv/pairs/interval_step.h"
#include "kv/pairs/request_parser.h"
#include "kv/pairs/response.h"
#include "kv/range_state/apply_once.h"
#include "kv/range_state/session_table.h"

namespace rasputin::kv {
namespace {

Outcome Refuse(OutcomeCode code, absl::string_view message) {
  Outcome outcome;
  outcome.code = code;
  outcome.message = std::string(message);
  return outcome;
}

Outcome RefuseRest() {
  return Refuse(
      OutcomeCode::kResourceExhausted,
      absl::StrCat(api::PhraseOf(api::Reason::kBatchTooLarge), kKeptBytesMax >> 20,
                   " MiB of old values to the history: send this operation again; not executed"));
}

Outcome RefuseKeepingNoExpiry() {
  return Refuse(OutcomeCode::kFailedPrecondition,
                "the key of a write with keep_expiry does not exist or has expired, so it has no "
                "expiry to keep, and was not written: also give the time to live of a new key, or "
                "write it without keep_expiry");
}

// Returns whether the operation is refused if its key is absent. That is remembered as an empty
// response, which such an operation has in no other case.
bool NeedsExpiryToKeep(const ParsedOperation& operation) {
  return operation.keep_expiry && operation.expires_after_ms == 0 &&
         (operation.kind == Operation::kSet || operation.expectation == Expectation::kAbsent);
}

Outcome Answer(absl::Cord response) {
  Outcome outcome;
  outcome.response = std::move(response);
  return outcome;
}

uint32_t ResultField(Operation kind) {
  switch (kind) {
    case Operation::kGet:
      return 1;
    case Operation::kSet:
      return 2;
    case Operation::kCas:
      return 3;
    default:
      return 4;
  }
}

Outcome AnswerGetOfBatch(std::optional<OwnedRow> row, uint64_t budget) {
  if (row.has_value() && row->payload_size() > budget) {
    return Refuse(OutcomeCode::kResourceExhausted,
                  absl::StrCat("the answers of the batch would have over ", kBatchResponseBytesMax,
                               " bytes: ", api::PhraseOf(api::Reason::kAnswerTooLarge)));
  }
  return Answer(EncodeGetResponse(std::move(row)));
}

// Collects the results of a batch and tracks how many more bytes of values fit.
class BatchAnswer {
 public:
  uint64_t budget() const {
    const uint64_t size = response_.size() + tail_.size();
    return size < kBatchResponseBytesMax ? kBatchResponseBytesMax - size : 0;
  }
  void Add(Operation kind, const Outcome& outcome) {
    const auto flat = outcome.response.TryFlat();
    if (outcome.code == OutcomeCode::kOk && flat.has_value() && flat->size() <= kCopiedBytesMax) {
      AppendBytesHeader(1, 1 + VarintSize(flat->size()) + flat->size(), &tail_);
      AppendBytesHeader(ResultField(kind), flat->size(), &tail_);
      tail_.append(flat->data(), flat->size());
      return;
    }
    const absl::Cord result = EncodeBatchResult(ResultField(kind), outcome);
    AppendBytesHeader(1, result.size(), &tail_);
    response_.Append(std::exchange(tail_, {}));
    response_.Append(result);
  }
  void AddSize(uint64_t value_bytes) {
    std::string result;
    AppendNumberField(kShareField, value_bytes, &result);
    AppendBytesField(1, result, &tail_);
  }
  Outcome Take() {
    response_.Append(std::move(tail_));
    return Answer(std::move(response_));
  }

 private:
  // Appending to a Cord costs more than copying this much.
  static constexpr size_t kCopiedBytesMax = 1024;

  absl::Cord response_;
  std::string tail_;  // The results that follow those in `response_`.
};

// Holds the state needed to apply one command.
class CommandApplier {
 public:
  CommandApplier(const RangeScope& scope, const Command& command, IndexedBatch* edits)
      : scope_(scope),
        command_(command),
        bytes_(command.body),
        sessions_(scope, command.version, edits),
        reader_(scope, edits),
        rows_(scope, command.version, edits) {}

  absl::StatusOr<Outcome> Run() {
    const absl::Status status = ParseRequest(command_.operation, command_.body, &parsed_);
    if (!status.ok()) {
      return Refuse(OutcomeCode::kInvalidArgument, status.message());
    }
    if (parsed_.operations[0].lease_id != 0) {
      return Refuse(OutcomeCode::kInvalidArgument,
                    "a set with a lease_id must reach its range as a transaction: use Commit");
    }
    if (parsed_.at != 0) {
      return Refuse(OutcomeCode::kInvalidArgument, "a request with `at` is a read, not a command");
    }
    if (scope_.locks != nullptr && MeetsLock()) return RefuseLocked();
    sessions_.DeferSaving();
    if (command_.session && parsed_.own_ids.empty()) {
      if (absl::Status admitted = Admit(&*command_.session); !admitted.ok()) return admitted;
      if (refusal_.has_value()) return *std::move(refusal_);
    }
    absl::StatusOr<Outcome> outcome = parsed_.share_bytes.has_value()
                                          ? RunShare(*parsed_.share_bytes)
                                      : command_.operation == Operation::kBatch
                                          ? RunAll()
                                          : RunOne(parsed_.operations[0], kBatchResponseBytesMax);
    sessions_.Save();
    return outcome;
  }

 private:
  absl::Status Admit(const RequestId* id) {
    if (std::exchange(id_, id) == id) return absl::OkStatus();
    absl::StatusOr<std::optional<Outcome>> refusal =
        AdmitSession(*id, command_.version, &sessions_);
    if (!refusal.ok()) return refusal.status();
    refusal_ = *std::move(refusal);
    return absl::OkStatus();
  }

  // [T-115] The batch has only gets, and the other ranges share the answer's bytes.
  absl::StatusOr<Outcome> RunShare(uint64_t share_bytes) {
    reader_.SpareAfter(std::min(share_bytes, kUnsparedBytes));
    BatchAnswer answer;
    std::string scratch;
    for (const ParsedOperation& get : parsed_.operations) {
      if (get.kind != Operation::kGet)
        return Refuse(OutcomeCode::kInvalidArgument, "a batch with a share may only get");
      absl::StatusOr<std::optional<OwnedRow>> row =
          reader_.Read(bytes_.View(get.key, &scratch), command_.version, share_bytes);
      if (!row.ok()) return row.status();
      const uint64_t size = row->has_value() ? (*row)->payload_size() : 0;
      if (size > share_bytes) {
        answer.AddSize(size);
      } else {
        share_bytes -= size;
        answer.Add(get.kind, Answer(EncodeGetResponse(*std::move(row))));
      }
    }
    return answer.Take();
  }

  absl::StatusOr<Outcome> RunAll() {
    BatchAnswer answer;
    for (const ParsedOperation& operation : parsed_.operations) {
      if (operation.own_ids != 0) {
        const absl::Status status = Admit(&parsed_.own_ids[operation.own_ids - 1]);
        if (!status.ok()) return status;
      }
      // [H-24] The refusal of an id concerns only its own operations.
      const absl::StatusOr<Outcome> outcome =
          refusal_.has_value() ? *refusal_ : RunOne(operation, answer.budget());
      if (!outcome.ok()) return outcome.status();
      answer.Add(operation.kind, *outcome);
    }
    return answer.Take();
  }

  bool MeetsLock() const {
    std::string scratch;
    for (const ParsedOperation& operation : parsed_.operations) {
      const absl::string_view key = bytes_.View(operation.key, &scratch);
      const Lock* const lock = operation.kind == Operation::kGet ? scope_.locks->BlocksRead(key)
                                                                 : scope_.locks->BlocksWrite(key);
      if (lock != nullptr || scope_.locks->Overdue(key, command_.version) != nullptr) return true;
    }
    return false;
  }

  // [H-23] A client repeats the operations that a full batch has left out.
  bool IsFull() const {
    return scope_.bounded && !command_.early && rows_.kept_bytes() >= kKeptBytesMax;
  }

  uint64_t SequenceOf(const ParsedOperation& operation) const {
    return id_->sequence + operation.position;
  }

  // [H-26] The expiry is left out, because a caller may count it down between his repeats.
  uint32_t FingerprintOf(const ParsedOperation& operation, absl::string_view key) const {
    if (!command_.fingerprinted) return 0;
    Fingerprint fingerprint;
    fingerprint.Add(key).Add(bytes_, operation.value);
    if (operation.kind == Operation::kCas) {
      fingerprint.Add(static_cast<uint64_t>(operation.expectation))
          .Add(operation.expected_version)
          .Add(bytes_, operation.expected_value);
    }
    if (operation.keep_expiry) fingerprint.Add(uint64_t{1});
    return fingerprint.value();
  }

  void Remember(const ParsedOperation& operation, absl::string_view response) {
    if (id_ == nullptr) return;
    sessions_.Remember(SequenceOf(operation), operation.kind, response, fingerprint_);
  }

  absl::StatusOr<Outcome> RunOne(const ParsedOperation& operation, uint64_t budget) {
    std::string scratch;
    const absl::string_view key = bytes_.View(operation.key, &scratch);
    if (operation.kind == Operation::kGet) {
      if (IsFull()) return RefuseRest();  // It must not overtake the writes before it.
      absl::StatusOr<std::optional<OwnedRow>> row = reader_.Read(key, command_.version, budget);
      if (!row.ok()) return row.status();
      return AnswerGetOfBatch(*std::move(row), budget);
    }
    if (id_ != nullptr) {
      fingerprint_ = FingerprintOf(operation, key);
      absl::StatusOr<std::optional<Outcome>> repeat =
          AnswerRepeat(SequenceOf(operation), operation.kind, &sessions_, fingerprint_);
      if (!repeat.ok()) return repeat.status();
      if (repeat->has_value()) return WithOwnValue(operation, **std::move(repeat));
    }
    if (IsFull()) return RefuseRest();
    switch (operation.kind) {
      case Operation::kSet:
        return Set(operation, key);
      case Operation::kCas:
        return Cas(operation, key, budget);
      default:
        return Delete(operation, key, budget);
    }
  }

  // [H-22] A successful compare-and-set is remembered without its value, which a repeat brings.
  Outcome WithOwnValue(const ParsedOperation& operation, Outcome repeat) const {
    if (repeat.code == OutcomeCode::kOk && repeat.response.empty() && NeedsExpiryToKeep(operation))
      return RefuseKeepingNoExpiry();
    if (operation.kind == Operation::kCas && repeat.code == OutcomeCode::kOk) {
      CompleteCasResponse(bytes_.Sub(operation.value), &repeat.response);
    }
    return repeat;
  }

  // `old` is the key's row. It is only needed with `keep_expiry`.
  absl::Status Put(const ParsedOperation& operation, absl::string_view key,
                   const std::optional<OwnedRow>& old) {
    RowHeader header{command_.version, ExpiresAt(VersionAfter(command_.version, sessions_.LeadMs()),
                                                 operation.expires_after_ms)};
    if (operation.keep_expiry && old.has_value()) {
      header.expires = old->expires;
      header.lease_id = old->lease_id;
    }
    return rows_.Put(key, header, bytes_, operation.value);
  }

  // A late duplicate must not write a key that has been made since its client saw the refusal.
  Outcome RefuseAbsentKey(const ParsedOperation& operation) {
    Remember(operation, "");
    return RefuseKeepingNoExpiry();
  }

  absl::StatusOr<Outcome> Set(const ParsedOperation& operation, absl::string_view key) {
    std::optional<OwnedRow> old;
    if (operation.keep_expiry) {
      absl::StatusOr<std::optional<OwnedRow>> row = reader_.Read(key, command_.version, 0);
      if (!row.ok()) return row.status();
      old = *std::move(row);
      if (!old.has_value() && NeedsExpiryToKeep(operation)) return RefuseAbsentKey(operation);
    }
    if (absl::Status status = Put(operation, key, old); !status.ok()) return status;
    Remember(operation, set_response_);
    return Answer(absl::Cord(set_response_));
  }

  bool ConditionHolds(const ParsedOperation& operation, const std::optional<OwnedRow>& row) const {
    switch (operation.expectation) {
      case Expectation::kAbsent:
        return !row.has_value();
      case Expectation::kVersion:
        return row.has_value() && row->version == operation.expected_version;
      case Expectation::kValue:
        return row.has_value() && row->unread_bytes == 0 &&
               bytes_.Equals(operation.expected_value, row->payload());
      case Expectation::kNone:
        break;
    }
    return false;
  }

  absl::StatusOr<Outcome> Cas(const ParsedOperation& operation, absl::string_view key,
                              uint64_t budget) {
    absl::StatusOr<std::optional<OwnedRow>> row =
        reader_.Read(key, command_.version, operation.expected_value.size);
    if (!row.ok()) return row.status();
    if (!row->has_value() && NeedsExpiryToKeep(operation)) return RefuseAbsentKey(operation);
    const bool success = ConditionHolds(operation, *row);
    if (!success && row->has_value() && (*row)->unread_bytes != 0) {
      row = reader_.Read(key, command_.version, std::max(budget, kRememberedValueBytesMax));
      if (!row.ok()) return row.status();
    }
    bool found = true;
    uint64_t version = command_.version;
    ResponseValue value;
    if (success) {
      if (absl::Status status = Put(operation, key, *row); !status.ok()) return status;
      value.bytes = bytes_.Sub(operation.value);
    } else {
      found = row->has_value();
      version = found ? (*row)->version : 0;
      if (found) value = ValueOf(**std::move(row));
    }
    return AnswerAndRemember(
        operation, std::move(value), /*is_own=*/success, budget,
        [&](const ResponseValue& v) { return EncodeCasResponse(success, found, version, v); });
  }

  absl::StatusOr<Outcome> Delete(const ParsedOperation& operation, absl::string_view key,
                                 uint64_t budget) {
    absl::StatusOr<std::optional<OwnedRow>> row =
        rows_.Delete(key, command_.version, std::max(budget, kRememberedValueBytesMax));
    if (!row.ok()) return row.status();
    if (!row->has_value()) {
      Remember(operation, "");
      return Answer(absl::Cord());
    }
    const uint64_t previous_version = (*row)->version;
    return AnswerAndRemember(operation, ValueOf(**std::move(row)), /*is_own=*/false, budget,
                             [&](const ResponseValue& v) {
                               return EncodeDeleteResponse(previous_version, v, command_.version);
                             });
  }

  // The response omits the value only if the batch has no room for it. The copy in the session
  // table omits any value above kRememberedValueBytesMax.
  Outcome AnswerAndRemember(const ParsedOperation& operation, ResponseValue value, bool is_own,
                            uint64_t budget,
                            absl::FunctionRef<absl::Cord(const ResponseValue&)> encode) {
    const ResponseValue omitted{absl::Cord(), true};
    if (id_ != nullptr) {
      const ResponseValue kept = is_own && scope_.bounded ? ResponseValue() : value;
      const bool is_long = value.bytes.size() > kRememberedValueBytesMax;
      Remember(operation, std::string(encode(is_long ? omitted : kept)));
    }
    return Answer(encode(value.bytes.size() > budget ? omitted : value));
  }

  const RangeScope& scope_;
  const Command& command_;
  const CordBytes bytes_;
  const std::string set_response_ = EncodeSetResponse(command_.version);
  SessionTable sessions_;
  SparingReader reader_;
  RowWriter rows_;
  ParsedRequest parsed_;
  const RequestId* id_ = nullptr;   // The id of the present operation, if it has one.
  uint32_t fingerprint_ = 0;        // That of the present operation, if it has an id.
  std::optional<Outcome> refusal_;  // The session table has not admitted that id.
};

}  // namespace

absl::StatusOr<Outcome> Apply(const RangeScope& scope, const Command& command,
                              IndexedBatch* edits) {
  switch (command.operation) {
    case Operation::kSet:
    case Operation::kCas:
    case Operation::kDelete:
    case Operation::kBatch:
      return CommandApplier(scope, command, edits).Run();
    case Operation::kIntervalStep:
      return ApplyIntervalStep(scope, command, edits);
    default:
      return absl::InternalError(absl::StrCat("operation ", static_cast<int>(command.operation),
                                              " is not one of the kv type"));
  }
}

absl::StatusOr<Outcome> Get(const RangeScope& scope, const absl::Cord& request,
                            const Engine& engine) {
  ParsedRequest parsed;
  absl::Status status = ParseRequest(Operation::kGet, request, &parsed);
  if (!status.ok()) return Refuse(OutcomeCode::kInvalidArgument, status.message());
  std::string scratch;
  const absl::string_view key = CordBytes(request).View(parsed.operations[0].key, &scratch);
  RangeScope read_scope = scope;
  if (parsed.staleness_max_ms != 0) read_scope.clock = 0;
  absl::StatusOr<RowRead> read = ReadRowAt(read_scope, key, parsed.at, engine);
  if (!read.ok()) return read.status();
  if (read->refusal.has_value()) return *std::move(read->refusal);
  return Answer(EncodeGetResponse(std::move(read->row), parsed.at == 0 ? scope.floor : parsed.at));
}

}  // namespace rasputin::kv
