// Implements peer_streams.h.

#include "tests/sim/peer_streams.h"

#include <glog/logging.h>

#include <vector>

#include "server/front/routing/forward_frame.h"

namespace rasputin::sim {
namespace {

// A frame takes about as long as in the server.
constexpr uint64_t kFramesPerSecond = 30;

}  // namespace

consensus::wire::SendQueue& PeerStreams::Queue(int from, int to) {
  Stream& stream = streams_[{from, to}];
  if (!std::exchange(stream.is_sending, true)) {
    scheduler_->After(0, "send frame", 0, [this, from, to] { SendFrame(from, to); });
  }
  return stream.queue;
}

void PeerStreams::Break(int from, int to) {
  Stream& stream = streams_[{from, to}];
  stream.queue.DropMessages();
  stream.queue.DropRequests();
  stream.queue.DropReplies();
  stream.joiner = std::make_shared<consensus::wire::PieceJoiner>();
}

void PeerStreams::SendFrame(int from, int to) {
  Stream& stream = streams_.at({from, to});
  stream.is_sending = !stream.queue.empty();
  if (!stream.is_sending) return;
  const uint64_t room = network_->behaviour(from, to).bytes_per_second / kFramesPerSecond;
  const consensus::wire::SendQueue::Taken taken = stream.queue.Take(room, /*knows_pieces=*/true);
  const auto receive = [this, from, to, bytes = taken.frame, joiner = stream.joiner] {
    Receive(from, to, bytes, joiner.get());
  };
  if (network_->Send(from, to, "frame", /*may_repeat=*/false, receive, taken.frame.size())) {
    for (const auto& transfer : taken.advanced) node_(from).DeliverTransfer(to, transfer);
  } else {
    Break(from, to);
  }
  scheduler_->At(network_->FreeAt(from, to), "send frame", 0,
                 [this, from, to] { SendFrame(from, to); });
}

void PeerStreams::Receive(int from, int to, const absl::Cord& bytes,
                          consensus::wire::PieceJoiner* joiner) {
  absl::StatusOr<consensus::wire::Frame> frame = consensus::wire::DecodeFrame(bytes);
  CHECK(frame.ok()) << frame.status().ToString();
  const auto advanced = joiner->Join(&*frame);
  CHECK(advanced.ok()) << advanced.status().ToString();
  Node& receiver = node_(to);
  for (const auto& transfer : *advanced) receiver.DeliverTransfer(from, transfer);
  if (!frame->messages.empty()) receiver.DeliverGroupMessages(std::move(frame->messages));
  for (const auto& reply : frame->replies) {
    receiver.DeliverForwardReply(from, server::FromFrame(reply));
  }
  for (auto& request : frame->requests) {
    receiver.DeliverForward(from, server::FromFrame(std::move(request)).value());
  }
}

}  // namespace rasputin::sim
