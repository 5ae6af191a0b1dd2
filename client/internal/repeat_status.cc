// See repeat_status.h.

#include "client/internal/repeat_status.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/string_view.h"
#include "absl/strings/strip.h"
#include "api/text/reason.h"
#include "client/status.h"
#include "rasputin/v1/error.pb.h"

namespace rasputin::client {

std::string CauseWithoutDenial(const absl::Status& status) {
  const absl::string_view message = absl::StripSuffix(status.message(), kConflictKeyHint);
  for (const absl::string_view word : absl::StrSplit(message, absl::ByAnyChar(" \n,.:;()"))) {
    if (word != "executed" && word != "again" && word != "retry" && word != "repeat" &&
        word != "nothing") {
      continue;
    }
    const size_t end =
        message.find_last_of(":;", static_cast<size_t>(word.data() - message.data()));
    return end == absl::string_view::npos ? absl::StatusCodeToString(status.code())
                                          : std::string(message.substr(0, end));
  }
  return std::string(message);
}

absl::Status StatusOfRepeat(const absl::Status& status) {
  if (status.ok() || OutcomeIsUnknown(status) ||
      ReasonOf(status) == v1::ERROR_REASON_INVALID_ARGUMENT) {
    return status;
  }
  return OutcomeUnknownError(absl::StrCat(
      "an earlier attempt may have been executed; ",
      MayPass(status) ? "its repeat failed: " : api::PhraseOf(api::Reason::kRepeatRefused),
      CauseWithoutDenial(status)));
}

bool MayPass(const absl::Status& status) {
  switch (status.code()) {
    case absl::StatusCode::kAborted:
    case absl::StatusCode::kUnavailable:
    case absl::StatusCode::kDeadlineExceeded:
    case absl::StatusCode::kResourceExhausted:
      return true;
    default:
      return OutcomeIsUnknown(status) && !api::IsBecause(status, api::Reason::kRepeatRefused);
  }
}

}  // namespace rasputin::client
