// Queues and frames; see the header.

#include "server/loop/turn/replicate_link.h"

#include <glog/logging.h>

#include <chrono>
#include <utility>

#include "absl/strings/match.h"
#include "server/front/routing/forward_frame.h"
#include "server/os/clock/clock.h"

namespace rasputin::server {

namespace wire = consensus::wire;

namespace {

// Nodes that start together find each other within this time.
constexpr std::chrono::seconds kStartTogether{10};

// Moves elements out of `queue` until `bytes` reaches `bytes_max`.
template <typename T>
std::vector<T> Take(std::deque<std::pair<T, size_t>>* queue, size_t bytes_max, size_t* bytes) {
  std::vector<T> taken;
  taken.reserve(queue->size());
  while (!queue->empty() && *bytes < bytes_max) {
    *bytes += queue->front().second;
    taken.push_back(std::move(queue->front().first));
    queue->pop_front();
  }
  return taken;
}

// Drops the oldest until `bytes` is at most `bytes_max`. The newest stays, however large. So does
// one huge element at the front, or a small one behind it could keep it from ever leaving.
template <typename T>
void DropOldest(std::deque<std::pair<T, size_t>>* queue, size_t bytes_max, size_t* bytes,
                Counter* dropped) {
  while (*bytes > bytes_max && queue->size() > 1) {
    const size_t oldest = queue->front().second;
    if (oldest > bytes_max / 2 && *bytes - oldest <= bytes_max) return;
    *bytes -= oldest;
    queue->pop_front();
    dropped->Increment();
  }
}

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
    : queued_bytes_max_(queued_bytes_max),
      hello_(hello),
      dropped_(dropped),
      sent_(sent),
      on_broken_(std::move(on_broken)),
      starts_until_(Now() + kStartTogether) {}

void ReplicateLink::SetStream(std::unique_ptr<OutboundStream> stream) {
  stream_ = std::move(stream);
}

void ReplicateLink::Stop() {
  stopped_ = true;
  stream_->Stop();
}

void ReplicateLink::Send(std::vector<consensus::Message> messages) {
  for (consensus::Message& message : messages) {
    const size_t bytes = wire::EncodedBytes(message);
    message_bytes_ += bytes;
    messages_.emplace_back(std::move(message), bytes);
  }
  DropOldest(&messages_, queued_bytes_max_, &message_bytes_, dropped_.messages);
}

bool ReplicateLink::Send(ForwardRequest request) {
  if (!stream_->Up()) return false;
  wire::ForwardRequest frame = ToFrame(std::move(request));
  const size_t bytes = wire::EncodedBytes(frame);
  if (!requests_.empty() && request_bytes_ + bytes > queued_bytes_max_) {
    dropped_.requests->Increment();
    return false;
  }
  request_bytes_ += bytes;
  requests_.emplace_back(std::move(frame), bytes);
  return true;
}

// A reply may be ready before the stream to the asking store is up for the first time, and nobody
// would tell that store that its answer is lost: the reply waits.
void ReplicateLink::Send(const ForwardReply& reply) {
  wire::ForwardReply frame = ToFrame(reply);
  const size_t bytes = wire::EncodedBytes(frame);
  reply_bytes_ += bytes;
  replies_.emplace_back(std::move(frame), bytes);
  DropOldest(&replies_, queued_bytes_max_, &reply_bytes_, dropped_.replies);
}

void ReplicateLink::Flush() {
  if (!Empty()) stream_->Wake();
}

absl::Cord ReplicateLink::NextFrame(bool first) {
  absl::Cord frame;
  // Two encoded messages of a kind, one behind the other, are one with the fields of both.
  if (first) frame = wire::EncodeHelloFrame(hello_);
  if (!first && Empty()) return frame;
  size_t bytes = 0;
  // The greeting travels alone, because its receipt is due soon even on a slow link [S-18].
  const size_t room = first ? 0 : kFrameBytes;
  const std::vector<consensus::Message> messages = Take(&messages_, room, &bytes);
  message_bytes_ -= bytes;
  // A frame has room for only one huge element.
  const auto wanted = [room](size_t taken) { return taken > 2 * kFrameBytes ? 0 : room; };
  size_t bytes_of_replies = 0;
  const std::vector<wire::ForwardReply> replies = Take(&replies_, wanted(bytes), &bytes_of_replies);
  reply_bytes_ -= bytes_of_replies;
  const size_t bytes_of_messages = bytes;
  const std::vector<wire::ForwardRequest> requests =
      Take(&requests_, wanted(bytes + bytes_of_replies), &bytes);
  request_bytes_ -= bytes - bytes_of_messages;
  frame.Append(wire::EncodeFrame(messages, requests, replies));
  sent_.frames->Increment();
  sent_.messages->Add(messages.size() + requests.size() + replies.size());
  sent_.bytes->Add(frame.size());
  sent_bytes_ += frame.size();
  return frame;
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
                      (nobody_listens_ || absl::StrContains(reason, "belong to a cluster yet"));
  if (!stopped_ && !starts && !std::exchange(reported_down_, true)) {
    LOG(WARNING) << "Store " << hello_.to_store << " cannot be reached: " << reason
                 << ". This node keeps trying. event=store-unreachable";
  }
  dropped_.messages->Add(messages_.size());
  messages_.clear();
  message_bytes_ = 0;
  std::vector<uint64_t> not_sent;
  for (const auto& [request, bytes] : requests_) not_sent.push_back(request.id);
  requests_.clear();
  request_bytes_ = 0;
  if (was_up_) {
    was_up_ = false;
    // The other side has seen the end, too, and waits for no reply from before it.
    dropped_.replies->Add(replies_.size());
    replies_.clear();
    reply_bytes_ = 0;
    on_broken_(not_sent);
  }
}

}  // namespace rasputin::server
