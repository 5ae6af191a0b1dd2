// Makes requests of HTTP and HTTPS with libcurl, over connections that it keeps open.
//
// It follows no redirection and repeats nothing. libcurl is loaded by the first request, because
// its many libraries would slow the start of every command. The class is thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_STORAGE_S3_HTTP_H_
#define RASPUTIN_CLIENT_CLI_STORAGE_S3_HTTP_H_

#include <chrono>
#include <cstddef>
#include <map>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

namespace rasputin::client::storage {

// This leaves room beyond the largest file, so that a reader can see that one is too long.
inline constexpr size_t kAnswerBytesMax = size_t{65} << 20;

using Fields = std::map<std::string, std::string>;

// Returns an empty text for a missing field.
std::string FieldOf(const Fields& fields, const std::string& name);

struct HttpRequest {
  std::string method = "GET";
  std::string origin;  // This is SCHEME://HOST[:PORT].
  std::string path;    // Path and query are not encoded yet.
  Fields query;
  Fields headers;  // Names are in lower case, also in an answer.
  absl::string_view body;
  std::chrono::milliseconds timeout{0};  // With 0, only a transfer that stalls is given up.
  bool may_use_proxy = true;             // The environment names it.
};

// One of these ends the message of each error.
struct HttpAdvice {
  std::string untrusted =
      "install ca-certificates, or name the server's authority in AWS_CA_BUNDLE";
  std::string wrong_address = "check AWS_ENDPOINT_URL";
  std::string no_answer = "check the server, the network and AWS_ENDPOINT_URL";
};

struct HttpAnswer {
  int status = 0;
  Fields headers;
  std::string body;
};

// These give the canonical forms of Signature Version 4.
std::string EncodePath(absl::string_view path);
std::string EncodeQuery(const Fields& query);
// Undoes percent-encoding, in which a plus sign stands for a space.
std::string DecodeField(absl::string_view text);

class Http {
 public:
  // With an empty `ca_bundle` it trusts the system's authorities.
  explicit Http(std::string ca_bundle, HttpAdvice advice = {})
      : ca_bundle_(std::move(ca_bundle)), advice_(std::move(advice)) {}
  ~Http();

  // Any complete answer is a success. Errors are UNAVAILABLE or FAILED_PRECONDITION.
  absl::StatusOr<HttpAnswer> Send(const HttpRequest& request);

 private:
  void* TakeHandle();

  const std::string ca_bundle_;
  const HttpAdvice advice_;
  std::mutex mutex_;
  std::vector<void*> idle_handles_;  // Each has its own connection.
};

}  // namespace rasputin::client::storage

#endif  // RASPUTIN_CLIENT_CLI_STORAGE_S3_HTTP_H_
