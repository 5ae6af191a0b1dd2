// Reads the head of an HTTP/1.1 request, piece by piece.
//
// The reader keeps only the request line and the header Host. So its memory stays small although
// browsers send all cookies of `localhost` to every port there. It is not thread-safe.

#ifndef RASPUTIN_CLIENT_CONSOLE_HTTP_HTTP_REQUEST_H_
#define RASPUTIN_CLIENT_CONSOLE_HTTP_HTTP_REQUEST_H_

#include <cstddef>
#include <string>

#include "absl/strings/string_view.h"

namespace rasputin::client {

// No part is percent-decoded.
struct HttpRequest {
  std::string path;
  std::string query;  // This is what follows the question mark.
  std::string host;   // The header Host is given in lower case, without port and brackets.
  bool head_only = false;
};

class RequestReader {
 public:
  static constexpr size_t kRequestLineBytesMax = 8 << 10;
  static constexpr size_t kHeadBytesMax = 1 << 20;

  // Takes the next bytes. Returns true once the request is complete or refused.
  bool Add(absl::string_view bytes);

  // Returns the HTTP status with which the request must be refused, or 0.
  int refusal_code() const { return refusal_code_; }
  const char* refusal() const { return refusal_; }
  const HttpRequest& request() const { return request_; }

 private:
  void TakeRequestLine(absl::string_view line);
  void TakeHeader(absl::string_view line);
  void Refuse(int code, const char* sentence);

  HttpRequest request_;
  std::string line_;  // This is the beginning of the line that is being read.
  size_t size_bytes_ = 0;
  bool has_request_line_ = false;
  bool has_host_ = false;
  bool ended_ = false;
  int refusal_code_ = 0;
  const char* refusal_ = "";
};

// Returns whether a request's host is an IP address or `localhost`. Nobody can point such a name at
// this machine by changing a DNS record.
bool IsAddressOrLocalhost(const std::string& host);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CONSOLE_HTTP_HTTP_REQUEST_H_
