// See size_sample.h.

#include "kv/blob/size_sample.h"

#include <algorithm>
#include <cstdint>
#include <mutex>
#include <string>

#include "absl/strings/string_view.h"
#include "api/checksum/crc32c.h"
#include "kv/blob/place.h"
#include "kv/engine/engine.h"

namespace rasputin::kv {
namespace {

constexpr uint64_t kEntryBytes = 64;

// The checksum alone is linear, which would show in keys that count up.
uint64_t HashOf(absl::string_view key) {
  uint64_t hash = api::Crc32c(key) * uint64_t{0x9e3779b97f4a7c15};
  hash = (hash ^ hash >> 32) * uint64_t{0xbf58476d1ce4e5b9};
  return hash ^ hash >> 32;
}

}  // namespace

bool SizeSample::Draw(absl::string_view key, uint64_t size) {
  if (size >= step_) return true;
  const uint64_t hash = HashOf(key);
  if (hash / (~uint64_t{0} / step_) < size) return true;
  left_out_.resize(2 * memory_bytes_max_);
  left_out_[hash % left_out_.size()] = true;
  return false;
}

bool SizeSample::Set(absl::string_view key, uint64_t size) {
  const bool replaced = Remove(key);
  collections_.insert(BlobCollectionOf(key));
  if (!Draw(key, size)) return replaced;
  const std::lock_guard<std::mutex> lock(mutex_);
  sizes_.emplace(std::string(key), size);
  memory_bytes_ += kEntryBytes + key.size();
  total_ += WeightOf(size);
  while (memory_bytes_ > memory_bytes_max_) DoubleStep();
  return replaced;
}

// A value that one step leaves out is left out by every higher one.
void SizeSample::Absorb(const SizeSample& other) {
  if (other.step_ > step_) {
    const std::lock_guard<std::mutex> lock(mutex_);
    RaiseStep(other.step_);
  }
  collections_.insert(other.collections_.begin(), other.collections_.end());
  left_out_.resize(std::max(left_out_.size(), other.left_out_.size()));
  for (size_t i = 0; i < other.left_out_.size(); ++i) {
    if (other.left_out_[i]) left_out_[i] = true;
  }
  for (const auto& [key, size] : other.sizes_) Set(key, size);
}

void SizeSample::DoubleStep() {
  // A step below the smallest value would change nothing.
  uint64_t smallest = ~uint64_t{0};
  for (const auto& [key, size] : sizes_) smallest = std::min(smallest, size);
  RaiseStep(2 * WeightOf(smallest));
}

void SizeSample::RaiseStep(uint64_t step) {
  step_ = step;
  uint64_t total = 0;
  for (auto at = sizes_.begin(); at != sizes_.end();) {
    if (Draw(at->first, at->second)) {
      total += WeightOf(at++->second);
    } else {
      memory_bytes_ -= kEntryBytes + at->first.size();
      at = sizes_.erase(at);
    }
  }
  total_ = total;
}

SizeSample::Sizes::iterator SizeSample::Erase(Sizes::iterator at) {
  const std::lock_guard<std::mutex> lock(mutex_);
  memory_bytes_ -= kEntryBytes + at->first.size();
  total_ -= WeightOf(at->second);
  return sizes_.erase(at);
}

bool SizeSample::Remove(absl::string_view key) {
  if (!collections_.contains(BlobCollectionOf(key))) return false;
  const auto at = sizes_.find(key);
  if (at == sizes_.end()) return !left_out_.empty() && left_out_[HashOf(key) % left_out_.size()];
  Erase(at);
  return true;
}

bool SizeSample::RemoveSpan(absl::string_view begin, absl::string_view end) {
  const size_t before = sizes_.size();
  for (auto at = sizes_.lower_bound(begin); at != sizes_.end() && at->first < end;) at = Erase(at);
  return sizes_.size() < before || !left_out_.empty();
}

uint64_t SizeSample::Sum(absl::string_view begin, absl::string_view end) const {
  if (begin.empty() && end.empty()) return total_;
  if (!end.empty() && end <= begin) return 0;
  const std::lock_guard<std::mutex> lock(mutex_);
  const auto last = end.empty() ? sizes_.end() : sizes_.lower_bound(end);
  uint64_t sum = 0;
  for (auto at = sizes_.lower_bound(begin); at != last; ++at) sum += WeightOf(at->second);
  return sum;
}

}  // namespace rasputin::kv
