// See exit_code.h.

#include "client/cli/context/exit_code.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/strip.h"
#include "api/text/reason.h"
#include "client/cli/output/output.h"
#include "client/status.h"

namespace rasputin::client {
namespace {

std::string DescribeConflict(const v1::ConflictKey& conflict) {
  constexpr size_t kShownBytesMax = 200;
  const auto quote = [](const std::string& bytes) {
    return absl::StrCat("'", ShowShort(bytes, /*hex=*/false, kShownBytesMax), "'");
  };
  const std::string collection = " of the collection " + Show(conflict.collection(), /*hex=*/false);
  if (!conflict.is_interval())
    return absl::StrCat("on the key ", quote(conflict.key()), collection);
  return absl::StrCat("among the keys from ", quote(conflict.key()), " to ",
                      conflict.end().empty() ? "the end" : quote(conflict.end()), collection);
}

}  // namespace

ExitCode ExitCodeOf(const absl::Status& error, bool mutation) {
  if (mutation && OutcomeIsUnknown(error)) return kOutcomeUnknown;
  switch (error.code()) {
    case absl::StatusCode::kUnavailable:
    case absl::StatusCode::kDeadlineExceeded:
    case absl::StatusCode::kCancelled:
    case absl::StatusCode::kUnknown:
      return kNotReached;
    default:
      return kRefused;
  }
}

std::string ExplainError(const absl::Status& error, bool mutation) {
  std::string message = absl::StrReplaceAll(error.message(), {{"\n", " "}, {"\r", " "}});
  if (const auto conflict = ConflictKeyOf(error)) {
    message = absl::StrCat(absl::StripSuffix(message, kConflictKeyHint), "; the conflict was ",
                           DescribeConflict(*conflict));
  }
  if (message.empty()) message = absl::StatusCodeToString(error.code());
  if (ReasonOf(error) == v1::ERROR_REASON_NOT_INITIALIZED) {
    // The server has said already what to run, or that nothing helps at this node.
    return api::IsBecause(error, api::Reason::kAdvisesCommand)
               ? message
               : absl::StrCat(message, "; run: rasputin cluster init");
  }
  switch (ExitCodeOf(error, mutation)) {
    case kOutcomeUnknown:
      return absl::StrCat("the outcome is unknown: ", message,
                          "; read what is there before you try again");
    case kNotReached:
      if (api::IsBecause(error, api::Reason::kNoMajority)) {
        return absl::StrCat(message, "; see `rasputin cluster status`");
      }
      if (ReasonOf(error) == v1::ERROR_REASON_STORE_UNREACHABLE) {
        // The server has said already what to start.
        if (api::IsBecause(error, api::Reason::kSeedsDown)) return message;
        return absl::StrCat(message,
                            "; start the nodes, or name the client ports (default 8880) "
                            "of others with --endpoints");
      }
      return absl::StrCat("no answer in time: ", message,
                          "; see rasputin cluster status, or try again with a longer --timeout");
    default:
      return absl::StrCat("refused: ", message);
  }
}

}  // namespace rasputin::client
