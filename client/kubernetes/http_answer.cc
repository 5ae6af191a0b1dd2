// Implements http_answer.h.

#include "client/kubernetes/http_answer.h"

#include <utility>

#include "absl/strings/str_cat.h"

namespace rasputin::client::kubernetes {
namespace {

constexpr int kSwitchingProtocols = 101;

HttpParser NewAnswerParser() {
  HttpParser::Options options;
  options.reads_answer = true;
  options.head_bytes_max = 1 << 20;
  return HttpParser(options);
}

}  // namespace

HttpAnswerReader::HttpAnswerReader() : parser_(NewAnswerParser()) {}

absl::StatusOr<std::optional<HttpAnswer>> HttpAnswerReader::Add(absl::string_view bytes) {
  using Event = HttpParser::Event;
  for (Event event; (event = parser_.Next(&bytes)) != Event::kNeedsMore;) {
    const int code = parser_.message().status;
    if (event == Event::kRefused || code == kSwitchingProtocols) {
      return absl::UnavailableError("its answer is not HTTP with a length");
    }
    if (event == Event::kBody) absl::StrAppend(&body_, parser_.message().body_piece);
    if (event != Event::kEnd) continue;
    HttpAnswer answer{code, std::exchange(body_, {})};
    if (code >= 200) return std::optional(std::move(answer));
    parser_ = NewAnswerParser();  // The final answer follows a 1xx.
  }
  return std::optional<HttpAnswer>();
}

}  // namespace rasputin::client::kubernetes
