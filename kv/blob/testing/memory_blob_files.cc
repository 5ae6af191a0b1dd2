// See memory_blob_files.h.

#include "kv/blob/testing/memory_blob_files.h"

#include <glog/logging.h>

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"

namespace rasputin::kv {

absl::StatusOr<std::map<BlobFileId, uint64_t>> MemoryBlobFiles::List() {
  std::map<BlobFileId, uint64_t> lengths;
  for (const auto& [id, file] : files_) {
    lengths[id] = file.empty() ? 0 : file.rbegin()->first + file.rbegin()->second.bytes.size();
  }
  return lengths;
}

absl::Status MemoryBlobFiles::Append(BlobFileId file, uint64_t offset, absl::string_view header,
                                     absl::string_view payload) {
  const uint64_t size = header.size() + payload.size();
  if (size > free_bytes_) return absl::ResourceExhaustedError("simulated: the disk is full");
  if (offset > 0 && files_.count(file) == 0) return absl::UnavailableError("the file is missing");
  File& appends = files_[file];
  CHECK(appends.lower_bound(offset) == appends.end()) << "a bulk file is overwritten";
  appends[offset].bytes = absl::StrCat(header, payload);
  free_bytes_ -= size;
  unsynced_.push_back({file, offset, size});
  unsynced_bytes_ += size;
  return absl::OkStatus();
}

absl::Status MemoryBlobFiles::Queue(BlobFileId file, uint64_t offset, absl::string_view header,
                                    absl::string_view payload) {
  absl::Status status = Append(file, offset, header, payload);
  if (!status.ok() || queue_ == nullptr || !queue_->Fits(header.size() + payload.size())) {
    return status;
  }
  files_[file][offset].queued = true;
  unsynced_.pop_back();
  return queue_->Push(file, offset, header, payload);
}

absl::Status MemoryBlobFiles::WriteRun(absl::Span<const Extent> run, absl::string_view blocks) {
  for (const Extent& extent : run) {
    Written* const written = Find(extent).first;
    CHECK(written != nullptr && written->queued) << "a queued value was freed or written before";
    written->bytes = std::string(blocks.substr(extent.offset - run.front().offset, extent.size));
    written->queued = written->cached = false;
    unsynced_.push_back(extent);
  }
  return absl::OkStatus();
}

void MemoryBlobFiles::WriteQueued() {
  if (queue_ != nullptr) CHECK(queue_->WriteNext().ok());
}

void MemoryBlobFiles::RenewQueue(uint64_t queue_bytes, uint64_t block_bytes) {
  for (const Extent& extent : Values()) {
    if (Find(extent).first->queued) Punch(extent);
  }
  queue_ = nullptr;
  ring_.resize(queue_bytes);
  block_bytes_ = block_bytes;
  if (queue_bytes == 0) return;
  queue_ =
      std::make_unique<AppendQueue>(absl::MakeSpan(ring_), block_bytes,
                                    [this](absl::Span<const Extent> run, absl::string_view bytes) {
                                      return WriteRun(run, bytes);
                                    });
}

std::pair<MemoryBlobFiles::Written*, uint64_t> MemoryBlobFiles::Find(const Extent& extent) {
  const auto file = files_.find(extent.file);
  if (file == files_.end()) return {};
  const auto after = file->second.upper_bound(extent.offset);
  if (after == file->second.begin()) return {};
  auto& [offset, written] = *std::prev(after);
  if (extent.end() > offset + written.bytes.size()) return {};
  return {&written, extent.offset - offset};
}

absl::StatusOr<std::string> MemoryBlobFiles::Read(const Extent& extent, Source source) {
  ++reads_;
  if (queue_ != nullptr) {
    if (std::optional<std::string> bytes = queue_->Read(extent, source)) return *std::move(bytes);
  }
  const auto [written, at] = Find(extent);
  if (written == nullptr || written->queued) {
    ++reads_of_nothing_;
    return absl::DataLossError("nothing is there");
  }
  if (source == Source::kMemory && !std::exchange(written->cached, true)) {
    return absl::UnavailableError("it is being loaded");
  }
  return (written->flipped.empty() ? written->bytes : written->flipped).substr(at, extent.size);
}

absl::string_view MemoryBlobFiles::Unflipped(const Extent& extent) {
  const auto [written, at] = Find(extent);
  return written == nullptr ? "" : absl::string_view(written->bytes).substr(at, extent.size);
}

bool MemoryBlobFiles::IsFlipped(const Extent& extent) {
  const auto [written, at] = Find(extent);
  return written != nullptr && !written->flipped.empty() &&
         absl::string_view(written->flipped).substr(at, extent.size) != Unflipped(extent);
}

absl::Status MemoryBlobFiles::Sync() {
  if (queue_ != nullptr) CHECK(queue_->WriteAll().ok());
  unsynced_.clear();
  unsynced_bytes_ = 0;
  return absl::OkStatus();
}

void MemoryBlobFiles::Punch(const Extent& extent) {
  const auto file = files_.find(extent.file);
  if (file == files_.end()) return;
  if (queue_ != nullptr) queue_->Forget(extent.file);  // A read of a freed value must be noticed.
  CHECK_EQ(Find({extent.file, extent.offset, 1}).second, 0u) << "a hole begins within a value";
  auto at = file->second.lower_bound(extent.offset);
  for (; at != file->second.end() && at->first < extent.end(); at = file->second.erase(at)) {
    CHECK_LE(at->first + at->second.bytes.size(), extent.end()) << "a hole ends within a value";
    free_bytes_ += at->second.bytes.size();
  }
}

void MemoryBlobFiles::Remove(BlobFileId file) {
  Punch({file, 0, kTotalBytes});
  files_.erase(file);
  // A later process may use the number again.
  const auto is_of_file = [file](const Extent& extent) {
    return extent.file.number == file.number;
  };
  unsynced_.erase(std::remove_if(unsynced_.begin(), unsynced_.end(), is_of_file), unsynced_.end());
}

void MemoryBlobFiles::SetReserve(uint64_t bytes, uint64_t margin_bytes) {
  const uint64_t available = free_bytes_ + reserve_bytes_;
  if (bytes > reserve_bytes_ && bytes + margin_bytes > available) return;
  free_bytes_ = available - bytes;
  reserve_bytes_ = bytes;
}

void MemoryBlobFiles::LosePower(uint64_t seed) {
  RenewQueue(ring_.size(), block_bytes_);
  for (const Extent& extent : std::exchange(unsynced_, {})) {
    seed = seed * 6364136223846793005u + 1442695040888963407u;
    const uint64_t fate = seed >> 62;
    if (fate == 0) continue;
    if (fate == 1) {
      if (Written* const torn = Find(extent).first) torn->bytes.back() ^= 1;
    } else if (extent.offset == 0) {
      Remove(extent.file);
    } else {
      Punch(extent);
    }
  }
  Sync().IgnoreError();
  for (auto& [id, file] : files_) {
    for (auto& [offset, written] : file) written.cached = false;
  }
}

bool MemoryBlobFiles::FlipBit(BlobFileId file, uint64_t offset) {
  const auto [written, at] = Find({file, offset, 1});
  if (written == nullptr) return false;
  if (written->flipped.empty()) written->flipped = written->bytes;
  written->flipped[at] ^= 0x10;
  return true;
}

std::vector<Extent> MemoryBlobFiles::Values() const {
  std::vector<Extent> values;
  for (const auto& [id, file] : files_) {
    for (const auto& [offset, written] : file) {
      if (offset > 0) values.push_back({id, offset, written.bytes.size()});
    }
  }
  return values;
}

}  // namespace rasputin::kv
