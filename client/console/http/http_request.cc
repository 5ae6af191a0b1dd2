// Implements the parser of http_request.h.

#include "client/console/http/http_request.h"

#include <arpa/inet.h>
#include <netinet/in.h>

#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"

namespace rasputin::client {
namespace {

std::string HostOfHeader(absl::string_view value) {
  value = absl::StripAsciiWhitespace(value);
  const size_t last = value.find_last_not_of("0123456789");
  if (last != absl::string_view::npos && value[last] == ':') value = value.substr(0, last);
  if (absl::StartsWith(value, "[") && absl::EndsWith(value, "]")) {
    value = value.substr(1, value.size() - 2);
  }
  return absl::AsciiStrToLower(value);
}

}  // namespace

bool RequestReader::Add(absl::string_view bytes) {
  size_bytes_ += bytes.size();
  while (!ended_ && !bytes.empty()) {
    const size_t end = bytes.find('\n');
    const absl::string_view kept =
        bytes.substr(0, end).substr(0, kRequestLineBytesMax + 1 - line_.size());
    line_.append(kept.data(), kept.size());
    if (!has_request_line_ && line_.size() > kRequestLineBytesMax) {
      Refuse(414, "The address is longer than 8 KiB. Shorten it.");
    }
    if (ended_ || end == absl::string_view::npos) break;
    bytes.remove_prefix(end + 1);
    const absl::string_view line = absl::StripSuffix(line_, "\r");
    if (has_request_line_) {
      TakeHeader(line);
    } else {
      TakeRequestLine(line);
    }
    line_.clear();
  }
  if (!ended_ && size_bytes_ > kHeadBytesMax) {
    Refuse(431, "The headers are longer than 1 MiB. Delete the cookies of this host.");
  }
  return ended_;
}

void RequestReader::TakeRequestLine(absl::string_view line) {
  has_request_line_ = true;
  const std::vector<absl::string_view> words = absl::StrSplit(line, ' ');
  if (words.size() != 3 || !absl::StartsWith(words[2], "HTTP/1.")) {
    return Refuse(400, "This is not an HTTP/1.1 request. The port has neither TLS nor gRPC.");
  }
  request_.head_only = words[0] == "HEAD";
  if (words[0] != "GET" && !request_.head_only) {
    // The headers are still read, because closing with unread bytes may destroy the answer.
    refusal_code_ = 405;
    refusal_ = "Use GET or HEAD.";
  }
  std::pair<std::string, std::string> target = absl::StrSplit(words[1], absl::MaxSplits('?', 1));
  request_.path = std::move(target.first);
  request_.query = std::move(target.second);
}

void RequestReader::TakeHeader(absl::string_view line) {
  constexpr absl::string_view kHost = "host:";
  if (line.empty()) {
    ended_ = true;
  } else if (absl::StartsWithIgnoreCase(line, kHost)) {
    if (has_host_) return Refuse(400, "Send the header Host only once.");
    has_host_ = true;
    request_.host = HostOfHeader(line.substr(kHost.size()));
  }
}

void RequestReader::Refuse(int code, const char* sentence) {
  ended_ = true;
  refusal_code_ = code;
  refusal_ = sentence;
}

bool IsAddressOrLocalhost(const std::string& host) {
  if (host.find('\0') != std::string::npos) return false;
  in6_addr address{};
  return host == "localhost" || inet_pton(AF_INET, host.c_str(), &address) == 1 ||
         inet_pton(AF_INET6, host.c_str(), &address) == 1;
}

}  // namespace rasputin::client
