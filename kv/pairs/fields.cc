// See fields.h.

#include "kv/pairs/fields.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace rasputin::kv {
namespace {

std::string Copy(const CordBytes& bytes, ByteSpan span) {
  std::string copy;
  bytes.AppendTo(span, &copy);
  return copy;
}

absl::StatusOr<RequestFields> ScanFields(const absl::Cord& request) {
  ParsedScan scan;
  absl::Status status = ParseScan(request, &scan);
  if (!status.ok()) return status;
  if (scan.without_waiters || scan.large_slice) {
    return absl::InvalidArgumentError(
        absl::StrCat("field ", scan.large_slice ? kLargeSliceField : kWithoutWaitersField,
                     " of ScanRequest is only for nodes: leave it out"));
  }
  const CordBytes bytes(request);
  RequestFields fields;
  fields.collection = Copy(bytes, scan.collection);
  fields.read_index = scan.read_index;
  fields.at = scan.at;
  fields.staleness_max_ms = scan.staleness_max_ms;
  fields.snapshot = scan.snapshot;
  fields.at_least_version = scan.at_least_version;
  fields.first_key = Copy(bytes, scan.start);
  fields.last_key = Copy(bytes, scan.end);
  fields.request_bytes = request.size();
  fields.key_bytes_max = std::max(scan.start.size, scan.end.size);
  return fields;
}

// Finds the lowest and the highest key. If the Cord is contiguous, no other key is copied.
void FindBounds(const CordBytes& bytes, const ParsedRequest& parsed, RequestFields* fields) {
  std::string scratch;
  size_t first = 0;
  size_t last = 0;
  std::string first_scratch;
  std::string last_scratch;
  absl::string_view first_key = bytes.View(parsed.operations[0].key, &first_scratch);
  absl::string_view last_key = bytes.View(parsed.operations[0].key, &last_scratch);
  for (size_t i = 1; i < parsed.operations.size(); ++i) {
    const absl::string_view key = bytes.View(parsed.operations[i].key, &scratch);
    if (key < first_key) {
      first = i;
      first_key = bytes.View(parsed.operations[first].key, &first_scratch);
    }
    if (key > last_key) {
      last = i;
      last_key = bytes.View(parsed.operations[last].key, &last_scratch);
    }
  }
  fields->first_key.assign(first_key.data(), first_key.size());
  fields->last_key.assign(last_key.data(), last_key.size());
}

absl::Status OverLimit(absl::string_view what, uint64_t actual, uint64_t limit) {
  return absl::InvalidArgumentError(
      absl::StrCat(what, " has ", actual, " bytes; the limit is ", limit, " bytes"));
}

}  // namespace

absl::StatusOr<RequestFields> ReadFields(Operation operation, const absl::Cord& request) {
  if (operation == Operation::kScan) return ScanFields(request);
  ParsedRequest parsed;
  absl::Status status = ParseRequest(operation, request, &parsed);
  if (!status.ok()) return status;
  return FieldsOf(request, parsed);
}

absl::StatusOr<RequestFields> FieldsOf(const absl::Cord& request, const ParsedRequest& parsed) {
  // Such an id would escape the mask that keeps the ids of users apart.
  if (!parsed.own_ids.empty()) {
    return absl::InvalidArgumentError(
        absl::StrCat("field ", kOwnIdField,
                     " of BatchOperation is not for clients: give the batch one request_id"));
  }
  if (parsed.share_bytes.has_value()) {
    return absl::InvalidArgumentError(
        absl::StrCat("field ", kShareField, " of BatchRequest is only for nodes: leave it out"));
  }
  const CordBytes bytes(request);
  RequestFields fields;
  fields.collection = Copy(bytes, parsed.collection);
  fields.request_id = parsed.request_id;
  fields.read_index = parsed.read_index;
  fields.at = parsed.at;
  fields.staleness_max_ms = parsed.staleness_max_ms;
  fields.at_least_version = parsed.at_least_version;
  fields.may_be_early = !parsed.wants_quorum;
  fields.has_newer_fields = parsed.has_newer_fields;
  fields.lease_id = parsed.operations[0].lease_id;
  fields.operations = static_cast<uint32_t>(parsed.operations.size());
  fields.request_bytes = request.size();
  for (const ParsedOperation& one : parsed.operations) {
    if (one.kind != Operation::kGet) fields.mutates = true;
    if (one.kind != Operation::kSet || one.keep_expiry) fields.may_be_early = false;
    fields.key_bytes_max = std::max(fields.key_bytes_max, one.key.size);
    fields.value_bytes_max =
        std::max({fields.value_bytes_max, one.value.size, one.expected_value.size});
  }
  FindBounds(bytes, parsed, &fields);
  return fields;
}

BatchCount CountOperations(const absl::Cord& batch) {
  constexpr uint32_t kOperationsField = 4;
  constexpr uint32_t kGetField = 1;
  constexpr uint32_t kDeleteField = 4;
  BatchCount count;
  for (WireReader request(batch); request.Next();) {
    if (request.field() != kOperationsField || request.type() != WireType::kBytes) continue;
    WireReader operation = request.Message();
    ++count.operations;
    if (!operation.Next()) continue;
    if (operation.field() != kGetField) ++count.mutations;
    if (operation.field() == kDeleteField) ++count.deletes;
  }
  return count;
}

absl::Status CheckLimits(const RequestFields& fields, const Limits& limits) {
  if (fields.key_bytes_max > limits.key_bytes_max) {
    return OverLimit("the key", fields.key_bytes_max, limits.key_bytes_max);
  }
  if (fields.value_bytes_max > limits.value_bytes_max) {
    return OverLimit("the value", fields.value_bytes_max, limits.value_bytes_max);
  }
  if (fields.request_bytes > limits.request_bytes_max) {
    return OverLimit("the request", fields.request_bytes, limits.request_bytes_max);
  }
  if (fields.operations > limits.batch_operations_max) {
    return absl::InvalidArgumentError(absl::StrCat("the batch has ", fields.operations,
                                                   " operations; the limit is ",
                                                   limits.batch_operations_max));
  }
  return absl::OkStatus();
}

}  // namespace rasputin::kv
