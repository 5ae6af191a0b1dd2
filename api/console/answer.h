// Turns the result of a call into the console's answer over HTTP.
//
// With hidden keys, an answer has only the fields of public_fields.h, and an error has a fixed
// sentence instead of the cluster's own. The functions are pure.

#ifndef RASPUTIN_API_CONSOLE_ANSWER_H_
#define RASPUTIN_API_CONSOLE_ANSWER_H_

#include <cstddef>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "api/console/http/http_server.h"
#include "api/console/question.h"

namespace rasputin::api {

enum class ConsoleKeys { kShown, kHidden };

inline constexpr size_t kConsoleAnswerBytesMax = 512000;

// `result` is the encoded response of the topic's call. An answer that would be too long loses what
// shortening.h says, and has the header Rasputin-Shortened.
HttpResponse RenderConsoleAnswer(ConsoleTopic topic, const absl::StatusOr<std::string>& result,
                                 ConsoleKeys keys);

// The sentence is shown to everybody.
HttpResponse RenderConsoleError(absl::StatusCode code, absl::string_view sentence,
                                ConsoleKeys keys);

}  // namespace rasputin::api

#endif  // RASPUTIN_API_CONSOLE_ANSWER_H_
