// See response.h. Field numbers are those of rasputin/kv/v1/kv.proto and rasputin/v1/error.proto.

#include "kv/pairs/response.h"

#include <utility>

#include "kv/pairs/batch_division.h"

namespace rasputin::kv {
namespace {

// A Cord copies pieces up to this size anyway, so such a response is built in one piece.
constexpr size_t kFlatValueBytesMax = 511;
// The fields beside the value of a GetResponse take at most this much.
constexpr size_t kGetHeadBytesMax = 49;

// The gRPC code and the ErrorReason of a failed outcome.
struct ErrorCodes {
  int code;
  uint64_t reason;
};

ErrorCodes CodesOf(OutcomeCode code) {
  switch (code) {
    case OutcomeCode::kSessionExpired:
      return {2, 9};  // The code is UNKNOWN, because the operation may have been executed.
    case OutcomeCode::kFailedPrecondition:
      return {9, 8};
    case OutcomeCode::kResourceExhausted:
      return {8, 3};
    case OutcomeCode::kNotFound:
      return {5, 6};
    case OutcomeCode::kAlreadyExists:
      return {6, 7};
    default:
      return {3, 5};
  }
}

void AppendValue(uint32_t field, const ResponseValue& value, absl::Cord* out) {
  if (!value.bytes.empty()) {
    std::string header;
    AppendBytesHeader(field, value.bytes.size(), &header);
    out->Append(header);
    out->Append(value.bytes);
  }
}

}  // namespace

ResponseValue ValueOf(OwnedRow row) {
  if (row.unread_bytes != 0) return {absl::Cord(), true};
  ResponseValue value;
  value.bytes = absl::Cord(std::move(row.bytes));
  value.bytes.RemovePrefix(row.payload_offset);
  return value;
}

absl::Cord EncodeGetResponse(std::optional<OwnedRow> row, uint64_t read_version) {
  std::string fields;
  if (!row) {
    AppendNumberField(4, read_version, &fields);
    return absl::Cord(fields);
  }
  const uint64_t expires = row->expires;
  const uint64_t lease_id = row->lease_id;
  const bool is_short = row->payload().size() <= kFlatValueBytesMax;
  if (is_short) fields.reserve(kGetHeadBytesMax + row->payload().size());
  AppendNumberField(1, 1, &fields);
  AppendNumberField(2, row->version, &fields);
  absl::Cord response;
  if (is_short) {
    AppendBytesField(3, row->payload(), &fields);
  } else {
    response = std::exchange(fields, {});
    AppendValue(3, ValueOf(*std::move(row)), &response);
  }
  AppendNumberField(4, read_version, &fields);
  AppendNumberField(5, expires, &fields);
  AppendNumberField(6, lease_id, &fields);
  response.Append(fields);
  return response;
}

std::string EncodeSetResponse(uint64_t version) {
  std::string response;
  AppendNumberField(1, version, &response);
  return response;
}

absl::Cord EncodeCasResponse(bool success, bool found, uint64_t version,
                             const ResponseValue& value) {
  std::string head;
  AppendNumberField(1, success ? 1 : 0, &head);
  AppendNumberField(2, found ? 1 : 0, &head);
  AppendNumberField(3, version, &head);
  if (value.omitted) AppendNumberField(5, 1, &head);
  absl::Cord response(std::move(head));
  if (!value.omitted) AppendValue(4, value, &response);
  return response;
}

void CompleteCasResponse(absl::Cord value, absl::Cord* response) {
  bool success = false;
  for (WireReader fields(*response); fields.Next();) {
    if (fields.field() == 4 || fields.field() == 5) return;
    success |= fields.field() == 1;
  }
  if (success) AppendValue(4, {std::move(value)}, response);
}

absl::Cord EncodeDeleteResponse(uint64_t previous_version, const ResponseValue& previous,
                                uint64_t version) {
  std::string head;
  AppendNumberField(1, 1, &head);
  AppendNumberField(2, previous_version, &head);
  absl::Cord response(head);
  if (!previous.omitted) AppendValue(3, previous, &response);
  std::string tail;
  AppendNumberField(4, version, &tail);
  AppendNumberField(5, previous.omitted ? 1 : 0, &tail);
  response.Append(tail);
  return response;
}

absl::Cord EncodeBatchResult(uint32_t field, const Outcome& outcome) {
  if (outcome.code != OutcomeCode::kOk) {
    const ErrorCodes codes = CodesOf(outcome.code);
    std::string detail;
    AppendNumberField(1, codes.reason, &detail);
    return ErrorResult(codes.code, outcome.message, absl::Cord(detail));
  }
  std::string header;
  AppendBytesHeader(field, outcome.response.size(), &header);
  absl::Cord result(header);
  result.Append(outcome.response);
  return result;
}

}  // namespace rasputin::kv
