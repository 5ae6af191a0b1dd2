// What waits to be sent to one other store: group messages, forwarded requests, replies.
//
// A wire::SendQueue makes the frames [H-28]. A peer that is down or slow costs a bounded queue. New
// group messages and replies are then dropped, which their protocols notice [H-27]. Requests
// are refused while the stream is not up or too much waits, and those that never left are named
// when it ends. The class belongs to an event loop, and is not thread-safe.

#ifndef RASPUTIN_SERVER_LOOP_TURN_REPLICATE_LINK_H_
#define RASPUTIN_SERVER_LOOP_TURN_REPLICATE_LINK_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "consensus/core/message.h"
#include "consensus/wire/frame.h"
#include "consensus/wire/send_queue.h"
#include "server/front/ports/ports.h"
#include "server/net/peer/outbound_stream.h"
#include "server/telemetry/metrics/metrics.h"

namespace rasputin::server {

class ReplicateLink final : public FrameSource {
 public:
  // Bytes that wait at most, of each kind, unless memory is short: sixteen full frames, so that a
  // short stall of a loaded peer drops nothing.
  static constexpr size_t kQueuedBytesMax = size_t{64} << 20;

  // Called when a stream ends that was up, with the ids of the requests that were never written.
  using OnBroken = std::function<void(const std::vector<uint64_t>& not_sent)>;
  // What did not leave for want of room or of a stream; the counters outlive the link.
  struct Dropped {
    Counter* messages = nullptr;
    Counter* requests = nullptr;  // Refused; the caller was told.
    Counter* replies = nullptr;
  };
  // Counts what was given to the stream. All links share the counters of one registry.
  struct Sent {
    explicit Sent(MetricsRegistry* registry);
    Counter* frames;
    Counter* messages;
    Counter* bytes;
  };

  ReplicateLink(const consensus::wire::Hello& hello, const Dropped& dropped, const Sent& sent,
                OnBroken on_broken, size_t queued_bytes_max = kQueuedBytesMax);

  // Must be called once before anything is sent.
  void SetStream(std::unique_ptr<OutboundStream> stream);
  OutboundStream* stream() { return stream_.get(); }
  // Ends the stream for good. That is no failure, so it is not logged.
  void Stop();
  // The last attempt to open the stream was refused: the machine is there, the process is not.
  bool nobody_listens() const { return nobody_listens_; }
  // Tells the newest cluster version that the other store's program knows, or 0 if that is unknown.
  void SetPeerVersion(uint32_t known_version);
  // Counts a frame that has come from the other store.
  void OnReceived(size_t bytes) { received_bytes_ += bytes; }
  uint64_t sent_bytes() const { return sent_bytes_; }
  uint64_t received_bytes() const { return received_bytes_; }

  void Send(std::vector<consensus::Message> messages);
  // Returns false if the stream is not up, its queue is full, or the peer does not know the kind.
  bool Send(ForwardRequest request);
  // Waits until a stream is up; a full queue drops it.
  void Send(const ForwardReply& reply);
  // Gives what is queued to the stream if it is free.
  void Flush();
  // See PeerPort.
  bool IsHeldBack(uint64_t id) { return queue_.IsHeldBack(id); }
  // Returns the large messages of which parts have left since the last call.
  std::vector<consensus::wire::Transfer> TakeAdvanced() { return std::exchange(advanced_, {}); }

  absl::Cord NextFrame(bool first) override;
  void OnUp() override;
  void OnDown(const std::string& reason) override;

 private:
  const consensus::wire::Hello hello_;
  const Dropped dropped_;
  const Sent sent_;
  const OnBroken on_broken_;
  std::unique_ptr<OutboundStream> stream_;
  consensus::wire::SendQueue queue_;
  std::vector<consensus::wire::Transfer> advanced_;
  bool peer_knows_pieces_ = false;
  uint64_t sent_bytes_ = 0;
  uint64_t received_bytes_ = 0;
  bool was_up_ = false;
  bool stopped_ = false;
  bool reported_down_ = false;
  consensus::Instant starts_until_;  // The other node may still be starting until then.
  bool nobody_listens_ = false;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_LOOP_TURN_REPLICATE_LINK_H_
