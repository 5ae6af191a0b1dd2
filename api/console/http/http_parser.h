// Reads one message of HTTP/1.1 (RFC 9112) from bytes that arrive in any pieces.
//
// Boost.Beast parses it. Beast is slow to compile, so only http_parser.cc includes it. The result
// does not depend on how the bytes are divided, and the time is linear in their number. The parser
// holds one header at a time, and no part of the body. It checks and drops trailers and the
// extensions of chunks, and ignores a wish for another protocol. It refuses a body that only the
// end of the connection would delimit, so that a part never passes for the whole.
//
// The class is not thread-safe.

#ifndef RASPUTIN_API_CONSOLE_HTTP_HTTP_PARSER_H_
#define RASPUTIN_API_CONSOLE_HTTP_HTTP_PARSER_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "absl/strings/string_view.h"

namespace rasputin::api {

class HttpParser {
 public:
  struct Options {
    bool reads_answer = false;
    // Headers may then end with LF alone, and HTTP/1.2 is read as 1.1 (RFC 9110, 2.5). Use this
    // only for a connection's sole request: a proxy might see the next one begin elsewhere.
    bool lenient = false;
    // This limits the head together with the trailers, and also the line before each chunk.
    size_t head_bytes_max = 64 << 10;
    size_t first_line_bytes_max = SIZE_MAX;
    // The rest of a longer header is replaced by "<cut>", which is valid in no length or host.
    size_t kept_header_bytes_max = SIZE_MAX;
  };

  // A message yields a kHeader for each header, kHeadEnd, any number of kBody, and kEnd.
  enum class Event { kNeedsMore, kHeader, kHeadEnd, kBody, kEnd, kRefused };
  enum class Fault { kNotHttp, kUnknownMethod, kLongFirstLine, kLongHead, kMalformed };

  // What has been read so far.
  struct Message {
    std::string method;  // It is set even if the rest of its line is refused.
    std::string target;
    int status = 0;
    bool is_old = false;       // The version is HTTP/1.0.
    bool keeps_alive = false;  // It is valid from kHeadEnd on, and never holds for HTTP/1.0.
    // These belong to the latest kHeader. The name is in lower case, and the value is trimmed.
    std::string name;
    std::string value;
    absl::string_view body_piece;  // It belongs to the latest kBody, and points into the input.
    // These belong to kRefused. The advice is a constant sentence for the sender.
    Fault fault = Fault::kMalformed;
    const char* advice = "";
  };

  explicit HttpParser(const Options& options);
  HttpParser(HttpParser&&) noexcept;
  HttpParser& operator=(HttpParser&&) noexcept;
  ~HttpParser();

  // Removes bytes from the input up to the next event; kNeedsMore means that it took them all.
  // After kEnd or kRefused it takes no more, and repeats that event.
  Event Next(absl::string_view* input);
  const Message& message() const;

 private:
  class Feeder;
  std::unique_ptr<Feeder> feeder_;
};

// Returns the words that follow a status in the first line of an answer, such as "Not Found".
absl::string_view ReasonPhraseOf(int status);

}  // namespace rasputin::api

#endif  // RASPUTIN_API_CONSOLE_HTTP_HTTP_PARSER_H_
