// Keeps one stream of frames to another store open, and reconnects when it breaks.
//
// The stream asks its source for frames only as fast as the network takes them, so whatever was
// queued meanwhile leaves together. Frames are lost with the stream, and nobody is told which. The
// class is not thread-safe. It belongs to whoever runs the deliveries of its queue, who must flush
// the queue after using the stream.
//
// When the node gets other certificates, a new connection takes over without a break. Its first
// frames may overtake the last ones of the old connection.

#ifndef RASPUTIN_SERVER_NET_PEER_OUTBOUND_STREAM_H_
#define RASPUTIN_SERVER_NET_PEER_OUTBOUND_STREAM_H_

#include <cstddef>
#include <memory>
#include <string>

#include "absl/strings/cord.h"
#include "consensus/core/types.h"

namespace rasputin::server {

class EventQueue;
class Handshaker;
class HostResolver;

class FrameSource {
 public:
  virtual ~FrameSource() = default;
  // The next frame; `first` of a stream carries the greeting and must not be empty. Empty: nothing
  // to send until OutboundStream::Wake.
  virtual absl::Cord NextFrame(bool first) = 0;
  // The other side took the greeting.
  virtual void OnUp() = 0;
  // The stream ended; `reason` is for the log. Called once per stream, whether it was up or not.
  virtual void OnDown(const std::string& reason) = 0;
};

// Whether the reason of OnDown says that the connection was refused, which only the machine itself
// can do: it is there, and no process listens at the port.
bool SaysNobodyListens(const std::string& reason);

class OutboundStream {
 public:
  // `path`: "/package.Service/Method". Queue and source outlive it. Without a handshaker, it speaks
  // plaintext. Without a resolver, it uses the system's.
  static std::unique_ptr<OutboundStream> Make(const std::string& address, const std::string& path,
                                              EventQueue* queue, FrameSource* source,
                                              Handshaker* handshaker = nullptr,
                                              HostResolver* resolver = nullptr);
  virtual ~OutboundStream() = default;  // Only when Ended().

  // Opens the stream when it is due. To be called at NextDeadline or more often.
  virtual void Tick(consensus::Instant now) = 0;
  // When Tick has something to do; Instant::max(): while the stream is open.
  virtual consensus::Instant NextDeadline() const = 0;
  // The source has something to send.
  virtual void Wake() = 0;
  // The source should keep a frame within so many bytes, so that later ones do not wait long.
  virtual size_t FrameRoom() const = 0;
  // The other side took the greeting and the stream has not ended.
  virtual bool Up() const = 0;
  // There is a sign that the other side is there: the next Tick opens the stream if it is not open.
  virtual void RetrySoon() = 0;
  // Ends it for good; poll the queue until Ended().
  virtual void Stop() = 0;
  virtual bool Ended() const = 0;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_PEER_OUTBOUND_STREAM_H_
