// Implements http_answer.h with llhttp.

#include "client/kubernetes/http_answer.h"

#include <llhttp.h>

#include <utility>

namespace rasputin::client::kubernetes {

absl::StatusOr<std::optional<HttpAnswer>> ParseHttpAnswer(absl::string_view bytes) {
  llhttp_settings_t callbacks{};
  callbacks.on_headers_complete = [](llhttp_t* parser) {
    return llhttp_message_needs_eof(parser) != 0 ? -1 : 0;
  };
  callbacks.on_body = [](llhttp_t* parser, const char* piece, size_t size) -> int {
    static_cast<HttpAnswer*>(parser->data)->body.append(piece, size);
    return HPE_OK;
  };
  callbacks.on_message_complete = [](llhttp_t* parser) -> int {
    return parser->status_code < 200 ? HPE_OK : HPE_PAUSED;  // The final answer follows a 1xx.
  };
  HttpAnswer answer;
  llhttp_t parser;
  llhttp_init(&parser, HTTP_RESPONSE, &callbacks);
  parser.data = &answer;
  const llhttp_errno_t result = llhttp_execute(&parser, bytes.data(), bytes.size());
  if (result == HPE_OK) return std::optional<HttpAnswer>();
  if (result != HPE_PAUSED) return absl::UnavailableError("its answer is not HTTP with a length");
  answer.code = parser.status_code;
  return std::optional(std::move(answer));
}

}  // namespace rasputin::client::kubernetes
