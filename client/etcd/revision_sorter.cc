// See revision_sorter.h.

#include "client/etcd/revision_sorter.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <queue>
#include <tuple>

namespace rasputin::client::etcd {
namespace {

// It precedes each value in the file, which no other process reads.
struct SortedHead {
  uint64_t revision = 0;
  uint64_t bytes = 0;
};

}  // namespace

absl::Status RevisionSorter::Add(uint64_t revision, std::string value) {
  pending_bytes_ += sizeof(pending_[0]) + value.size();
  pending_.emplace_back(revision, std::move(value));
  return pending_bytes_ < run_bytes_ ? absl::OkStatus() : WriteRun();
}

absl::Status RevisionSorter::WriteRun() {
  if (std::exchange(pending_bytes_, 0) == 0) return absl::OkStatus();
  std::stable_sort(pending_.begin(), pending_.end(),
                   [](const auto& a, const auto& b) { return a.first < b.first; });
  std::string run;
  for (const auto& [revision, value] : std::exchange(pending_, {})) {
    const SortedHead head{revision, value.size()};
    run.append(reinterpret_cast<const char*>(&head), sizeof(head)).append(value);
  }
  run_bounds_.push_back(run_bounds_.back() + run.size());
  return file_->Write(run);
}

absl::Status RevisionSorter::ReadAt(uint64_t offset, void* into, uint64_t bytes) const {
  const ssize_t got = pread(file_->descriptor(), into, bytes, static_cast<off_t>(offset));
  if (got == static_cast<ssize_t>(bytes)) return absl::OkStatus();
  if (got >= 0) errno = EIO;
  return backup::FileError("read", file_->path());
}

absl::Status RevisionSorter::Drain(const Take& take) {
  // These are the revision, place and size of a run's next value, and the end of the run.
  using Next = std::tuple<uint64_t, uint64_t, uint64_t, uint64_t>;
  std::priority_queue<Next, std::vector<Next>, std::greater<>> heap;
  absl::Status status = WriteRun();
  const auto enter = [&](uint64_t offset, uint64_t end) {
    SortedHead head;
    status.Update(ReadAt(offset, &head, sizeof(head)));
    heap.emplace(head.revision, offset + sizeof(head), head.bytes, end);
  };
  for (size_t i = 1; i < run_bounds_.size(); ++i) enter(run_bounds_[i - 1], run_bounds_[i]);
  while (status.ok() && !heap.empty()) {
    const auto [revision, offset, bytes, end] = heap.top();
    heap.pop();
    std::string value(bytes, '\0');
    status = ReadAt(offset, value.data(), bytes);
    if (status.ok()) status = take(revision, std::move(value));
    if (offset + bytes < end) enter(offset + bytes, end);
  }
  return status;
}

}  // namespace rasputin::client::etcd
