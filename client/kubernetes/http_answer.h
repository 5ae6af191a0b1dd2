// Reads an answer of HTTP/1.1, piece by piece.
//
// The answer must give its length or come in chunks, so that a part never passes for the whole.
// The reader is not thread-safe.

#ifndef RASPUTIN_CLIENT_KUBERNETES_HTTP_ANSWER_H_
#define RASPUTIN_CLIENT_KUBERNETES_HTTP_ANSWER_H_

#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "client/console/http/http_parser.h"

namespace rasputin::client::kubernetes {

struct HttpAnswer {
  int code = 0;
  std::string body;
};

class HttpAnswerReader {
 public:
  HttpAnswerReader();

  // Takes the next bytes. Returns no value while bytes are missing, and UNAVAILABLE if the bytes
  // are no such answer. The caller limits their number, and stops at the answer.
  absl::StatusOr<std::optional<HttpAnswer>> Add(absl::string_view bytes);

 private:
  HttpParser parser_;
  std::string body_;
};

}  // namespace rasputin::client::kubernetes

#endif  // RASPUTIN_CLIENT_KUBERNETES_HTTP_ANSWER_H_
