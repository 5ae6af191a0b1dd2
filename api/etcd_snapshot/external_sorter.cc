// See external_sorter.h.

#include "api/etcd_snapshot/external_sorter.h"

#include <glog/logging.h>

#include <algorithm>
#include <cstring>

namespace rasputin::api::etcd {
namespace {

constexpr uint64_t kSorterTransferBytes = 256 << 10;

}  // namespace

void ExternalSorter::Add(uint64_t number, absl::string_view value) {
  static_assert(sizeof(Head) == kBytesPerValue);
  CHECK(!sealed_ && pending_values_.size() + value.size() <= UINT32_MAX);
  if (!status_.ok()) return;
  pending_.push_back(
      {number, static_cast<uint32_t>(pending_values_.size()), static_cast<uint32_t>(value.size())});
  pending_values_.append(value.data(), value.size());
  if (pending_.size() * sizeof(Head) + pending_values_.size() >= run_bytes_) WriteRun();
}

void ExternalSorter::SortPending() {
  std::stable_sort(pending_.begin(), pending_.end(),
                   [](const Head& a, const Head& b) { return a.number < b.number; });
}

void ExternalSorter::WriteRun() {
  SortPending();
  Run& run = runs_.emplace_back();
  run.begin = file_->size();
  std::string piece;
  for (const Head& head : pending_) {
    piece.append(reinterpret_cast<const char*>(&head), sizeof(head));
    piece.append(pending_values_, head.offset, head.bytes);
    if (piece.size() < kSorterTransferBytes && &head != &pending_.back()) continue;
    if (status_.ok()) status_ = file_->Append(piece);
    piece.clear();
  }
  run.end = file_->size();
  pending_.clear();
  pending_values_.clear();
}

void ExternalSorter::Rewind() {
  if (!std::exchange(sealed_, true)) {
    if (runs_.empty()) {
      SortPending();
    } else {
      WriteRun();
      std::vector<Head>().swap(pending_);
      std::string().swap(pending_values_);
    }
  }
  next_pending_ = 0;
  fronts_ = {};
  for (size_t index = 0; index < runs_.size(); ++index) {
    runs_[index].next = runs_[index].ahead_at = runs_[index].begin;
    runs_[index].ahead.clear();
    EnterRun(index);
  }
}

void ExternalSorter::Take(Run* run, uint64_t bytes, char* into) {
  const uint64_t at = std::exchange(run->next, run->next + bytes);
  if (!status_.ok() || bytes == 0) return;
  if (run->next > run->ahead_at + run->ahead.size()) {
    // All runs together read ahead by at most the size of one.
    const uint64_t ahead =
        std::min({run_bytes_ / runs_.size(), kSorterTransferBytes, run->end - at});
    if (bytes >= ahead) {
      status_ = file_->ReadAt(at, bytes, into);
      return;
    }
    run->ahead_at = at;
    run->ahead.resize(ahead);
    status_ = file_->ReadAt(at, ahead, run->ahead.data());
  }
  std::memcpy(into, run->ahead.data() + (at - run->ahead_at), bytes);
}

void ExternalSorter::EnterRun(size_t index) {
  Run& run = runs_[index];
  if (run.next == run.end) return;
  Head head;
  Take(&run, sizeof(head), reinterpret_cast<char*>(&head));
  run.value_bytes = head.bytes;
  fronts_.emplace(head.number, index);
}

bool ExternalSorter::Next() {
  CHECK(sealed_);
  if (!status_.ok()) return false;
  if (next_pending_ < pending_.size()) {
    const Head& head = pending_[next_pending_++];
    number_ = head.number;
    value_ = absl::string_view(pending_values_).substr(head.offset, head.bytes);
    return true;
  }
  if (fronts_.empty()) return false;
  const auto [number, index] = fronts_.top();
  fronts_.pop();
  number_ = number;
  read_value_.resize(runs_[index].value_bytes);
  Take(&runs_[index], read_value_.size(), read_value_.data());
  value_ = read_value_;
  EnterRun(index);
  return status_.ok();
}

}  // namespace rasputin::api::etcd
