// Implements the parser of http_request.h.

#include "client/console/http/http_request.h"

#include <arpa/inet.h>
#include <netinet/in.h>

#include <algorithm>
#include <iterator>
#include <optional>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_split.h"

namespace rasputin::client {
namespace {

constexpr char kNoHttp[] = "This is not an HTTP/1.1 request. The port has neither TLS nor gRPC.";
constexpr char kOtherMethod[] = "Use GET or HEAD.";
constexpr size_t kHeaderNameBytesMax = 32;
constexpr absl::string_view kKeptHeaders[] = {
    "host",      "origin",          "sec-fetch-site", "rasputin-console",
    "forwarded", "x-forwarded-for", "x-real-ip",      "via"};

// Returns the host of `HOST[:PORT]`, or no value if the text has another form (RFC 9110, 7.2).
std::optional<std::string> HostOfAuthority(absl::string_view text) {
  const size_t last = text.find_last_not_of("0123456789");
  if (last != absl::string_view::npos && text[last] == ':') text = text.substr(0, last);
  const bool bracketed = absl::StartsWith(text, "[") && absl::EndsWith(text, "]");
  if (bracketed) text = text.substr(1, text.size() - 2);
  const bool valid = std::all_of(text.begin(), text.end(), [&](char letter) {
    return absl::ascii_isalnum(letter) || absl::StrContains("-._~%!$&'()*+,;=", letter) ||
           (bracketed && letter == ':');
  });
  if (!valid) return std::nullopt;
  return absl::AsciiStrToLower(text);
}

RequestReader& ReaderOf(llhttp_t* parser) { return *static_cast<RequestReader*>(parser->data); }

// Lets the text grow to one byte more than the limit, which shows that it is too long.
int AppendUpTo(size_t bytes_max, const char* piece, size_t size, std::string* text) {
  text->append(piece, std::min(size, bytes_max + 1 - text->size()));
  return HPE_OK;
}

}  // namespace

RequestReader::RequestReader(bool from_loopback) {
  request_.local = from_loopback;
  static const llhttp_settings_t kCallbacks = Callbacks();
  llhttp_init(&parser_, HTTP_REQUEST, &kCallbacks);
  parser_.lenient_flags = LENIENT_VERSION;  // HTTP/1.2 is to be read as 1.1 (RFC 9110, 2.5).
}

llhttp_settings_t RequestReader::Callbacks() {
  llhttp_settings_t callbacks{};
  callbacks.on_url = [](llhttp_t* parser, const char* piece, size_t size) {
    ReaderOf(parser).request_.head_only = parser->method == HTTP_HEAD;
    return AppendUpTo(kTargetBytesMax, piece, size, &ReaderOf(parser).target_);
  };
  callbacks.on_header_field = [](llhttp_t* parser, const char* piece, size_t size) {
    return AppendUpTo(kHeaderNameBytesMax, piece, size, &ReaderOf(parser).header_name_);
  };
  callbacks.on_header_field_complete = [](llhttp_t* parser) -> int {
    RequestReader& reader = ReaderOf(parser);
    if (reader.header_name_.empty()) reader.Refuse(400, "A header has no name.");
    const std::string name = absl::AsciiStrToLower(std::exchange(reader.header_name_, {}));
    const bool kept = std::count(std::begin(kKeptHeaders), std::end(kKeptHeaders), name) > 0;
    reader.kept_name_ = kept ? name : "";
    if (kept) reader.headers_.try_emplace(name);
    if (name == "host") ++reader.host_headers_;
    return HPE_OK;
  };
  callbacks.on_header_value = [](llhttp_t* parser, const char* piece, size_t size) -> int {
    RequestReader& reader = ReaderOf(parser);
    if (reader.kept_name_.empty()) return HPE_OK;
    return AppendUpTo(kHeaderBytesMax, piece, size, &reader.headers_[reader.kept_name_]);
  };
  callbacks.on_headers_complete = [](llhttp_t*) -> int { return HPE_PAUSED; };
  return callbacks;
}

bool RequestReader::Add(absl::string_view bytes) {
  if (ended_) return true;
  size_bytes_ += bytes.size();
  parser_.data = this;  // The reader may have been moved.
  // Scripts end lines with LF alone. RFC 9112, 2.2 lets a server accept that, but llhttp does not.
  std::string lines;
  for (const char byte : bytes) {
    if (std::exchange(last_byte_, byte) != '\r' && byte == '\n') lines.push_back('\r');
    lines.push_back(byte);
  }
  const llhttp_errno_t result = llhttp_execute(&parser_, lines.data(), lines.size());
  if (ended_) return true;
  if (target_.size() > kTargetBytesMax) {
    Refuse(414, "The address is longer than 48 KiB. Shorten it.");
  } else if (result == HPE_PAUSED) {
    TakeHead();
  } else if (result == HPE_INVALID_METHOD && absl::ascii_isupper(*llhttp_get_error_pos(&parser_))) {
    Refuse(501, kOtherMethod);
  } else if (result != HPE_OK) {
    Refuse(400, parser_.http_major == 1 ? llhttp_get_error_reason(&parser_) : kNoHttp);
  } else if (size_bytes_ > kHeadBytesMax) {
    Refuse(431, "The headers are longer than 1 MiB. Delete the cookies of this host.");
  }
  return ended_;
}

void RequestReader::TakeHead() {
  ended_ = true;
  if (parser_.http_major != 1) return Refuse(400, kNoHttp);
  // llhttp would check this only when it goes on to the body (RFC 9112, 6.3).
  if ((parser_.flags & (F_TRANSFER_ENCODING | F_CHUNKED)) == F_TRANSFER_ENCODING) {
    return Refuse(400, "The header Transfer-Encoding must end with `chunked`.");
  }
  // RFC 9112 demands the header, but the probes of load balancers often lack it. Without it, a
  // request names no host that the console would show data to.
  if (host_headers_ > 1) return Refuse(400, "Send the header Host only once.");
  const auto host = HostOfAuthority(absl::StripAsciiWhitespace(headers_["host"]));
  if (!host.has_value() || headers_["host"].size() > kHeaderBytesMax) {
    return Refuse(400, "The header Host must have the form HOST or HOST:PORT.");
  }
  request_.host = *host;
  if (parser_.method != HTTP_GET && parser_.method != HTTP_HEAD) return Refuse(405, kOtherMethod);
  TakeSender();
  TakeTarget();
}

void RequestReader::TakeSender() {
  const auto has = [this](const char* name) { return headers_.count(name) > 0; };
  const auto value = [this](const char* name) {
    return absl::StripAsciiWhitespace(headers_[name]);
  };
  // The scheme is not compared, because a proxy may have ended TLS.
  const bool other_origin =
      has("origin") &&
      !absl::EndsWithIgnoreCase(value("origin"), "://" + std::string(value("host")));
  const bool other_site = has("sec-fetch-site") && value("sec-fetch-site") != "same-origin" &&
                          value("sec-fetch-site") != "none";
  request_.cross_origin = other_origin || other_site;
  request_.marked = has("rasputin-console");
  if (has("forwarded") || has("x-forwarded-for") || has("x-real-ip") || has("via")) {
    request_.local = false;
  }
}

void RequestReader::TakeTarget() {
  const std::pair<absl::string_view, absl::string_view> parts =
      absl::StrSplit(target_, absl::MaxSplits('?', 1));
  absl::string_view path = parts.first;
  if (absl::StartsWithIgnoreCase(path, "http://")) {
    // The host of an absolute target overrides the header (RFC 9112, 3.2.2).
    path.remove_prefix(path.find("//") + 2);
    const absl::string_view authority = path.substr(0, path.find('/'));
    request_.host = HostOfAuthority(authority).value_or("");
    if (request_.host.empty()) return Refuse(400, "The address names no valid host.");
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

bool IsAddressOrLocalhost(const std::string& host) {
  if (host.find('\0') != std::string::npos) return false;
  in6_addr address{};
  return host == "localhost" || inet_pton(AF_INET, host.c_str(), &address) == 1 ||
         inet_pton(AF_INET6, host.c_str(), &address) == 1;
}

}  // namespace rasputin::client
