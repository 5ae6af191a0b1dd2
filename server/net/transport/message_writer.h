// Holds the gRPC messages of one stream until HTTP/2 can send them.
//
// Large messages are held by reference. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_NET_TRANSPORT_MESSAGE_WRITER_H_
#define RASPUTIN_SERVER_NET_TRANSPORT_MESSAGE_WRITER_H_

#include <cstddef>
#include <string>
#include <utility>

#include "absl/strings/cord.h"

namespace rasputin::server {

class MessageWriter {
 public:
  static constexpr size_t kJoinedBytesMax = 256 << 10;

  void Add(absl::Cord message);
  // Adds a page, which may share a message with its neighbours up to kJoinedBytesMax.
  void AddJoinable(absl::Cord page);
  // These two add a message in parts, whose sizes must add up to `bytes`.
  void BeginMessage(size_t bytes);
  void AddPart(absl::Cord part) { framed_.Append(std::move(part)); }
  // Adds bytes for a client that does not speak gRPC.
  void AddText(std::string text) { framed_.Append(std::move(text)); }
  // Returns how many bytes can be sent now. Pages stay joinable while other bytes are before them.
  size_t Prepare();
  // Moves the first `count` prepared bytes to the end of `output`.
  void MoveTo(size_t count, absl::Cord* output);
  size_t bytes() const { return framed_.size() + joined_.size(); }

 private:
  void Frame(absl::Cord message);
  void FrameJoined();

  absl::Cord framed_;
  absl::Cord joined_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_TRANSPORT_MESSAGE_WRITER_H_
