// See request_parser.h. Field numbers are those of rasputin/kv/v1/kv.proto.

#include "kv/pairs/request_parser.h"

#include <limits>

#include "absl/strings/str_cat.h"
#include "api/text/reason.h"

namespace rasputin::kv {
namespace {

// Tracks which singular fields of a message have been seen.
class FieldSet {
 public:
  // Returns false if the field was seen before.
  bool Add(uint32_t field) {
    const uint32_t bit = 1u << (field & 31);
    if ((seen_ & bit) != 0) return false;
    seen_ |= bit;
    return true;
  }

 private:
  uint32_t seen_ = 0;
};

absl::Status Malformed(absl::string_view message) {
  return absl::InvalidArgumentError(absl::StrCat(
      "the bytes are not a ", message, ": check that client and server agree on kv.proto"));
}

absl::Status UnknownField(absl::string_view message, uint32_t field) {
  return absl::InvalidArgumentError(absl::StrCat("field ", field, " of ", message,
                                                 " is unknown to this server or has a wrong type: ",
                                                 api::PhraseOf(api::Reason::kUnknownField)));
}

absl::Status Repeated(absl::string_view message, uint32_t field) {
  return absl::InvalidArgumentError(
      absl::StrCat("field ", field, " of ", message, " is given more than once"));
}

bool IsBytes(const WireReader& reader) { return reader.type() == WireType::kBytes; }
bool IsNumber(const WireReader& reader) { return reader.type() == WireType::kVarint; }

absl::Status ParseConsistency(const WireReader& reader, bool* read_index) {
  if (reader.number() > 2) {
    return absl::InvalidArgumentError(
        absl::StrCat("consistency ", reader.number(), " is unknown to this server"));
  }
  *read_index = reader.number() == 2;
  return absl::OkStatus();
}

absl::Status ParseDurability(const WireReader& reader, ParsedRequest* parsed) {
  if (reader.number() > 2) {
    return absl::InvalidArgumentError(
        absl::StrCat("durability ", reader.number(), " is unknown to this server"));
  }
  parsed->wants_quorum = reader.number() == 1;
  return absl::OkStatus();
}

// Checks the fields that choose the state which a get or a scan reads.
absl::Status CheckReadPoint(uint64_t at, uint64_t staleness_max_ms, bool snapshot, bool read_index,
                            uint64_t at_least_version) {
  if (at_least_version != 0 && (at != 0 || snapshot)) {
    return absl::InvalidArgumentError(
        "at and snapshot fix the version of a read: leave at_least_version out with them");
  }
  if ((at != 0) + (staleness_max_ms != 0) + snapshot > 1) {
    return absl::InvalidArgumentError(
        "at, staleness_max_ms and snapshot exclude each other: give only one");
  }
  if (read_index && (at != 0 || staleness_max_ms != 0)) {
    return absl::InvalidArgumentError(
        "CONSISTENCY_READ_INDEX reads the newest state: leave it out with at or staleness_max_ms");
  }
  return absl::OkStatus();
}

// Returns the place for a field that limits the life of the written value, or null for any other.
uint64_t* LifeField(uint32_t field, ParsedOperation* operation) {
  if (operation->kind == Operation::kSet && field == 5) return &operation->expires_after_ms;
  if (operation->kind == Operation::kSet && field == 6) return &operation->lease_id;
  if (operation->kind == Operation::kCas && field == 8) return &operation->expires_after_ms;
  if (operation->kind == Operation::kCas && field == 9) return &operation->lease_id;
  return nullptr;
}

// Parses one of the fields 2 and 4 to 9. The operations of a batch share those up to 8.
// Returns false if this kind of operation has no such field.
bool ParseOperationField(const WireReader& reader, ParsedOperation* operation, int* expectations) {
  const bool writes = operation->kind == Operation::kSet || operation->kind == Operation::kCas;
  const bool compares = operation->kind == Operation::kCas;
  if (uint64_t* const life = LifeField(reader.field(), operation)) {
    *life = reader.number();
    return IsNumber(reader);
  }
  switch (reader.field()) {
    case 2:
      operation->key = reader.span();
      return IsBytes(reader);
    case 4:
      operation->value = reader.span();
      return writes && IsBytes(reader);
    case 5:
      operation->expectation = Expectation::kValue;
      operation->expected_value = reader.span();
      ++*expectations;
      return compares && IsBytes(reader);
    case 6:
      operation->expectation = Expectation::kVersion;
      operation->expected_version = reader.number();
      ++*expectations;
      return compares && IsNumber(reader);
    case 7:
      operation->expectation = reader.number() != 0 ? Expectation::kAbsent : Expectation::kNone;
      ++*expectations;
      return compares && IsNumber(reader);
    default:
      return false;
  }
}

absl::Status CheckOperation(const ParsedOperation& operation, int expectations) {
  if (operation.key.size == 0) {
    return absl::InvalidArgumentError("the key is empty: a key has at least 1 byte");
  }
  if (operation.expires_after_ms > kExpiresAfterMsMax) {
    return absl::InvalidArgumentError(
        absl::StrCat("expires_after_ms is ", operation.expires_after_ms, "; the limit is ",
                     kExpiresAfterMsMax, " (100 years): give 0 for a value that never expires"));
  }
  if (operation.kind != Operation::kCas) return absl::OkStatus();
  if (expectations == 0) {
    return absl::InvalidArgumentError(
        "the cas has no condition: give expected_value, expected_version or expected_absent");
  }
  if (expectations > 1) {
    return absl::InvalidArgumentError("the cas has more than one condition: give one");
  }
  if (operation.expectation == Expectation::kNone) {
    return absl::InvalidArgumentError("expected_absent is false: it may only be given as true");
  }
  if (operation.expectation == Expectation::kVersion && operation.expected_version == 0) {
    return absl::InvalidArgumentError(
        "expected_version is 0, which no key has: use expected_absent for a missing key");
  }
  return absl::OkStatus();
}

absl::string_view RequestName(Operation operation) {
  switch (operation) {
    case Operation::kGet:
      return "GetRequest";
    case Operation::kSet:
      return "SetRequest";
    case Operation::kCas:
      return "CasRequest";
    case Operation::kDelete:
      return "DeleteRequest";
    default:
      return "BatchRequest";
  }
}

// Returns false if the current field is not one of ParsedCommitFields, or comes a second time.
bool ParseCommitField(Operation kind, const WireReader& reader, FieldSet* seen,
                      ParsedCommitFields* commit) {
  const uint32_t field = reader.field();
  const bool is_set = kind == Operation::kSet;
  const bool is_cas = kind == Operation::kCas;
  if ((is_set && field == 8) || (is_cas && field == 10)) {
    commit->keep_expiry = reader.number() != 0;
    return IsNumber(reader) && seen->Add(field);
  }
  if ((is_set && field == 9) || (is_cas && field == 11) ||
      (kind == Operation::kDelete && field == 4)) {
    commit->idempotency_key = reader.span();
    return IsBytes(reader) && seen->Add(field);
  }
  return false;
}

absl::Status ParseSingle(Operation kind, WireReader reader, ParsedRequest* parsed,
                         ParsedCommitFields* commit) {
  const absl::string_view name = RequestName(kind);
  parsed->operations.resize(1);
  ParsedOperation& operation = parsed->operations[0];
  operation.kind = kind;
  int expectations = 0;
  FieldSet seen;
  FieldSet seen_of_commit;
  for (uint64_t begin = reader.offset(); reader.Next(); begin = reader.offset()) {
    if (commit != nullptr && ParseCommitField(kind, reader, &seen_of_commit, commit)) {
      commit->encoded.push_back({begin, reader.offset() - begin});
      continue;
    }
    const uint32_t field = reader.field();
    if (field > 9) return UnknownField(name, field);
    if (!seen.Add(field)) return Repeated(name, field);
    if (field == 1 && IsBytes(reader)) {
      parsed->collection = reader.span();
    } else if (field == 3 && kind == Operation::kGet && IsNumber(reader)) {
      absl::Status status = ParseConsistency(reader, &parsed->read_index);
      if (!status.ok()) return status;
    } else if (field == 3 && kind != Operation::kGet && IsBytes(reader)) {
      absl::Status status = ParseRequestId(reader.Message(), &parsed->request_id.emplace());
      if (!status.ok()) return status;
    } else if ((field == 4 || field == 5) && kind == Operation::kGet && IsNumber(reader)) {
      (field == 4 ? parsed->at : parsed->staleness_max_ms) = reader.number();
    } else if (field == 6 && kind == Operation::kGet && IsNumber(reader)) {
      parsed->at_least_version = reader.number();
    } else if (field == 7 && kind == Operation::kSet && IsNumber(reader)) {
      if (absl::Status status = ParseDurability(reader, parsed); !status.ok()) return status;
    } else if (!ParseOperationField(reader, &operation, &expectations)) {
      return UnknownField(name, field);
    }
  }
  if (!reader.ok()) return Malformed(name);
  absl::Status status = CheckReadPoint(parsed->at, parsed->staleness_max_ms, /*snapshot=*/false,
                                       parsed->read_index, parsed->at_least_version);
  return status.ok() ? CheckOperation(operation, expectations) : status;
}

// Parses the message in the oneof of a BatchOperation.
absl::Status ParseInner(WireReader reader, ParsedOperation* operation, bool* has_newer_fields) {
  int expectations = 0;
  FieldSet seen;
  while (reader.Next()) {
    const uint32_t field = reader.field();
    if (field > 10) return UnknownField("BatchOperation", field);
    if (!seen.Add(field)) return Repeated("BatchOperation", field);
    const bool is_cas = operation->kind == Operation::kCas;
    if (IsNumber(reader) &&
        ((field == 7 && operation->kind == Operation::kSet) || (field == 10 && is_cas))) {
      operation->keep_expiry = reader.number() != 0;
      *has_newer_fields = true;
    } else if (field > 8 || !ParseOperationField(reader, operation, &expectations)) {
      return UnknownField("an operation of BatchOperation", field);
    }
  }
  if (!reader.ok()) return Malformed("BatchOperation");
  if (operation->lease_id != 0) {
    return absl::InvalidArgumentError(
        "a batch takes no lease_id, because only a transaction can attach a key to a lease: use "
        "Set, Pipeline or Commit for that key");
  }
  return CheckOperation(*operation, expectations);
}

absl::Status ParseBatchOperation(WireReader reader, ParsedOperation* operation,
                                 ParsedRequest* batch) {
  static constexpr Operation kKinds[] = {Operation::kNone, Operation::kGet, Operation::kSet,
                                         Operation::kCas, Operation::kDelete};
  FieldSet seen;
  while (reader.Next()) {
    const uint32_t field = reader.field();
    if (field >= 1 && field <= 4 && IsBytes(reader)) {
      if (operation->kind != Operation::kNone) return Repeated("BatchOperation", field);
      operation->kind = kKinds[field];
      absl::Status status = ParseInner(reader.Message(), operation, &batch->has_newer_fields);
      if (!status.ok()) return status;
    } else if (field == 5 && IsNumber(reader)) {
      if (!seen.Add(field)) return Repeated("BatchOperation", field);
      if (reader.number() > std::numeric_limits<uint32_t>::max()) {
        return absl::InvalidArgumentError("position of a BatchOperation is above 2^32 - 1");
      }
      operation->position = static_cast<uint32_t>(reader.number());
    } else if (field == kOwnIdField && IsBytes(reader) && seen.Add(field)) {
      absl::Status status = ParseRequestId(reader.Message(), &batch->own_ids.emplace_back());
      if (!status.ok()) return status;
    } else {
      return UnknownField("BatchOperation", field);
    }
  }
  if (!reader.ok()) return Malformed("BatchOperation");
  if (operation->kind == Operation::kNone) {
    return absl::InvalidArgumentError(
        "an operation of the batch says neither get, set, cas nor delete");
  }
  return absl::OkStatus();
}

absl::Status ParseBatch(const absl::Cord& request, ParsedRequest* parsed) {
  FieldSet seen;
  WireReader reader(request);
  while (reader.Next()) {
    const uint32_t field = reader.field();
    absl::Status status;
    if (field <= 6 && field != 4 && !seen.Add(field)) return Repeated("BatchRequest", field);
    if (field == 1 && IsBytes(reader)) {
      parsed->collection = reader.span();
    } else if (field == 2 && IsBytes(reader)) {
      status = ParseRequestId(reader.Message(), &parsed->request_id.emplace());
    } else if (field == 3 && IsNumber(reader)) {
      status = ParseConsistency(reader, &parsed->read_index);
    } else if (field == 4 && IsBytes(reader)) {
      ParsedOperation& operation = parsed->operations.emplace_back();
      operation.message = reader.span();
      status = ParseBatchOperation(reader.Message(), &operation, parsed);
      operation.own_ids = static_cast<uint32_t>(parsed->own_ids.size());
      if (operation.position == 0 && operation.own_ids == 0) {
        operation.position = static_cast<uint32_t>(parsed->operations.size() - 1);
      }
    } else if (field == 5 && IsNumber(reader)) {
      status = ParseDurability(reader, parsed);
    } else if (field == 6 && IsNumber(reader)) {
      parsed->at = reader.number();
      parsed->has_newer_fields = true;
    } else if (field == kShareField && IsNumber(reader)) {
      parsed->share_bytes = static_cast<uint32_t>(reader.number());
    } else {
      return UnknownField("BatchRequest", field);
    }
    if (!status.ok()) return status;
  }
  if (!reader.ok()) return Malformed("BatchRequest");
  if (!parsed->own_ids.empty() && parsed->operations[0].own_ids == 0) {
    return UnknownField("BatchOperation", kOwnIdField);
  }
  if (parsed->operations.empty()) {
    return absl::InvalidArgumentError("the batch has no operations: it needs at least 1");
  }
  if (parsed->at == 0) return absl::OkStatus();
  for (const ParsedOperation& operation : parsed->operations) {
    if (operation.kind == Operation::kGet) continue;
    return absl::InvalidArgumentError(
        "a batch with `at` reads the past, so it may only get: send the writes in another batch");
  }
  return CheckReadPoint(parsed->at, /*staleness_max_ms=*/0, /*snapshot=*/false, parsed->read_index,
                        /*at_least_version=*/0);
}

absl::Status CheckScanOptions(const ParsedScan& scan) {
  if (scan.each_page && (scan.at != 0 || scan.snapshot)) {
    return absl::InvalidArgumentError(
        "at and snapshot read all pages at one version: leave each_page out with them");
  }
  if (scan.count_only && (scan.limit != 0 || scan.reverse)) {
    return absl::InvalidArgumentError(
        "count_only counts all keys of the interval: leave limit and reverse out with it");
  }
  return CheckReadPoint(scan.at, scan.staleness_max_ms, scan.snapshot, scan.read_index,
                        scan.at_least_version);
}

}  // namespace

absl::Status ParseRequestId(WireReader reader, RequestId* id) {
  FieldSet seen;
  while (reader.Next()) {
    const uint32_t field = reader.field();
    if (field > 4 || !IsNumber(reader)) return UnknownField("RequestId", field);
    if (!seen.Add(field)) return Repeated("RequestId", field);
    switch (field) {
      case 1:
        id->client_id = reader.number();
        break;
      case 2:
        id->sequence = reader.number();
        break;
      case 3:
        id->acked_below = reader.number();
        break;
      case 4:
        id->issued_at_ms = reader.number();
        break;
    }
  }
  if (!reader.ok()) return Malformed("RequestId");
  return CheckRequestId(*id);
}

absl::Status CheckRequestId(const RequestId& id) {
  if (id.client_id == 0) return absl::InvalidArgumentError("request_id.client_id is 0");
  if (id.sequence == 0) return absl::InvalidArgumentError("request_id.sequence is 0");
  if (id.issued_at_ms == 0) return absl::InvalidArgumentError("request_id.issued_at_ms is 0");
  if (id.acked_below > id.sequence) {
    return absl::InvalidArgumentError(absl::StrCat("request_id.acked_below is ", id.acked_below,
                                                   ", above the request's own sequence ",
                                                   id.sequence));
  }
  if (id.sequence > std::numeric_limits<uint64_t>::max() / 2) {
    return absl::InvalidArgumentError("request_id.sequence is above 2^63 - 1");
  }
  return absl::OkStatus();
}

absl::Status ParseRequest(Operation operation, const absl::Cord& request, ParsedRequest* parsed,
                          ParsedCommitFields* commit) {
  switch (operation) {
    case Operation::kGet:
    case Operation::kSet:
    case Operation::kCas:
    case Operation::kDelete:
      return ParseSingle(operation, WireReader(request), parsed, commit);
    case Operation::kBatch:
      return ParseBatch(request, parsed);
    case Operation::kBatchRead: {
      const absl::Status status = ParseBatch(request, parsed);
      if (!status.ok() || parsed->at != 0) return status;
      return absl::InvalidArgumentError("a batch without `at` must go through the log");
    }
    default:
      return absl::InvalidArgumentError(
          absl::StrCat("operation ", static_cast<int>(operation), " has no keys of the kv type"));
  }
}

absl::Status ParseRequestAt(Operation kind, const absl::Cord& bytes, ByteSpan span,
                            ParsedRequest* parsed, ParsedCommitFields* commit) {
  return ParseSingle(kind, WireReader(bytes).At(span), parsed, commit);
}

std::vector<RequestId> ListOwnIds(const ParsedRequest& parsed) {
  std::vector<RequestId> ids;
  if (parsed.own_ids.empty()) return ids;
  ids.reserve(parsed.operations.size());
  for (const ParsedOperation& operation : parsed.operations) {
    ids.emplace_back(parsed.own_ids[operation.own_ids - 1]).sequence += operation.position;
  }
  return ids;
}

absl::Status ParseScan(const absl::Cord& request, ParsedScan* parsed) {
  FieldSet seen;
  WireReader reader(request);
  while (reader.Next()) {
    const uint32_t field = reader.field();
    if (field == kWithoutWaitersField || field == kLargeSliceField) {
      (field == kLargeSliceField ? parsed->large_slice : parsed->without_waiters) = true;
      continue;
    }
    const bool is_bytes = field <= 3;
    // The node has replaced field 14, the prefix, by bounds.
    if (field == 14 || field > 16 || (is_bytes ? !IsBytes(reader) : !IsNumber(reader))) {
      return UnknownField("ScanRequest", field);
    }
    if (!seen.Add(field)) return Repeated("ScanRequest", field);
    switch (field) {
      case 1:
        parsed->collection = reader.span();
        break;
      case 2:
        parsed->start = reader.span();
        break;
      case 3:
        parsed->end = reader.span();
        break;
      case 4: {
        absl::Status status = ParseConsistency(reader, &parsed->read_index);
        if (!status.ok()) return status;
        break;
      }
      case 5:
        parsed->limit = reader.number();
        break;
      case 6:
        parsed->keys_only = reader.number() != 0;
        break;
      case 7:
        parsed->page_rows_max = reader.number() & 0xffffffff;
        break;
      case 8:
        parsed->page_bytes_max = reader.number() & 0xffffffff;
        break;
      case 9:
        parsed->at = reader.number();
        break;
      case 10:
        parsed->staleness_max_ms = reader.number();
        break;
      case 11:
        parsed->snapshot = reader.number() != 0;
        break;
      case 12:
        parsed->at_least_version = reader.number();
        break;
      case 13:
        parsed->reverse = reader.number() != 0;
        break;
      case 15:
        parsed->each_page = reader.number() != 0;
        break;
      case 16:
        parsed->count_only = reader.number() != 0;
        break;
    }
  }
  return reader.ok() ? CheckScanOptions(*parsed) : Malformed("ScanRequest");
}

}  // namespace rasputin::kv
