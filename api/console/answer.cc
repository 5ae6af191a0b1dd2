// Implements answer.h.

#include "api/console/answer.h"

#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "api/console/proto_json.h"
#include "api/console/public_fields.h"
#include "api/console/shortening.h"
#include "rasputin/admin/v1/admin.pb.h"

namespace rasputin::api {
namespace {

constexpr size_t kErrorBytesMax = 2000;

struct ErrorForm {
  int http_code;
  const char* public_sentence;
};

ErrorForm ErrorFormOf(absl::StatusCode code) {
  switch (code) {
    case absl::StatusCode::kInvalidArgument:
    case absl::StatusCode::kOutOfRange:
      return {400, "The cluster refused the question. Check its parameters."};
    case absl::StatusCode::kUnauthenticated:
    case absl::StatusCode::kPermissionDenied:
      return {403, "The cluster refused the caller. Run `rasputin whoami`."};
    case absl::StatusCode::kNotFound:
      return {404, "The cluster does not know this id. Run `rasputin range ls`."};
    case absl::StatusCode::kUnimplemented:
      return {501, "A node is too old for this question. Upgrade it."};
    case absl::StatusCode::kDeadlineExceeded:
      return {504, "The cluster did not answer in time. Run `rasputin doctor`."};
    default:
      return {503, "The cluster cannot answer now. Run `rasputin doctor`."};
  }
}

HttpResponse JsonResponse(int code, std::string body, ConsoleKeys keys) {
  HttpResponse response{code, "application/json", std::move(body)};
  if (keys == ConsoleKeys::kHidden) response.headers.emplace_back("Rasputin-Keys", "hidden");
  return response;
}

template <typename Answer>
HttpResponse RenderAs(const std::string& encoded, ConsoleKeys keys) {
  Answer answer;
  if (!ParseRepairingText(encoded, &answer)) {
    return RenderConsoleError(absl::StatusCode::kInternal,
                              "The answer cannot be read. Ask another node.", keys);
  }
  const FieldFilter filter = keys == ConsoleKeys::kHidden ? IsPublicField : nullptr;
  for (bool shortened = false;; shortened = true) {
    if (std::optional<std::string> json = ProtoToJson(answer, filter, kConsoleAnswerBytesMax)) {
      HttpResponse response = JsonResponse(200, *std::move(json), keys);
      if (shortened) response.headers.emplace_back("Rasputin-Shortened", "true");
      return response;
    }
    if (!Shorten(&answer)) {
      return RenderConsoleError(absl::StatusCode::kResourceExhausted,
                                "The answer is longer than 512 KB. Use the command line.", keys);
    }
  }
}

}  // namespace

HttpResponse RenderConsoleAnswer(ConsoleTopic topic, const absl::StatusOr<std::string>& result,
                                 ConsoleKeys keys) {
  if (!result.ok()) {
    const absl::Status& error = result.status();
    const bool own_words = keys == ConsoleKeys::kShown && !error.message().empty();
    return RenderConsoleError(
        error.code(), own_words ? error.message() : ErrorFormOf(error.code()).public_sentence,
        keys);
  }
  switch (topic) {
    case ConsoleTopic::kProblems:
      return RenderAs<admin::v1::ListProblemsResponse>(*result, keys);
    case ConsoleTopic::kOverview:
      return RenderAs<admin::v1::GetOverviewResponse>(*result, keys);
    case ConsoleTopic::kHeat:
      return RenderAs<admin::v1::GetHeatMapResponse>(*result, keys);
    case ConsoleTopic::kCollections:
      return RenderAs<admin::v1::ListCollectionsResponse>(*result, keys);
    case ConsoleTopic::kRanges:
      return RenderAs<admin::v1::ListRangesResponse>(*result, keys);
    case ConsoleTopic::kLoads:
      return RenderAs<admin::v1::ListLoadsResponse>(*result, keys);
    case ConsoleTopic::kRange:
      break;
  }
  return RenderAs<admin::v1::DescribeRangeResponse>(*result, keys);
}

HttpResponse RenderConsoleError(absl::StatusCode code, absl::string_view sentence,
                                ConsoleKeys keys) {
  return JsonResponse(
      ErrorFormOf(code).http_code,
      absl::StrCat("{\"error\":", QuoteForJson(sentence.substr(0, kErrorBytesMax)), "}"), keys);
}

}  // namespace rasputin::api
