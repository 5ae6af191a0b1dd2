// Implements the parser of http_request.h.

#include "api/console/http/http_request.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_split.h"

namespace rasputin::api {
namespace {

constexpr char kNoHttp[] = "This is not an HTTP/1.1 request. The port has neither TLS nor gRPC.";
constexpr char kOtherMethod[] = "Use GET or HEAD.";
constexpr char kLongTarget[] = "The address is longer than 48 KiB. Shorten it.";
// This is room for what stands beside a target or a header's value in its line.
constexpr size_t kRestOfLineBytes = 32;
constexpr absl::string_view kKeptHeaders[] = {"host", "origin", "sec-fetch-site",
                                              "rasputin-console"};

// Returns whether the text has the form `HOST[:PORT]` (RFC 9110, 7.2). The host may be empty.
bool IsHttpAuthority(absl::string_view text) {
  const size_t last = text.find_last_not_of("0123456789");
  if (last != absl::string_view::npos && text[last] == ':') text = text.substr(0, last);
  const bool bracketed = absl::StartsWith(text, "[") && absl::EndsWith(text, "]");
  if (bracketed) text = text.substr(1, text.size() - 2);
  return std::all_of(text.begin(), text.end(), [&](char letter) {
    return absl::ascii_isalnum(letter) || absl::StrContains("-._~%!$&'()*+,;=", letter) ||
           (bracketed && letter == ':');
  });
}

HttpParser NewHeadParser() {
  HttpParser::Options options;
  options.lenient = true;  // Scripts end lines with LF alone.
  options.head_bytes_max = RequestReader::kHeadBytesMax;
  options.first_line_bytes_max = RequestReader::kTargetBytesMax + kRestOfLineBytes;
  options.kept_header_bytes_max = RequestReader::kHeaderBytesMax + kRestOfLineBytes;
  return HttpParser(options);
}

}  // namespace

RequestReader::RequestReader() : parser_(NewHeadParser()) {}

bool RequestReader::Add(absl::string_view bytes) {
  using Event = HttpParser::Event;
  while (!ended_ && !bytes.empty()) {
    const Event event = parser_.Next(&bytes);
    request_.head_only = parser_.message().method == "HEAD";
    if (parser_.message().target.size() > kTargetBytesMax) {
      Refuse(414, kLongTarget);
    } else if (event == Event::kHeader) {
      TakeHeader();
    } else if (event == Event::kHeadEnd) {
      TakeHead();
    } else if (event == Event::kRefused) {
      TakeFault();
    }
  }
  return ended_;
}

void RequestReader::TakeHeader() {
  const std::string& name = parser_.message().name;
  if (std::count(std::begin(kKeptHeaders), std::end(kKeptHeaders), name) == 0) return;
  if (name == "host") ++host_headers_;
  // The text may grow to one byte more than the limit, which shows that it is too long.
  std::string& text = headers_[name];
  text.append(parser_.message().value, 0, kHeaderBytesMax + 1 - text.size());
}

void RequestReader::TakeFault() {
  switch (parser_.message().fault) {
    case HttpParser::Fault::kNotHttp:
      return Refuse(400, kNoHttp);
    case HttpParser::Fault::kUnknownMethod:
      return Refuse(501, kOtherMethod);
    case HttpParser::Fault::kLongFirstLine:
      return Refuse(414, kLongTarget);
    case HttpParser::Fault::kLongHead:
      return Refuse(431, "The headers are longer than 1 MiB. Delete the cookies of this host.");
    case HttpParser::Fault::kMalformed:
      return Refuse(400, parser_.message().advice);
  }
}

void RequestReader::TakeHead() {
  ended_ = true;
  // RFC 9112 demands the header, but the probes of load balancers often lack it.
  if (host_headers_ > 1) return Refuse(400, "Send the header Host only once.");
  if (!IsHttpAuthority(headers_["host"]) || headers_["host"].size() > kHeaderBytesMax) {
    return Refuse(400, "The header Host must have the form HOST or HOST:PORT.");
  }
  if (parser_.message().method != "GET" && !request_.head_only) return Refuse(405, kOtherMethod);
  TakeSender();
  TakeTarget();
}

void RequestReader::TakeSender() {
  const auto has = [this](const char* name) { return headers_.count(name) > 0; };
  const auto value = [this](const char* name) { return absl::string_view(headers_[name]); };
  // The scheme is not compared, because a proxy may have ended TLS.
  const bool other_origin =
      has("origin") &&
      !absl::EndsWithIgnoreCase(value("origin"), "://" + std::string(value("host")));
  const bool other_site = has("sec-fetch-site") && value("sec-fetch-site") != "same-origin" &&
                          value("sec-fetch-site") != "none";
  request_.cross_origin = other_origin || other_site;
  request_.secret = headers_["rasputin-console"];
}

void RequestReader::TakeTarget() {
  const std::pair<absl::string_view, absl::string_view> parts =
      absl::StrSplit(parser_.message().target, absl::MaxSplits('?', 1));
  absl::string_view path = parts.first;
  if (absl::StartsWithIgnoreCase(path, "http://")) {
    // A server must accept an absolute target (RFC 9112, 3.2.2).
    path.remove_prefix(path.find("//") + 2);
    const absl::string_view authority = path.substr(0, path.find('/'));
    if (authority.empty() || authority[0] == ':' || !IsHttpAuthority(authority)) {
      return Refuse(400, "The address names no valid host.");
    }
    path = authority == path ? "/" : path.substr(authority.size());
  }
  if (!absl::StartsWith(path, "/")) return Refuse(400, "Begin the address with / or http://.");
  request_.path = std::string(path);
  request_.query = std::string(parts.second);
}

void RequestReader::Refuse(int code, const char* sentence) {
  ended_ = true;
  refusal_code_ = code;
  refusal_ = sentence;
}

}  // namespace rasputin::api
