// Reads the head of an HTTP/1.1 request, piece by piece. HttpParser checks the syntax.
//
// The reader keeps only the target and the headers that tell who asks. So its memory stays small
// although browsers send all cookies of `localhost` to every port there. It reads no body, and is
// not thread-safe.

#ifndef RASPUTIN_API_CONSOLE_HTTP_HTTP_REQUEST_H_
#define RASPUTIN_API_CONSOLE_HTTP_HTTP_REQUEST_H_

#include <cstddef>
#include <map>
#include <string>

#include "absl/strings/string_view.h"
#include "api/console/http/http_parser.h"

namespace rasputin::api {

// No part is percent-decoded.
struct HttpRequest {
  std::string path;
  std::string query;   // This is what follows the question mark.
  std::string secret;  // It is the value of the header Rasputin-Console.
  bool head_only = false;
  // The header Origin or Sec-Fetch-Site says that a page of another origin has caused the request.
  bool cross_origin = false;
};

class RequestReader {
 public:
  static constexpr size_t kTargetBytesMax = 48 << 10;  // Two keys fit in hexadecimal digits.
  static constexpr size_t kHeaderBytesMax = 8 << 10;   // It limits those that are kept.
  static constexpr size_t kHeadBytesMax = 1 << 20;

  RequestReader();

  // Takes the next bytes. Returns true once the request is complete or refused.
  bool Add(absl::string_view bytes);

  // Returns the HTTP status with which the request must be refused, or 0.
  int refusal_code() const { return refusal_code_; }
  const char* refusal() const { return refusal_; }
  const HttpRequest& request() const { return request_; }

 private:
  void TakeHeader();
  void TakeFault();
  void TakeHead();
  void TakeTarget();
  void TakeSender();
  void Refuse(int code, const char* sentence);

  HttpParser parser_;
  HttpRequest request_;
  int host_headers_ = 0;
  std::map<std::string, std::string> headers_;  // The values of a repeated one are joined.
  bool ended_ = false;
  int refusal_code_ = 0;
  const char* refusal_ = "";
};

}  // namespace rasputin::api

#endif  // RASPUTIN_API_CONSOLE_HTTP_HTTP_REQUEST_H_
