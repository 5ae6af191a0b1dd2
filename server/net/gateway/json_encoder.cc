// Implements json_encoder.h.

#include "server/net/gateway/json_encoder.h"

#include <cstddef>
#include <iterator>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "api/console/http/http_parser.h"
#include "api/console/proto_json.h"

namespace rasputin::server {
namespace {

constexpr char kJsonType[] = "application/json";
constexpr char kUnprintable[] = "the answer cannot be written as JSON; use gRPC";
constexpr absl::string_view kEndOfLine = "}\n";
constexpr size_t kJsonStepBytes = 16 << 10;

ResponsePart BrokenOff() {
  ResponsePart part;
  part.failure = kUnprintable;
  part.breaks_off = true;
  return part;
}

int HttpStatusOf(const absl::Status& status) {
  // The index is the code of gRPC.
  static constexpr int kStatuses[] = {200, 499, 500, 400, 504, 404, 409, 403, 429,
                                      400, 409, 400, 501, 500, 503, 500, 401};
  const auto code = static_cast<size_t>(status.raw_code());
  return code < std::size(kStatuses) ? kStatuses[code] : 500;
}

// Adds fields to the object that StatusToJson writes.
std::string StatusToJsonWith(const absl::Status& status, absl::string_view fields) {
  std::string json = StatusToJson(status);
  json.pop_back();
  return absl::StrCat(json, ",", fields, "}");
}

ResponsePart ErrorOfStream(const absl::Status& status) {
  const int http_status = HttpStatusOf(status);
  const std::string older_fields =
      absl::StrCat(R"("grpc_code":)", status.raw_code(), R"(,"http_code":)", http_status,
                   R"(,"http_status":")", api::ReasonPhraseOf(http_status), "\"");
  return {http_status,
          {{"content-type", kJsonType}},
          absl::StrCat(R"({"error":)", StatusToJsonWith(status, older_fields), "}\n")};
}

}  // namespace

ResponsePart JsonEncoder::Encode(const absl::Cord& message) {
  if (printer_ != nullptr) {
    printer_->Append(message);
    return Continue();
  }
  const std::optional<uint64_t> announced_bytes = std::exchange(announced_bytes_, std::nullopt);
  printer_ = std::make_unique<JsonPrinter>(type_, announced_bytes.value_or(message.size()));
  printer_->Append(message);
  ResponsePart part{200, {{"content-type", kJsonType}}, many_ ? R"({"result":)" : ""};
  bool is_sound = Print(&part.body);
  if (announced_bytes.has_value()) return is_sound ? std::move(part) : BrokenOff();
  if (is_sound && printer_ != nullptr) {
    const std::optional<uint64_t> rest_bytes = printer_->MeasureRest();
    is_sound = rest_bytes.has_value();
    part.rest_bytes = rest_bytes.value_or(0) + (many_ ? kEndOfLine.size() : 0);
  }
  if (!is_sound) {
    printer_.reset();
    has_more_ = false;
    part = End(absl::InternalError(kUnprintable));
    part.failure = kUnprintable;
  } else if (!many_) {
    part.headers.emplace_back("content-length", absl::StrCat(part.body.size() + part.rest_bytes));
  }
  return part;
}

ResponsePart JsonEncoder::Continue() {
  ResponsePart part;
  if (!Print(&part.body)) return BrokenOff();
  return part;
}

bool JsonEncoder::Print(std::string* json) {
  using Progress = JsonPrinter::Progress;
  const Progress progress = printer_->Print(kJsonStepBytes, json);
  has_more_ = progress == Progress::kHasMore;
  if (progress == Progress::kDone) {
    printer_.reset();
    if (many_) absl::StrAppend(json, kEndOfLine);
  }
  return progress != Progress::kMalformed;
}

ResponsePart JsonEncoder::End(const absl::Status& status) {
  if (!status.ok()) return many_ ? ErrorOfStream(status) : JsonError(status);
  return printer_ == nullptr ? ResponsePart() : BrokenOff();
}

std::string StatusToJson(const absl::Status& status) {
  return absl::StrCat(R"({"code":)", status.raw_code(), R"(,"message":)",
                      api::QuoteForJson(status.message()), "}");
}

ResponsePart WholeResponse(int status, absl::string_view content_type, std::string body) {
  ResponsePart response;
  response.status = status;
  response.headers = {{"content-type", std::string(content_type)},
                      {"content-length", absl::StrCat(body.size())}};
  response.body = std::move(body);
  return response;
}

ResponsePart JsonError(const absl::Status& status) {
  ResponsePart response = WholeResponse(
      HttpStatusOf(status), kJsonType,
      StatusToJsonWith(status, absl::StrCat(R"("error":)", api::QuoteForJson(status.message()))));
  if (absl::IsUnauthenticated(status)) {
    response.headers.emplace_back("www-authenticate", std::string(status.message()));
  }
  return response;
}

}  // namespace rasputin::server
