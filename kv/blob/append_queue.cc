// See append_queue.h.

#include "kv/blob/append_queue.h"

#include <glog/logging.h>

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"

namespace rasputin::kv {
namespace {

// A run grows to this part of the ring, so that a backlog is written in few calls and room still
// comes back in steps.
constexpr uint64_t kRunsPerRing = 4;

}  // namespace

AppendQueue::AppendQueue(absl::Span<char> ring, uint64_t block_bytes, Write write)
    : ring_(ring), block_bytes_(block_bytes), write_(std::move(write)) {
  CHECK(block_bytes > 0 && ring.size() % block_bytes == 0);
}

absl::Status AppendQueue::Push(BlobFileId file, uint64_t offset, absl::string_view header,
                               absl::string_view payload) {
  const Extent extent = {file, offset, header.size() + payload.size()};
  CHECK(extent.size > 0 && Fits(extent.size));
  const uint64_t size = Padded(extent.size);
  uint64_t position = pushed_position_;
  if (const uint64_t left = ring_.size() - position % ring_.size(); left < size) position += left;
  while (!MakeRoom(position + size)) {
    if (absl::Status status = WriteNext(); !status.ok()) return status;
  }
  // No other thread looks at this room before the item is listed.
  char* const begin = At(position);
  std::copy(header.begin(), header.end(), begin);
  std::copy(payload.begin(), payload.end(), begin + header.size());
  std::fill(begin + extent.size, begin + size, '\0');
  const std::lock_guard<std::mutex> lock(mutex_);
  if (!failure_.ok()) return failure_;
  items_.push_back({extent, position});
  readable_[{file.number, offset}] = items_.back();
  waiting_bytes_ += size;
  pushed_position_ = position + size;
  return absl::OkStatus();
}

bool AppendQueue::MakeRoom(uint64_t end_position) {
  const std::lock_guard<std::mutex> lock(mutex_);
  while (!items_.empty() && items_.front().position + ring_.size() < end_position) {
    if (written_items_ == 0) return false;
    readable_.erase({items_.front().extent.file.number, items_.front().extent.offset});
    items_.pop_front();
    --written_items_;
  }
  return true;
}

absl::Status AppendQueue::WriteNext() {
  absl::Status status;
  WriteRunBefore(pushed_position_, &status);
  return status;
}

absl::Status AppendQueue::WriteAll() {
  const uint64_t end = pushed_position_;
  absl::Status status;
  while (WriteRunBefore(end, &status)) continue;
  return status;
}

bool AppendQueue::WriteRunBefore(uint64_t position, absl::Status* status) {
  const std::lock_guard<std::mutex> writing(write_mutex_);
  std::unique_lock<std::mutex> lock(mutex_);
  *status = failure_;
  if (!failure_.ok() || written_items_ == items_.size()) return false;
  const Item first = items_[written_items_];
  if (first.position >= position) return false;
  std::vector<Extent> run = {first.extent};
  uint64_t size = Padded(first.extent.size);
  for (size_t i = written_items_ + 1; i < items_.size(); ++i) {
    const Extent& next = items_[i].extent;
    const bool follows = next.file.number == first.extent.file.number &&
                         next.offset == first.extent.offset + size &&
                         At(items_[i].position) == At(first.position) + size;
    if (!follows || size + Padded(next.size) > ring_.size() / kRunsPerRing) break;
    run.push_back(next);
    size += Padded(next.size);
  }
  lock.unlock();
  *status = write_(run, absl::string_view(At(first.position), size));
  lock.lock();
  failure_ = *status;
  if (!failure_.ok()) {
    waiting_bytes_ = 0;
    return false;
  }
  written_items_ += run.size();
  written_position_ = first.position + size;
  waiting_bytes_ -= size;
  return true;
}

std::optional<std::string> AppendQueue::Read(const Extent& extent, BlobFiles::Source source) const {
  const std::lock_guard<std::mutex> lock(mutex_);
  const auto after = readable_.upper_bound({extent.file.number, extent.offset});
  if (after == readable_.begin()) return std::nullopt;
  const Item& item = std::prev(after)->second;
  if (item.extent.file.number != extent.file.number || extent.end() > item.extent.end()) {
    return std::nullopt;
  }
  if (source == BlobFiles::Source::kDisk && IsWritten(item.position)) return std::nullopt;
  return std::string(At(item.position) + (extent.offset - item.extent.offset), extent.size);
}

void AppendQueue::Forget(BlobFileId file) {
  const std::lock_guard<std::mutex> lock(mutex_);
  const auto end = readable_.lower_bound({file.number + 1, 0});
  for (auto at = readable_.lower_bound({file.number, 0}); at != end;) {
    at = IsWritten(at->second.position) ? readable_.erase(at) : std::next(at);
  }
}

}  // namespace rasputin::kv
