// Implements http_answer.h by RFC 9112.

#include "client/kubernetes/http_answer.h"

#include <cstdint>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"

namespace rasputin::client::kubernetes {
namespace {

using Parsed = absl::StatusOr<std::optional<HttpAnswer>>;

absl::Status NoHttp() { return absl::UnavailableError("its answer is not HTTP with a length"); }

Parsed JoinChunks(HttpAnswer answer, absl::string_view rest) {
  for (size_t end = rest.find("\r\n"); end != absl::string_view::npos; end = rest.find("\r\n")) {
    const absl::string_view line = rest.substr(0, end);
    uint32_t size = 0;
    if (!absl::SimpleHexAtoi(line.substr(0, line.find(';')), &size)) return NoHttp();
    if (size == 0) return std::optional(std::move(answer));
    rest.remove_prefix(end + 2);
    if (rest.size() < size_t{size} + 2) break;
    if (rest.substr(size, 2) != "\r\n") return NoHttp();
    answer.body.append(rest.data(), size);
    rest.remove_prefix(size_t{size} + 2);
  }
  return std::optional<HttpAnswer>();
}

}  // namespace

Parsed ParseHttpAnswer(absl::string_view bytes) {
  const size_t head_size = bytes.find("\r\n\r\n");
  if (head_size == absl::string_view::npos) return std::optional<HttpAnswer>();
  const std::vector<absl::string_view> lines = absl::StrSplit(bytes.substr(0, head_size), "\r\n");
  const std::vector<absl::string_view> status = absl::StrSplit(lines[0], ' ');
  HttpAnswer answer;
  if (status.size() < 2 || !absl::StartsWith(status[0], "HTTP/1.") ||
      !absl::SimpleAtoi(status[1], &answer.code)) {
    return NoHttp();
  }
  const absl::string_view rest = bytes.substr(head_size + 4);
  std::optional<size_t> length;
  for (const absl::string_view line : lines) {
    const std::pair<absl::string_view, absl::string_view> field =
        absl::StrSplit(line, absl::MaxSplits(':', 1));
    const absl::string_view value = absl::StripAsciiWhitespace(field.second);
    if (absl::EqualsIgnoreCase(field.first, "transfer-encoding")) {
      if (!absl::EqualsIgnoreCase(value, "chunked")) return NoHttp();
      return JoinChunks(std::move(answer), rest);
    }
    if (absl::EqualsIgnoreCase(field.first, "content-length") &&
        !absl::SimpleAtoi(value, &length.emplace())) {
      return NoHttp();
    }
  }
  if (!length.has_value()) return NoHttp();
  if (rest.size() < *length) return std::optional<HttpAnswer>();
  answer.body = std::string(rest.substr(0, *length));
  return std::optional(std::move(answer));
}

}  // namespace rasputin::client::kubernetes
