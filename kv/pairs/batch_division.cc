// See batch_division.h. Field numbers are those of rasputin/kv/v1/kv.proto.

#include "kv/pairs/batch_division.h"

#include "absl/strings/str_cat.h"
#include "api/text/reason.h"
#include "kv/format/wire.h"
#include "kv/pairs/request_parser.h"

namespace rasputin::kv {
namespace {

void AppendBytesCord(uint32_t field, const absl::Cord& payload, absl::Cord* out) {
  std::string header;
  AppendBytesHeader(field, payload.size(), &header);
  out->Append(header);
  out->Append(payload);
}

}  // namespace

absl::StatusOr<std::vector<std::string>> BatchKeys(const absl::Cord& request) {
  ParsedRequest parsed;
  absl::Status status = ParseRequest(Operation::kBatch, request, &parsed);
  if (!status.ok()) return status;
  const CordBytes bytes(request);
  std::vector<std::string> keys(parsed.operations.size());
  for (size_t i = 0; i < keys.size(); ++i) bytes.AppendTo(parsed.operations[i].key, &keys[i]);
  return keys;
}

absl::StatusOr<absl::Cord> SubBatch(const absl::Cord& request, absl::Span<const uint32_t> indexes) {
  ParsedRequest parsed;
  absl::Status status = ParseRequest(Operation::kBatch, request, &parsed);
  if (!status.ok()) return status;
  const CordBytes bytes(request);
  std::string head;
  if (parsed.collection.size > 0) AppendBytesHeader(1, parsed.collection.size, &head);
  bytes.AppendTo(parsed.collection, &head);
  if (parsed.request_id) {
    std::string id;
    AppendNumberField(1, parsed.request_id->client_id, &id);
    AppendNumberField(2, parsed.request_id->sequence, &id);
    AppendNumberField(3, parsed.request_id->acked_below, &id);
    AppendNumberField(4, parsed.request_id->issued_at_ms, &id);
    AppendBytesField(2, id, &head);
  }
  AppendNumberField(3, parsed.read_index ? 2 : 0, &head);
  AppendNumberField(6, parsed.at, &head);
  absl::Cord batch(head);
  for (uint32_t index : indexes) {
    if (index >= parsed.operations.size()) {
      return absl::InvalidArgumentError(
          absl::StrCat("no operation ", index, " in a batch of ", parsed.operations.size()));
    }
    const ParsedOperation& operation = parsed.operations[index];
    // Copy the operation unchanged, but replace any position that it already has.
    absl::Cord message;
    WireReader reader = WireReader(request).At(operation.message);
    while (reader.Next()) {
      if (reader.field() == 5) continue;
      AppendBytesCord(reader.field(), bytes.Sub(reader.span()), &message);
    }
    std::string position;
    AppendNumberField(5, operation.position, &position);
    message.Append(position);
    AppendBytesCord(4, message, &batch);
  }
  return batch;
}

void SetShare(uint64_t bytes, absl::Cord* batch) {
  std::string share;
  AppendNumberField(kShareField, bytes, &share);
  batch->Append(share);
}

uint64_t SizeBeyondShare(const absl::Cord& result) {
  WireReader reader(result);
  return reader.Next() && reader.field() == kShareField ? reader.number() : 0;
}

absl::Cord GetWithoutRoom() {
  constexpr int kResourceExhausted = 8;
  std::string detail;
  AppendNumberField(1, 3, &detail);  // ERROR_REASON_OVERLOADED.
  return ErrorResult(kResourceExhausted,
                     absl::StrCat("the answers of the batch would have over ", kBatchAnswerBytesMax,
                                  " bytes: ", api::PhraseOf(api::Reason::kAnswerTooLarge)),
                     absl::Cord(detail));
}

absl::StatusOr<std::vector<absl::Cord>> BatchResults(const absl::Cord& response, uint32_t count) {
  const CordBytes bytes(response);
  std::vector<absl::Cord> results;
  WireReader reader(response);
  while (reader.Next()) {
    if (reader.field() != 1 || reader.type() != WireType::kBytes) continue;
    results.push_back(bytes.Sub(reader.span()));
  }
  if (!reader.ok()) return absl::InternalError("a range's answer is not a BatchResponse");
  if (results.size() != count) {
    return absl::InternalError(
        absl::StrCat("a range answered ", results.size(), " operations of ", count));
  }
  return results;
}

absl::Cord ErrorResult(int code, absl::string_view message, const absl::Cord& detail) {
  std::string head;
  AppendNumberField(1, static_cast<uint64_t>(code), &head);
  AppendBytesField(2, message, &head);
  absl::Cord error(head);
  if (!detail.empty()) AppendBytesCord(3, detail, &error);
  absl::Cord result;
  AppendBytesCord(5, error, &result);
  return result;
}

absl::Cord WithoutValue(const absl::Cord& result) {
  constexpr uint32_t kGet = 1;
  constexpr uint32_t kCas = 3;
  constexpr uint32_t kDelete = 4;
  constexpr uint32_t kOmitted = 5;  // This is `value_omitted` in CasResponse and DeleteResponse.
  WireReader reader(result);
  if (!reader.Next()) return result;
  const uint32_t kind = reader.field();
  if (kind != kGet && kind != kCas && kind != kDelete) return result;
  const uint32_t value_field = kind == kCas ? 4 : 3;
  bool has_value = false;
  std::string rest;
  for (WireReader response = reader.Message(); response.Next();) {
    if (response.field() == value_field) {
      has_value = true;
    } else {
      AppendNumberField(response.field(), response.number(), &rest);
    }
  }
  if (!has_value) return result;
  if (kind == kGet) return GetWithoutRoom();
  AppendNumberField(kOmitted, 1, &rest);
  absl::Cord without;
  AppendBytesCord(kind, absl::Cord(rest), &without);
  return without;
}

absl::Cord BatchResponseOf(absl::Span<const absl::Cord> results) {
  absl::Cord response;
  for (const absl::Cord& result : results) AppendBytesCord(1, result, &response);
  return response;
}

}  // namespace rasputin::kv
