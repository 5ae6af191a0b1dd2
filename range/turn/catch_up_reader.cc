// See catch_up_reader.h.

#include "range/turn/catch_up_reader.h"

#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "range/replica/replica.h"
#include "range/snapshot/snapshot_format.h"
#include "range/types/readers.h"

namespace rasputin::range {
namespace {

// A job begins no further read after this much, because one iteration has to send it all.
constexpr uint64_t kCatchUpBytesPerJob = 4 << 20;
// Each entry may cost a read of its own, and all other ranges wait meanwhile.
constexpr uint64_t kCatchUpEntriesPerJob = 4096;
constexpr size_t kCatchUpOrdersPerJob = 64;

}  // namespace

class CatchUpReader::EntriesJob final : public Job {
 public:
  EntriesJob(CatchUpReader* reader, std::vector<Order> orders)
      : reader_(reader), log_(reader->log_), orders_(std::move(orders)) {}

  void Run() override {
    uint64_t bytes = 0;
    uint64_t entries_left = kCatchUpEntriesPerJob;
    while (results_.size() < orders_.size() && bytes < kCatchUpBytesPerJob && entries_left > 0) {
      const auto& [range, wanted] = orders_[results_.size()];
      const consensus::Index last = wanted.first.Plus(entries_left - 1);
      auto entries = log_->ReadEntries(range, wanted.first, last, wanted.max_bytes);
      // The log may have been cut meanwhile.
      if (absl::IsOutOfRange(entries.status())) entries.emplace();
      status_ = entries.status();
      if (!status_.ok()) return;
      for (const consensus::Entry& entry : *entries) bytes += entry.payload.size();
      entries_left -= entries->size();
      results_.push_back(*std::move(entries));
    }
  }

  absl::Status Finish(const ClockReading& /*now*/) override {
    reader_->has_job_ = false;
    if (!status_.ok()) return status_;
    for (size_t i = 0; i < results_.size(); ++i) {
      Replica* replica = reader_->replicas_->Find(orders_[i].range);
      if (replica == nullptr || !replica->started()) continue;
      replica->group().core().OnEntriesRead(orders_[i].wanted.member, std::move(results_[i]));
      reader_->replicas_->Wake(replica);
    }
    const auto unread = orders_.begin() + static_cast<ptrdiff_t>(results_.size());
    reader_->waiting_.insert(reader_->waiting_.begin(), unread, orders_.end());
    return absl::OkStatus();
  }

 private:
  CatchUpReader* const reader_;  // Run must not use it.
  const consensus::log::SharedLog* const log_;
  const std::vector<Order> orders_;
  std::vector<std::vector<consensus::Entry>> results_;  // They belong to the first orders.
  absl::Status status_;
};

void CatchUpReader::StartJob() {
  if (has_job_) return;
  std::vector<Order> orders;
  for (; !waiting_.empty() && orders.size() < kCatchUpOrdersPerJob; waiting_.pop_front()) {
    if (replicas_->Leads(waiting_.front().range)) orders.push_back(waiting_.front());
  }
  if (orders.empty()) return;
  has_job_ = true;
  replicas_->context().ports->readers->Start(kCatchUpQueue,
                                             std::make_unique<EntriesJob>(this, std::move(orders)));
}

}  // namespace rasputin::range
