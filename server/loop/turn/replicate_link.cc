// Queues and frames; see the header.

#include "server/loop/turn/replicate_link.h"

#include <glog/logging.h>

#include <chrono>
#include <utility>

#include "api/text/reason.h"
#include "range/types/formats.h"
#include "server/front/routing/forward_frame.h"
#include "server/os/clock/clock.h"

namespace rasputin::server {

namespace wire = consensus::wire;

namespace {

// Nodes that start together find each other within this time.
constexpr std::chrono::seconds kStartTogether{10};

}  // namespace

ReplicateLink::Sent::Sent(MetricsRegistry* registry)
    : frames(registry->AddCounter(
          "rasputin_peer_frames_sent_total",
          "Batches of messages sent to other stores. Renewals of leader leases do not count.")),
      messages(registry->AddCounter(
          "rasputin_peer_messages_sent_total",
          "Consensus messages, forwarded requests and replies sent to other stores.")),
      bytes(registry->AddCounter(
          "rasputin_peer_sent_bytes_total",
          "Bytes sent to other stores. Renewals of leader leases do not count.")) {}

ReplicateLink::ReplicateLink(const wire::Hello& hello, const Dropped& dropped, const Sent& sent,
                             OnBroken on_broken, size_t queued_bytes_max)
    : hello_(hello),
      dropped_(dropped),
      sent_(sent),
      on_broken_(std::move(on_broken)),
      queue_(queued_bytes_max),
      starts_until_(Now() + kStartTogether) {}

void ReplicateLink::SetStream(std::unique_ptr<OutboundStream> stream) {
  stream_ = std::move(stream);
}

void ReplicateLink::Stop() {
  stopped_ = true;
  stream_->Stop();
}

void ReplicateLink::SetPeerVersion(uint32_t known_version) {
  peer_knows_pieces_ = known_version >= range::kPiecesVersion;
}

void ReplicateLink::Send(std::vector<consensus::Message> messages) {
  for (consensus::Message& message : messages) {
    if (!queue_.Add(std::move(message))) dropped_.messages->Increment();
  }
}

bool ReplicateLink::Send(ForwardRequest request) {
  if (!stream_->Up() || (request.kind == ForwardKind::kInquiry && !peer_knows_pieces_))
    return false;
  if (queue_.Add(ToFrame(std::move(request)))) return true;
  dropped_.requests->Increment();
  return false;
}

// A reply may be ready before the stream to the asking store is up for the first time, and nobody
// would tell that store that its answer is lost: the reply waits.
void ReplicateLink::Send(const ForwardReply& reply) {
  if (queue_.Add(ToFrame(reply))) return;
  dropped_.replies->Increment();
  if (!reply.is_unrepeatable) return;
  ForwardReply loss;
  loss.id = reply.id;
  loss.response = range::Refuse(range::Outcome::kOutcomeUnknown,
                                "a busy link between nodes dropped the large answer: give such "
                                "writes a request id");
  if (!queue_.Add(ToFrame(loss))) dropped_.replies->Increment();
}

void ReplicateLink::Flush() {
  if (!queue_.empty()) stream_->Wake();
}

absl::Cord ReplicateLink::NextFrame(bool first) {
  // The greeting travels alone, because its receipt is due soon even on a slow link [S-18].
  if (first) {
    queue_.Rewind();
    return wire::EncodeHelloFrame(hello_);
  }
  if (queue_.empty()) return absl::Cord();
  wire::SendQueue::Taken taken = queue_.Take(stream_->FrameRoom(), peer_knows_pieces_);
  advanced_.insert(advanced_.end(), taken.advanced.begin(), taken.advanced.end());
  sent_.frames->Increment();
  sent_.messages->Add(taken.elements);
  sent_.bytes->Add(taken.frame.size());
  sent_bytes_ += taken.frame.size();
  return std::move(taken.frame);
}

void ReplicateLink::OnUp() {
  LOG_IF(INFO, reported_down_ || VLOG_IS_ON(1))
      << "Store " << hello_.to_store << " is connected. event=store-reached";
  starts_until_ = consensus::Instant::min();
  was_up_ = true;
  reported_down_ = false;
  nobody_listens_ = false;
}

void ReplicateLink::OnDown(const std::string& reason) {
  nobody_listens_ = SaysNobodyListens(reason);
  const bool starts = Now() < starts_until_ &&
                      (nobody_listens_ || api::GivesReason(reason, api::Reason::kNotJoined));
  if (!stopped_ && !starts && !std::exchange(reported_down_, true)) {
    LOG(WARNING) << "Store " << hello_.to_store << " cannot be reached: " << reason
                 << ". This node keeps trying. event=store-unreachable";
  }
  dropped_.messages->Add(queue_.DropMessages());
  const std::vector<uint64_t> not_sent = queue_.DropRequests();
  if (was_up_) {
    was_up_ = false;
    // The other side has seen the end, too, and waits for no reply from before it.
    dropped_.replies->Add(queue_.DropReplies());
    on_broken_(not_sent);
  }
}

}  // namespace rasputin::server
