// See http.h.

#include "client/cli/storage/s3/http.h"

#include <curl/curl.h>
#include <dlfcn.h>
#include <unistd.h>

#include <cstdint>
#include <cstdlib>
#include <type_traits>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_split.h"

namespace rasputin::client::storage {
namespace {

constexpr int64_t kConnectSeconds = 10;
// A transfer has stalled if it stays below this speed for this time.
constexpr int64_t kStalledBytesPerSecond = 100;
constexpr int64_t kStalledSeconds = 20;
constexpr size_t kHeadersMax = 200;

struct Curl {
  decltype(&curl_global_init) global_init = nullptr;
  decltype(&curl_easy_init) init = nullptr;
  decltype(&curl_easy_setopt) set = nullptr;
  decltype(&curl_easy_perform) perform = nullptr;
  decltype(&curl_easy_getinfo) get = nullptr;
  decltype(&curl_easy_reset) reset = nullptr;
  decltype(&curl_easy_cleanup) cleanup = nullptr;
  decltype(&curl_easy_strerror) describe = nullptr;
  decltype(&curl_slist_append) append = nullptr;
  decltype(&curl_slist_free_all) free_list = nullptr;
};

absl::StatusOr<Curl> LoadCurl() {
  // deploy/libraries.py packs the library if it finds this name in a program.
  void* library = dlopen("libcurl.so.4", RTLD_NOW | RTLD_LOCAL);
  const auto find = [library](const char* name, auto& function) {
    function = reinterpret_cast<std::remove_reference_t<decltype(function)>>(dlsym(library, name));
    return function != nullptr;
  };
  Curl curl;
  if (library != nullptr && find("curl_global_init", curl.global_init) &&
      find("curl_easy_init", curl.init) && find("curl_easy_setopt", curl.set) &&
      find("curl_easy_perform", curl.perform) && find("curl_easy_getinfo", curl.get) &&
      find("curl_easy_reset", curl.reset) && find("curl_easy_cleanup", curl.cleanup) &&
      find("curl_easy_strerror", curl.describe) && find("curl_slist_append", curl.append) &&
      find("curl_slist_free_all", curl.free_list) &&
      curl.global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK) {
    return curl;
  }
  const char* reason = dlerror();
  return absl::FailedPreconditionError(
      absl::StrCat(reason != nullptr ? reason : "libcurl does not start",
                   "; install libcurl, which Debian calls libcurl4"));
}

const absl::StatusOr<Curl>& LoadedCurl() {
  static const auto* const curl = new absl::StatusOr<Curl>(LoadCurl());
  return *curl;
}

// A libcurl that came with our package does not know where this system keeps them.
const char* SystemAuthorities() {
  for (const char* path : {"/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt",
                           "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
                           "/etc/ssl/ca-bundle.pem", "/etc/ssl/cert.pem"}) {
    if (access(path, R_OK) == 0) return path;
  }
  return nullptr;
}

size_t TakeBody(char* data, size_t /*one*/, size_t bytes, void* answer) {
  std::string& body = static_cast<HttpAnswer*>(answer)->body;
  if (body.size() + bytes > kAnswerBytesMax) return 0;
  body.append(data, bytes);
  return bytes;
}

size_t TakeHeader(char* data, size_t /*one*/, size_t bytes, void* answer) {
  Fields& headers = static_cast<HttpAnswer*>(answer)->headers;
  const absl::string_view line(data, bytes);
  if (absl::StartsWith(line, "HTTP/")) headers.clear();  // Those before came from a proxy.
  const std::pair<absl::string_view, absl::string_view> parts =
      absl::StrSplit(line, absl::MaxSplits(':', 1));
  headers[absl::AsciiStrToLower(parts.first)] =
      std::string(absl::StripAsciiWhitespace(parts.second));
  return headers.size() > kHeadersMax ? 0 : bytes;
}

void SetRequest(const Curl& curl, CURL* handle, const HttpRequest& request) {
  const std::string url =
      absl::StrCat(request.origin, EncodePath(request.path), request.query.empty() ? "" : "?",
                   EncodeQuery(request.query));
  curl.set(handle, CURLOPT_URL, url.c_str());
  curl.set(handle, CURLOPT_PATH_AS_IS, 1L);
  curl.set(handle, CURLOPT_CUSTOMREQUEST, request.method.c_str());
  if (request.method == "PUT" || request.method == "POST" || request.method == "PATCH") {
    curl.set(handle, CURLOPT_POSTFIELDSIZE_LARGE, static_cast<curl_off_t>(request.body.size()));
    curl.set(handle, CURLOPT_POSTFIELDS, request.body.empty() ? "" : request.body.data());
  }
  curl.set(handle, CURLOPT_USERAGENT, "rasputin");
  curl.set(handle, CURLOPT_HTTP_VERSION, int64_t{CURL_HTTP_VERSION_1_1});
  curl.set(handle, CURLOPT_BUFFERSIZE, 256L << 10);
  curl.set(handle, CURLOPT_NOSIGNAL, 1L);
  if (!request.may_use_proxy) curl.set(handle, CURLOPT_PROXY, "");
  curl.set(handle, CURLOPT_TIMEOUT_MS, int64_t{request.timeout.count()});
  curl.set(handle, CURLOPT_CONNECTTIMEOUT, kConnectSeconds);
  curl.set(handle, CURLOPT_LOW_SPEED_LIMIT, kStalledBytesPerSecond);
  curl.set(handle, CURLOPT_LOW_SPEED_TIME, kStalledSeconds);
}

absl::Status TransferError(CURLcode code, const std::string& origin, absl::string_view reason,
                           const HttpAdvice& advice) {
  const std::string fault = absl::StrCat(origin, ": ", reason, "; ");
  switch (code) {
    case CURLE_PEER_FAILED_VERIFICATION:
    case CURLE_SSL_CACERT_BADFILE:
      return absl::FailedPreconditionError(fault + advice.untrusted);
    case CURLE_WRITE_ERROR:
      return absl::FailedPreconditionError(origin + " sends too long an answer; " +
                                           advice.wrong_address);
    case CURLE_URL_MALFORMAT:
    case CURLE_UNSUPPORTED_PROTOCOL:
      return absl::FailedPreconditionError(fault + advice.wrong_address);
    default:
      return absl::UnavailableError(fault + advice.no_answer);
  }
}

std::string PercentEncode(absl::string_view text, absl::string_view kept) {
  std::string encoded;
  for (const char letter : text) {
    if (absl::ascii_isalnum(letter) || absl::StrContains(kept, letter)) {
      encoded += letter;
    } else {
      absl::StrAppendFormat(&encoded, "%%%02X", static_cast<unsigned char>(letter));
    }
  }
  return encoded;
}

}  // namespace

std::string FieldOf(const Fields& fields, const std::string& name) {
  const auto found = fields.find(name);
  return found == fields.end() ? "" : found->second;
}

std::string EncodePath(absl::string_view path) { return PercentEncode(path, "-._~/"); }

std::string EncodeQuery(const Fields& query) {
  std::string encoded;
  for (const auto& [name, value] : query) {
    absl::StrAppend(&encoded, encoded.empty() ? "" : "&", name, "=", PercentEncode(value, "-._~"));
  }
  return encoded;
}

std::string DecodeField(absl::string_view text) {
  std::string decoded;
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] == '%' && i + 2 < text.size() && absl::ascii_isxdigit(text[i + 1]) &&
        absl::ascii_isxdigit(text[i + 2])) {
      decoded += static_cast<char>(strtol(std::string(text.substr(i + 1, 2)).c_str(), nullptr, 16));
      i += 2;
    } else {
      decoded += text[i] == '+' ? ' ' : text[i];
    }
  }
  return decoded;
}

Http::~Http() {
  for (void* handle : idle_handles_) LoadedCurl()->cleanup(handle);
}

void* Http::TakeHandle() {
  const std::lock_guard<std::mutex> guard(mutex_);
  if (idle_handles_.empty()) return LoadedCurl()->init();
  void* handle = idle_handles_.back();
  idle_handles_.pop_back();
  return handle;
}

absl::StatusOr<HttpAnswer> Http::Send(const HttpRequest& request) {
  if (!LoadedCurl().ok()) return LoadedCurl().status();
  const Curl& curl = *LoadedCurl();
  CURL* handle = TakeHandle();
  if (handle == nullptr) return absl::UnavailableError("libcurl does not start; free some memory");
  SetRequest(curl, handle, request);
  if (const char* trusted = ca_bundle_.empty() ? SystemAuthorities() : ca_bundle_.c_str()) {
    curl.set(handle, CURLOPT_CAINFO, trusted);
    curl.set(handle, CURLOPT_CAPATH, static_cast<const char*>(nullptr));
  }
  curl_slist* headers = nullptr;
  for (const auto& [name, value] : request.headers) {
    headers = curl.append(headers, absl::StrCat(name, ": ", value).c_str());
  }
  HttpAnswer answer;
  char reason[CURL_ERROR_SIZE] = "";
  curl.set(handle, CURLOPT_HTTPHEADER, headers);
  curl.set(handle, CURLOPT_ERRORBUFFER, reason);
  curl.set(handle, CURLOPT_WRITEFUNCTION, &TakeBody);
  curl.set(handle, CURLOPT_WRITEDATA, &answer);
  curl.set(handle, CURLOPT_HEADERFUNCTION, &TakeHeader);
  curl.set(handle, CURLOPT_HEADERDATA, &answer);
  const CURLcode code = curl.perform(handle);
  int64_t status = 0;
  curl.get(handle, CURLINFO_RESPONSE_CODE, &status);
  answer.status = static_cast<int>(status);
  curl.reset(handle);
  curl.free_list(headers);
  const std::lock_guard<std::mutex> guard(mutex_);
  idle_handles_.push_back(handle);
  if (code == CURLE_OK) return answer;
  return TransferError(code, request.origin, reason[0] != '\0' ? reason : curl.describe(code),
                       advice_);
}

}  // namespace rasputin::client::storage
