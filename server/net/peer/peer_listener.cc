// Implements peer_listener.h. Every connection begins on the port's own queue, and moves to the
// queue of the method that it calls first. A node opens one connection for each stream.

#include "server/net/peer/peer_listener.h"

#include <atomic>
#include <cstddef>
#include <ctime>
#include <optional>
#include <utility>

#include "api/checksum/crc32c.h"
#include "consensus/wire/checksum.h"
#include "server/net/peer/damaged_messages.h"
#include "server/net/rpc/port_options.h"
#include "server/net/rpc/server_port.h"
#include "server/net/transport/event_queue.h"
#include "server/net/transport/server_connection.h"

namespace rasputin::server {
namespace {

// A frame is at most 96 MiB (peer.proto).
constexpr uint64_t kFrameBytesMax = (96 << 20) + (1 << 20);
// After so many bytes a stream waits until its sink has caught up.
constexpr size_t kBytesPerPause = 8 << 20;
constexpr size_t kFrameOverheadBytes = 512;

// This encodes frames_received = 1, the same in ReplicateResponse and LeasesResponse.
constexpr char kReceiptOfGreeting[] = "\x08\x01";

// A ClaimCheck for one stream.
using FirstMessageCheck = std::function<absl::Status(const absl::Cord& message)>;

// Lets any thread reach a stream that may have ended meanwhile.
class StreamHandle {
 public:
  explicit StreamHandle(ServerStream* stream)
      : queue_(stream->queue()), stream_(std::make_shared<ServerStream*>(stream)) {}

  // Runs `work` on the socket side, unless the stream has ended by then.
  void Post(std::function<void(ServerStream*)> work) const {
    queue_->Post([stream = stream_, work = std::move(work)] {
      if (*stream == nullptr) return;
      work(*stream);
      if ((*stream)->finished()) *stream = nullptr;
    });
    queue_->Interrupt();
  }
  // The socket side calls this when the stream has gone.
  void Clear() { *stream_ = nullptr; }

 private:
  EventQueue* queue_;
  std::shared_ptr<ServerStream*> stream_;
};

// Passes the frames of one stream to its sink, on the user side of the sink's queue.
class FrameFeed {
 public:
  FrameFeed(FrameSink* sink, uint64_t id, StreamHandle handle, FirstMessageCheck check)
      : sink_(sink), id_(id), handle_(std::move(handle)), check_(std::move(check)) {}

  void OnFrame(const absl::Cord& frame) {
    if (ended_) return;
    absl::Status status = !greeted_ ? check_(frame) : absl::OkStatus();
    if (status.ok()) status = sink_->OnFrame(id_, !greeted_, frame);
    if (!status.ok()) return End(status);
    if (std::exchange(greeted_, true)) return;
    handle_.Post([](ServerStream* stream) {
      stream->Send(absl::Cord(kReceiptOfGreeting));
      stream->Send(absl::Cord());  // From now on, the sender may count on heartbeats.
      stream->ReviewEverySecond();
    });
  }
  void End(const absl::Status& status) {
    if (std::exchange(ended_, true)) return;
    if (greeted_) sink_->OnEnd(id_);
    handle_.Post([status](ServerStream* stream) { stream->Finish(status); });
  }

 private:
  FrameSink* const sink_;
  const uint64_t id_;
  const StreamHandle handle_;
  const FirstMessageCheck check_;
  bool greeted_ = false;
  bool ended_ = false;
};

class InboundStream final : public StreamHandler {
 public:
  InboundStream(ServerStream* stream, FrameSink* sink, EventQueue* sink_queue, uint64_t id,
                FirstMessageCheck check, Audit* plaintext)
      : stream_(stream),
        sink_queue_(sink_queue),
        plaintext_(plaintext),
        handle_(stream),
        feed_(std::make_shared<FrameFeed>(sink, id, handle_, std::move(check))) {}

  bool Advance() override {
    if (paused_) return false;
    std::optional<absl::Cord> frame = stream_->Take();
    if (!frame.has_value()) {
      if (stream_->input().AtEnd()) End(stream_->input().status());
      return false;
    }
    if (plaintext_ != nullptr && reported_at_ != std::time(nullptr)) {
      reported_at_ = std::time(nullptr);
      plaintext_->OnPlaintext(stream_->remote().address, /*peer_port=*/true);
    }
    absl::StatusOr<absl::Cord> checked = checksums_.Read(*std::move(frame));
    if (!checked.ok()) {
      CountDamagedMessage(stream_->remote().address);
      End(checked.status());
      return false;
    }
    const size_t bytes = checked->size();
    sink_queue_->Deliver([feed = feed_, taken = *std::move(checked)] { feed->OnFrame(taken); },
                         bytes);
    bytes_since_pause_ += bytes + kFrameOverheadBytes;
    if (bytes_since_pause_ >= kBytesPerPause) Pause();
    return true;
  }
  // The heartbeat needs no frame, because a large one may take long on a slow link [S-18].
  void OnReview() override {
    if (stream_->unsent_bytes() == 0) stream_->Send(absl::Cord());
  }
  void OnGone() override {
    handle_.Clear();
    End(absl::CancelledError());
  }

 private:
  void End(const absl::Status& status) {
    paused_ = true;
    sink_queue_->Deliver([feed = feed_, status] { feed->End(status); });
  }
  void Pause() {
    paused_ = true;
    bytes_since_pause_ = 0;
    sink_queue_->Deliver([this, handle = handle_] {
      // This handler lives as long as its stream.
      handle.Post([this](ServerStream* stream) {
        paused_ = false;
        stream->Resume();
      });
    });
  }

  ServerStream* const stream_;
  EventQueue* const sink_queue_;
  Audit* const plaintext_;  // It is null unless the stream must be reported.
  std::time_t reported_at_ = 0;
  StreamHandle handle_;
  const std::shared_ptr<FrameFeed> feed_;
  consensus::wire::ChecksumReader checksums_;
  size_t bytes_since_pause_ = 0;
  bool paused_ = false;
};

class InboundCall final : public StreamHandler {
 public:
  InboundCall(ServerStream* stream, const InboundCallMethod* method, EventQueue* method_queue,
              FirstMessageCheck check)
      : stream_(stream),
        method_(method),
        method_queue_(method_queue),
        handle_(stream),
        check_(std::move(check)) {}

  bool Advance() override {
    if (started_) return false;
    const std::optional<absl::Cord> request = stream_->TakeOnlyRequest();
    if (!request.has_value()) return false;
    started_ = true;
    // The checksum of a request is a header, because some methods refuse unknown fields.
    const std::optional<uint32_t> checksum = stream_->headers().checksum;
    if (checksum.has_value() && *checksum != api::Crc32c(*request)) {
      CountDamagedMessage(stream_->remote().address);
      stream_->Finish(consensus::wire::DamagedOnItsWay());
      return false;
    }
    if (absl::Status status = check_(*request); !status.ok()) {
      stream_->Finish(std::move(status));
      return false;
    }
    const auto done = [handle = handle_, checksum](CallResult result) {
      if (checksum.has_value()) result.body = consensus::wire::AddChecksum(std::move(result.body));
      handle.Post([result](ServerStream* stream) {
        if (result.code == absl::StatusCode::kOk) return stream->Answer(result.body);
        stream->Finish(absl::Status(result.code, result.message), result.details);
      });
    };
    method_queue_->Deliver([method = method_, request, done] { method->handle(*request, done); },
                           request->size());
    return false;
  }
  void OnGone() override { handle_.Clear(); }

 private:
  ServerStream* const stream_;
  const InboundCallMethod* const method_;
  EventQueue* const method_queue_;
  StreamHandle handle_;
  const FirstMessageCheck check_;
  bool started_ = false;
};

std::vector<EventQueue*> QueuesOf(const std::vector<InboundStreamMethod>& streams) {
  std::vector<EventQueue*> queues;
  for (const InboundStreamMethod& method : streams) {
    if (method.queue != nullptr) queues.push_back(method.queue);
  }
  return queues;
}

class Listener final : public PeerListener, public ServerPort::Service {
 public:
  Listener(const PortOptions& options, std::vector<InboundStreamMethod> streams,
           std::vector<InboundCallMethod> calls, ClaimCheck check_claim, Audit* audit)
      : streams_(std::move(streams)),
        calls_(std::move(calls)),
        check_claim_(std::move(check_claim)),
        audit_(audit),
        port_(options, /*between_nodes=*/true, /*lanes=*/1, QueuesOf(streams_), this) {}

  absl::Status Start() { return port_.Listen(); }

  EventQueue* queue() override { return port_.queue(0); }
  void Serve() override { port_.Serve(); }
  bool Shutdown(consensus::Duration wait) override {
    port_.BeginShutdown(consensus::Duration::zero());
    return port_.AwaitShutdown(wait);
  }

  EventQueue* HomeOf(const std::string& path) override {
    for (const InboundStreamMethod& method : streams_) {
      if (method.path == path && method.queue != nullptr) return method.queue;
    }
    return queue();
  }
  std::unique_ptr<StreamHandler> Open(size_t, ServerStream* stream) override {
    const std::string& path = stream->headers().path;
    Audit* const plaintext = stream->remote().encrypted ? nullptr : audit_;
    if (plaintext != nullptr) plaintext->OnPlaintext(stream->remote().address, /*peer_port=*/true);
    for (const InboundStreamMethod& method : streams_) {
      if (method.path != path) continue;
      return std::make_unique<InboundStream>(stream, method.sink, HomeOf(path), ++last_stream_,
                                             CheckFor(*stream), plaintext);
    }
    for (const InboundCallMethod& method : calls_) {
      if (method.path != path) continue;
      return std::make_unique<InboundCall>(stream, &method, queue(), CheckFor(*stream));
    }
    stream->Finish(absl::UnimplementedError("no such method on this port"));
    return nullptr;
  }

 private:
  // Only a connection in plaintext has no identity here, and a port that takes those trusts
  // anybody.
  FirstMessageCheck CheckFor(const ServerStream& stream) const {
    return [this, node = stream.remote().identity,
            path = stream.headers().path](const absl::Cord& message) {
      return node.has_value() && check_claim_ ? check_claim_(*node, path, message)
                                              : absl::OkStatus();
    };
  }

  const std::vector<InboundStreamMethod> streams_;
  const std::vector<InboundCallMethod> calls_;
  const ClaimCheck check_claim_;
  Audit* const audit_;
  std::atomic<uint64_t> last_stream_{0};
  ServerPort port_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<PeerListener>> PeerListener::Listen(
    const PortOptions& options, std::vector<InboundStreamMethod> streams,
    std::vector<InboundCallMethod> calls, ClaimCheck check_claim, Audit* audit) {
  PortOptions for_frames = options;
  for_frames.message_bytes_max = kFrameBytesMax;
  auto listener = std::make_unique<Listener>(for_frames, std::move(streams), std::move(calls),
                                             std::move(check_claim), audit);
  const absl::Status status = listener->Start();
  if (!status.ok()) return status;
  return std::unique_ptr<PeerListener>(std::move(listener));
}

}  // namespace rasputin::server
