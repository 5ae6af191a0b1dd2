// What waits to be sent to one other store: group messages, forwarded requests, replies.
//
// Everything queued while a frame was under way leaves together in the next. A peer that is down or
// slow costs bounded queues: the oldest group messages are dropped (the protocol repeats them), the
// oldest replies too (as if the connection had lost them); requests are refused while the stream is
// not up or too much waits, and those that never left are named when it ends. Not thread-safe:
// belongs to an event loop.

#ifndef RASPUTIN_SERVER_LOOP_TURN_REPLICATE_LINK_H_
#define RASPUTIN_SERVER_LOOP_TURN_REPLICATE_LINK_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "consensus/core/message.h"
#include "consensus/wire/frame.h"
#include "server/front/ports/ports.h"
#include "server/net/peer/outbound_stream.h"
#include "server/telemetry/metrics/metrics.h"

namespace rasputin::server {

class ReplicateLink final : public FrameSource {
 public:
  // Bytes that wait at most, of each kind, unless memory is short: sixteen full frames, so that a
  // short stall of a loaded peer drops nothing.
  static constexpr size_t kQueuedBytesMax = size_t{64} << 20;
  // Bytes from which a frame takes no further element.
  static constexpr size_t kFrameBytes = size_t{4} << 20;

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
  // Counts a frame that has come from the other store.
  void OnReceived(size_t bytes) { received_bytes_ += bytes; }
  uint64_t sent_bytes() const { return sent_bytes_; }
  uint64_t received_bytes() const { return received_bytes_; }

  void Send(std::vector<consensus::Message> messages);
  // False: the stream is not up, or its queue is full; nothing was queued.
  bool Send(ForwardRequest request);
  // Waits until a stream is up; the oldest are dropped from a full queue.
  void Send(const ForwardReply& reply);
  // Gives what is queued to the stream if it is free.
  void Flush();

  absl::Cord NextFrame(bool first) override;
  void OnUp() override;
  void OnDown(const std::string& reason) override;

 private:
  // Holds each element with its encoded size.
  template <typename T>
  using Queue = std::deque<std::pair<T, size_t>>;

  bool Empty() const { return messages_.empty() && requests_.empty() && replies_.empty(); }

  const size_t queued_bytes_max_;
  const consensus::wire::Hello hello_;
  const Dropped dropped_;
  const Sent sent_;
  const OnBroken on_broken_;
  std::unique_ptr<OutboundStream> stream_;
  Queue<consensus::Message> messages_;
  Queue<consensus::wire::ForwardRequest> requests_;
  Queue<consensus::wire::ForwardReply> replies_;
  size_t message_bytes_ = 0;
  size_t request_bytes_ = 0;
  size_t reply_bytes_ = 0;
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
