// Implements input_pacer.h.

#include "server/net/transport/input_pacer.h"

#include <glog/logging.h>
#include <sys/ioctl.h>

#include <chrono>
#include <utility>

#include "server/net/transport/byte_queue.h"

namespace rasputin::server {
namespace {

constexpr int kNarrowReviews = 3;

// Reviews come once a second. They are counted instead of the time, so a pause of this process is
// not held against a client.
constexpr uint32_t kTroubledWaitReviews = 3;
constexpr uint32_t kStoppedSenderReviews = 3;
// While the socket has unread bytes, the node itself may be the slow side.
constexpr uint32_t kUnreadSenderReviews = 30;
// A sender has stopped if less than this arrives in that time.
constexpr uint64_t kSenderProgressBytes = 16 << 10;
// After this long without a byte, the whole client seems to have stopped.
constexpr consensus::Duration kStoppedClientTime = std::chrono::seconds(2);

bool HasUnreadBytes(int fd) {
  int bytes = 0;
  return ioctl(fd, FIONREAD, &bytes) == 0 && bytes > 0;
}

}  // namespace

void InputPacer::AskForRoom(EtcdPortStream* stream, size_t bytes, bool is_unauthenticated,
                            std::function<void()> on_granted) {
  CHECK(etcd_port_ != nullptr);
  CHECK(stream->room == nullptr) << "a stream waits in one queue at a time";
  ByteQueue* const queues[] = {&etcd_port_->usual_requests, &etcd_port_->large_requests,
                               &etcd_port_->requests_of_unauthenticated};
  const size_t queue = is_unauthenticated ? 2 : bytes > EtcdPortBudget::kUsualRequestBytes ? 1 : 0;
  stream->room = queues[queue]->Ask(bytes, &queue_positions_[queue], std::move(on_granted));
  stream->input_reviews = 0;
}

bool InputPacer::Cover(EtcdPortStream* stream, size_t bytes) {
  CHECK(!stream->WaitsForRoom());
  ByteQueue::Claim* const room = stream->room.get();
  if (room != nullptr) room->Lower(bytes);
  const size_t covered_bytes = room == nullptr ? 0 : room->bytes();
  const size_t before = std::exchange(stream->covered_bytes, covered_bytes);
  if (before == covered_bytes) return false;
  if (before == 0) stream->input_reviews = 0;
  return true;
}

void InputPacer::TakeRoomFrom(EtcdPortStream* stream) {
  stream->room.reset();
  stream->covered_bytes = 0;
}

InputPacer::Finding InputPacer::Review(EtcdPortStream* stream, consensus::Instant now,
                                       consensus::Instant heard_at) {
  CHECK(stream->room != nullptr);
  const uint32_t reviews = ++stream->input_reviews;
  if (stream->covered_bytes == 0) {
    return reviews == kTroubledWaitReviews ? Finding::kWaitsLong : Finding::kWaits;
  }
  if (stream->data_bytes >= stream->input_mark + kSenderProgressBytes) {
    stream->input_mark = stream->data_bytes;
    stream->input_reviews = 0;
    return Finding::kArrives;
  }
  if (reviews <= kStoppedSenderReviews || stream->input_ended || !stream->room->IsInDemand()) {
    return Finding::kNothing;
  }
  if (HasUnreadBytes(fd_)) {
    return reviews <= kUnreadSenderReviews ? Finding::kNothing : Finding::kStopped;
  }
  const bool is_parked = parked_at_ != consensus::Instant::max();
  if (is_parked || now < heard_at + kStoppedClientTime) return Finding::kStopped;
  parked_at_ = now;
  return Finding::kClientStopped;
}

void InputPacer::ParkStream(EtcdPortStream* stream) {
  if (stream->room == nullptr || stream->covered_bytes > 0 || stream->input_ended) return;
  stream->room.reset();
  stream->parked = true;
}

bool InputPacer::NarrowWindows() { return std::exchange(narrow_reviews_, kNarrowReviews) == 0; }

bool InputPacer::ReviewNarrowWindows() {
  CHECK(has_narrow_windows());
  return --narrow_reviews_ == 0;
}

}  // namespace rasputin::server
