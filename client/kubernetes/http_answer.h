// Reads an answer of HTTP/1.1 from the bytes that have arrived so far.
//
// The answer must give its length or come in chunks, so that a part never passes for the whole.
// The function is pure.

#ifndef RASPUTIN_CLIENT_KUBERNETES_HTTP_ANSWER_H_
#define RASPUTIN_CLIENT_KUBERNETES_HTTP_ANSWER_H_

#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

namespace rasputin::client::kubernetes {

struct HttpAnswer {
  int code = 0;
  std::string body;
};

// Returns no value while bytes are missing, and UNAVAILABLE if the bytes are no such answer.
absl::StatusOr<std::optional<HttpAnswer>> ParseHttpAnswer(absl::string_view bytes);

}  // namespace rasputin::client::kubernetes

#endif  // RASPUTIN_CLIENT_KUBERNETES_HTTP_ANSWER_H_
