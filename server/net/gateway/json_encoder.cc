// Implements json_encoder.h.

#include "server/net/gateway/json_encoder.h"

#include <iterator>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/console/proto_json.h"
#include "google/protobuf/message.h"
#include "google/protobuf/util/json_util.h"

namespace rasputin::server {
namespace {

constexpr char kJsonType[] = "application/json";

int HttpStatusOf(const absl::Status& status) {
  // The index is the code of gRPC.
  static constexpr int kStatuses[] = {200, 499, 500, 400, 504, 404, 409, 403, 429,
                                      400, 409, 400, 501, 500, 503, 500, 401};
  const auto code = static_cast<size_t>(status.raw_code());
  return code < std::size(kStatuses) ? kStatuses[code] : 500;
}

ResponsePart LineOfStream(int status, absl::string_view field, absl::string_view json) {
  return {status, {{"content-type", kJsonType}}, absl::StrCat("{\"", field, "\":", json, "}\n")};
}

}  // namespace

ResponsePart JsonEncoder::Encode(const absl::Cord& message) {
  const auto fail = [this](const absl::Status& why) {
    ResponsePart part = End(why);
    part.failure = std::string(why.message());
    return part;
  };
  if (!many_ && message.size() > kAnswerBytesMax) {
    return fail(absl::ResourceExhaustedError(absl::StrCat(
        "the call was executed, but its answer has ", message.size(),
        " bytes, and JSON carries at most ", kAnswerBytesMax, "; set a limit or use gRPC")));
  }
  // The encoding may repeat a field or spell out a default, and the printer would show both.
  const std::unique_ptr<google::protobuf::Message> parsed(
      google::protobuf::MessageFactory::generated_factory()->GetPrototype(type_)->New());
  google::protobuf::util::JsonPrintOptions options;
  options.preserve_proto_field_names = true;
  std::string json;
  if (!parsed->ParseFromString(std::string(message)) ||
      !google::protobuf::util::MessageToJsonString(*parsed, &json, options).ok()) {
    return fail(absl::InternalError("the answer cannot be written as JSON; use gRPC"));
  }
  return many_ ? LineOfStream(200, "result", json) : WholeResponse(200, kJsonType, std::move(json));
}

ResponsePart JsonEncoder::End(const absl::Status& status) {
  if (status.ok()) return {};
  return many_ ? LineOfStream(HttpStatusOf(status), "error", StatusToJson(status))
               : JsonError(status);
}

std::string StatusToJson(const absl::Status& status) {
  return absl::StrCat(R"({"code":)", status.raw_code(), R"(,"message":)",
                      client::QuoteForJson(status.message()), "}");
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
  ResponsePart response = WholeResponse(HttpStatusOf(status), kJsonType, StatusToJson(status));
  if (absl::IsUnauthenticated(status)) {
    response.headers.emplace_back("www-authenticate", std::string(status.message()));
  }
  return response;
}

}  // namespace rasputin::server
