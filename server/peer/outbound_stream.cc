// The stream as a state machine on a completion queue; see the header.

#include "server/peer/outbound_stream.h"

#include <errno.h>
#include <string.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

#include "absl/strings/match.h"
#include "grpcpp/client_context.h"
#include "grpcpp/generic/generic_stub.h"
#include "server/clock/clock.h"
#include "server/peer/peer_channel.h"
#include "server/rpc/bytes.h"
#include "server/rpc/event_queue.h"

namespace rasputin::server {
namespace {

constexpr consensus::Duration kRetryMin = std::chrono::milliseconds(50);
constexpr consensus::Duration kRetryMax = std::chrono::seconds(1);
constexpr consensus::Duration kLookupMin = std::chrono::seconds(5);
constexpr consensus::Duration kLookupMax = std::chrono::minutes(2);
constexpr consensus::Instant kLongAgo = consensus::Instant::min();

class Stream final : public OutboundStream {
 public:
  Stream(const std::string& address, const std::string& path, EventQueue* queue,
         FrameSource* source)
      : address_(address), path_(path), queue_(queue), source_(source) {}

  void Tick(consensus::Instant now) override {
    if (!open_ && !stopping_ && now >= retry_at_) Open();
  }
  consensus::Instant NextDeadline() const override {
    return open_ || stopping_ ? consensus::Instant::max() : retry_at_;
  }
  void Wake() override {
    if (started_ && !writing_ && !ending_) WriteNext(false);
  }
  bool Up() const override { return up_ && !ending_; }
  void RetrySoon() override { retry_at_ = consensus::Instant::min(); }
  void Stop() override {
    stopping_ = true;
    if (open_) rpc_->context.TryCancel();
  }
  bool Ended() const override { return stopping_ && !open_; }

 private:
  struct Rpc {
    grpc::ClientContext context;
    std::unique_ptr<grpc::GenericClientAsyncReaderWriter> stream;
    grpc::ByteBuffer read;
    grpc::Status status;
  };

  static void* Tag(FunctionEvent* event) { return static_cast<Event*>(event); }

  void Open() {
    open_ = true;
    opened_at_ = Now();
    stub_ = known_ != nullptr && stub_ != known_ ? known_ : NewStub();
    rpc_.emplace();
    rpc_->stream = stub_->PrepareCall(&rpc_->context, path_, queue_->queue());
    operations_ = 1;
    rpc_->stream->StartCall(Tag(&started_event_));
  }

  // A new channel looks the name up at once. One that is kept does so only after a wait that grows
  // to two minutes, and goes on with an address that is no longer right. But it is what still
  // connects while names cannot be looked up: so the last one that worked and new ones take turns.
  // An attempt to connect may take as long as the wait for it did: short ones come through first
  // when a cut ends, long ones where the other side is far away.
  std::shared_ptr<grpc::GenericStub> NewStub() const {
    return std::make_shared<grpc::GenericStub>(
        MakePeerChannel(address_, retry_after_, lookup_max_));
  }

  void OnStarted(bool ok) {
    --operations_;
    if (!ok) {
      End();
      return;
    }
    started_ = true;
    ReadNext();
    WriteNext(true);
  }

  void ReadNext() {
    reading_ = true;
    ++operations_;
    rpc_->stream->Read(&rpc_->read, Tag(&read_event_));
  }

  void WriteNext(bool first) {
    const absl::Cord frame = source_->NextFrame(first);
    if (frame.empty()) return;
    writing_ = true;
    ++operations_;
    rpc_->stream->Write(ToByteBuffer(frame), Tag(&written_event_));
  }

  void OnWritten(bool ok) {
    --operations_;
    writing_ = false;
    if (!ok || ending_) {
      End();
    } else {
      WriteNext(false);
    }
  }

  void OnRead(bool ok) {
    --operations_;
    reading_ = false;
    if (!ok || ending_) {
      End();
      return;
    }
    if (!up_) {
      up_ = true;
      known_ = stub_;
      retry_after_ = kRetryMin;
      source_->OnUp();
    }
    ReadNext();
  }

  // The first sign of the end asks for the status, once no read is under way: a read that still
  // waits for the first answer and Finish would both ask for the initial metadata, for which gRPC
  // aborts the process. The last operation's end makes it final.
  void End() {
    if (!ending_) {
      ending_ = true;
      if (reading_) rpc_->context.TryCancel();
    }
    if (!finishing_) {
      if (reading_) return;
      finishing_ = true;
      ++operations_;
      rpc_->stream->Finish(&rpc_->status, Tag(&finished_event_));
      return;
    }
    if (operations_ > 0) return;
    const std::string reason =
        rpc_->status.ok() ? "the other side closed the stream" : rpc_->status.error_message();
    const bool was_up = up_;
    rpc_.reset();
    if (was_up) stub_.reset();  // The known one's turn.
    // A name server that is silent is given longer: it may be one of several, and the slowest.
    const bool no_answer = !was_up && Now() - opened_at_ >= lookup_max_;
    lookup_max_ = no_answer ? std::min(kLookupMax, 2 * lookup_max_) : kLookupMin;
    open_ = started_ = reading_ = writing_ = ending_ = finishing_ = up_ = false;
    // What the attempt itself has taken was wait enough.
    retry_at_ = std::max(Now() + kRetryMin, was_up ? kLongAgo : opened_at_ + retry_after_);
    retry_after_ = std::min(kRetryMax, retry_after_ * 2);
    source_->OnDown(reason);
  }

  void OnFinished() {
    --operations_;
    End();
  }

  const std::string address_;
  const std::string path_;
  EventQueue* const queue_;
  FrameSource* const source_;
  std::shared_ptr<grpc::GenericStub> stub_;   // Of the last attempt; null after a stream.
  std::shared_ptr<grpc::GenericStub> known_;  // Of the last stream that was up.
  std::optional<Rpc> rpc_;
  FunctionEvent started_event_{[this](bool ok) { OnStarted(ok); }};
  FunctionEvent read_event_{[this](bool ok) { OnRead(ok); }};
  FunctionEvent written_event_{[this](bool ok) { OnWritten(ok); }};
  FunctionEvent finished_event_{[this](bool) { OnFinished(); }};
  int operations_ = 0;
  bool open_ = false;     // A call exists.
  bool started_ = false;  // It may be written to.
  bool writing_ = false;
  bool up_ = false;
  bool reading_ = false;
  bool ending_ = false;     // Nothing new is begun.
  bool finishing_ = false;  // The status was asked for.
  bool stopping_ = false;
  consensus::Instant opened_at_{};
  consensus::Instant retry_at_{};
  consensus::Duration retry_after_ = kRetryMin;
  consensus::Duration lookup_max_ = kLookupMin;
};

}  // namespace

bool SaysNobodyListens(const std::string& reason) {
  return absl::StrContains(reason, strerror(ECONNREFUSED));
}

std::unique_ptr<OutboundStream> OutboundStream::Make(const std::string& address,
                                                     const std::string& path, EventQueue* queue,
                                                     FrameSource* source) {
  return std::make_unique<Stream>(address, path, queue, source);
}

}  // namespace rasputin::server
