// What a stream needs to serve a request that is not gRPC as an ordinary call.
//
// A decoder makes messages of the request's body, and an encoder makes the response of the call's
// messages and status. The handler of the call notices neither. Each object serves one stream.

#ifndef RASPUTIN_SERVER_NET_TRANSPORT_TRANSLATION_H_
#define RASPUTIN_SERVER_NET_TRANSPORT_TRANSLATION_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"

namespace rasputin::server {

class BodyDecoder {
 public:
  // No text is longer than this multiple of the largest message, which leaves room for base64.
  static constexpr size_t kTextBytesPerByte = 2;

  virtual ~BodyDecoder() = default;
  // Takes the next bytes of the body, and adds the text of each message that they complete. It is
  // not called again after `last` or an error.
  virtual absl::Status Split(absl::string_view bytes, bool last, size_t message_bytes_max,
                             std::vector<absl::Cord>* texts) = 0;
  // Encodes one of these texts as a message. This is the expensive step.
  virtual absl::StatusOr<absl::Cord> Convert(absl::Cord text) const = 0;
  // Returns the size of the text that is not complete yet.
  virtual size_t bytes() const = 0;
  // Returns whether the texts are packed with gzip or deflate. Convert gets them unpacked.
  virtual bool is_packed() const { return false; }
};

// A part of a response. Only the status and the headers of the first part are sent.
struct ResponsePart {
  int status = 200;
  std::vector<std::pair<std::string, std::string>> headers;  // The names are in lower case.
  std::string body;
  std::string failure = {};  // Says why an error stands in place of an answer that the call had.
  bool breaks_off = false;   // The response cannot go on, so its stream must be reset.
  uint64_t rest_bytes = 0;   // This much text of the same message is known to follow.
};

class ResponseEncoder {
 public:
  virtual ~ResponseEncoder() = default;
  // Returns the text of a message, or its beginning. While HasMore, only Continue may follow.
  virtual ResponsePart Encode(const absl::Cord& message) = 0;
  virtual bool HasMore() const { return false; }
  virtual ResponsePart Continue() { return {}; }
  // Says that the next calls of Encode bring the parts of one message of `bytes`. An encoder needs
  // this only if the answers of its calls can be large.
  virtual void Announce(uint64_t /*bytes*/) {}
  // Returns whether some clients fare better if such parts are joined before they are encoded.
  virtual bool wants_whole_messages() const { return false; }
  // Returns the last part.
  virtual ResponsePart End(const absl::Status& status) = 0;
};

struct Translation {
  std::unique_ptr<BodyDecoder> decoder;  // It is null if the request makes no call.
  std::unique_ptr<ResponseEncoder> encoder;
  bool endless_body = false;  // The body may take any time.
  bool needs_leader = false;  // The call gets the metadata `hasleader: true`.
  // These replace the headers `authorization` and `rasputin-collection`, unless they are empty.
  std::string authorization;
  std::string collection;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_TRANSPORT_TRANSLATION_H_
