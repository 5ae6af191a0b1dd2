// Implements byte_queue.h.

#include "server/net/transport/byte_queue.h"

#include <glog/logging.h>

#include <algorithm>
#include <utility>

namespace rasputin::server {

ByteQueue::Claim::~Claim() {
  const std::lock_guard<std::mutex> lock(queue_->mutex_);
  if (granted_) {
    queue_->used_bytes_ -= bytes_;
  } else {
    queue_->waiting_.erase(place_);
  }
  queue_->GrantWaiting();
}

bool ByteQueue::Claim::IsInDemand() const {
  const std::lock_guard<std::mutex> lock(queue_->mutex_);
  return !queue_->waiting_.empty();
}

void ByteQueue::Claim::Lower(size_t bytes) {
  CHECK(granted_);
  if (bytes >= bytes_) return;
  const std::lock_guard<std::mutex> lock(queue_->mutex_);
  queue_->used_bytes_ -= std::exchange(bytes_, bytes) - bytes;
  queue_->GrantWaiting();
}

std::unique_ptr<ByteQueue::Claim> ByteQueue::Ask(size_t bytes, uint64_t* turn,
                                                 std::function<void()> on_granted) {
  auto claim = std::make_unique<Claim>(this, bytes);
  const std::lock_guard<std::mutex> lock(mutex_);
  if (waiting_.empty() && Fits(bytes)) {
    used_bytes_ += bytes;
    claim->granted_ = true;
    return claim;
  }
  // Claims that gave up have moved the asker's turn too, so it must not lie beyond the queue's end.
  const uint64_t end =
      waiting_.empty() ? turn_ : waiting_.rbegin()->first + waiting_.rbegin()->second->bytes_;
  const uint64_t own_turn = std::clamp(*turn, turn_, end);
  *turn = own_turn + bytes;
  claim->on_granted_ = std::move(on_granted);
  claim->place_ = waiting_.emplace(own_turn, claim.get());
  GrantWaiting();
  return claim;
}

std::unique_ptr<ByteQueue::Claim> ByteQueue::TryToTake(size_t bytes) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (!waiting_.empty() || used_bytes_ + bytes > bytes_max_) return nullptr;
  auto claim = std::make_unique<Claim>(this, bytes);
  used_bytes_ += bytes;
  claim->granted_ = true;
  return claim;
}

void ByteQueue::GrantWaiting() {
  while (!waiting_.empty() && Fits(waiting_.begin()->second->bytes_)) {
    Claim* const claim = waiting_.begin()->second;
    turn_ = waiting_.begin()->first;
    waiting_.erase(waiting_.begin());
    used_bytes_ += claim->bytes_;
    claim->granted_ = true;
    claim->on_granted_();
  }
}

}  // namespace rasputin::server
