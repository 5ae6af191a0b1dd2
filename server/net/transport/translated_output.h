// Holds the messages of a stream that is not gRPC until the client is ready for their translation.
//
// A message is encoded in steps, each when the last one has been sent. So a slow client costs one
// step of text, and a large message keeps no other connection waiting. The class is not
// thread-safe.

#ifndef RASPUTIN_SERVER_NET_TRANSPORT_TRANSLATED_OUTPUT_H_
#define RASPUTIN_SERVER_NET_TRANSPORT_TRANSLATED_OUTPUT_H_

#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <optional>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "server/net/transport/byte_queue.h"
#include "server/net/transport/translation.h"

namespace rasputin::server {

class TranslatedOutput {
 public:
  explicit TranslatedOutput(std::unique_ptr<ResponseEncoder> encoder)
      : encoder_(std::move(encoder)) {}

  // Says that the next calls of Add bring the parts of one message. If the encoder wants it whole
  // and `line` has room for it, the parts are joined first. `line` may be null.
  void Announce(uint64_t bytes, ByteQueue* line);
  bool is_joining() const { return next_.room != nullptr; }
  void Add(absl::Cord bytes);
  // Nothing may be added afterwards. A message that is being joined is dropped.
  void End(absl::Status status);

  bool HasMore() const { return !waiting_.empty() || end_.has_value(); }
  // Does one step, which may give an empty part. HasMore must be true.
  ResponsePart Next();
  // Returns the size of what has not been encoded to its end, apart from what is being joined.
  size_t bytes() const { return bytes_; }

 private:
  struct Piece {
    absl::Cord bytes;
    uint64_t announced_bytes = 0;  // It is set for the first part of a message.
    std::unique_ptr<ByteQueue::Claim> room;
  };

  const std::unique_ptr<ResponseEncoder> encoder_;
  Piece next_;
  std::list<Piece> waiting_;  // If the encoder has more, it is at the first of these.
  size_t bytes_ = 0;
  std::optional<absl::Status> end_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_TRANSPORT_TRANSLATED_OUTPUT_H_
