// See slice_hasher.h.

#include "range/integrity/slice_hasher.h"

#include <glog/logging.h>

#include <cstdint>
#include <memory>

#include "absl/status/statusor.h"
#include "kv/range_state/range_slice.h"
#include "range/replica/integrity_book.h"
#include "range/snapshot/snapshot_format.h"
#include "range/types/readers.h"

namespace rasputin::range {

class SliceHasher::HashJob final : public Job {
 public:
  HashJob(SliceHasher* owner, IntegrityBook::DueSlice due) : owner_(owner), due_(std::move(due)) {}

  void Run() override {
    slice_ = kv::HashSlice(*due_.view, BoundsOf(due_.descriptor), due_.command.from(),
                           due_.command.size_bytes(), &hash_);
  }

  absl::Status Finish(const ClockReading& /*now*/) override {
    owner_->is_hashing_ = false;
    const Replica* replica = owner_->replicas_->Find(RangeId(due_.descriptor.range_id()));
    if (!slice_.ok() || replica == nullptr) return slice_.status();
    storage::v1::RepairMessage answer;
    answer.set_kind(storage::v1::RepairMessage::KIND_DIGEST);
    storage::v1::SliceDigest& digest = *answer.mutable_digest();
    digest.set_slice_id(due_.command.slice_id());
    digest.set_hash(hash_);
    digest.set_rows(slice_->rows);
    digest.set_size_bytes(slice_->size_bytes);
    digest.set_next(slice_->next);
    if (due_.asker == owner_->replicas_->store()) {
      owner_->on_own_(digest);
    } else {
      owner_->outbox_->PostRepair(*replica, due_.asker, std::move(answer));
    }
    return absl::OkStatus();
  }

 private:
  SliceHasher* const owner_;
  const IntegrityBook::DueSlice due_;
  uint64_t hash_ = 0;
  absl::StatusOr<kv::RangeSlice> slice_;
};

void SliceHasher::Run() {
  auto& due = replicas_->context().integrity->due_slices;
  if (is_hashing_ || due.empty()) return;
  const auto behind = due.upper_bound(last_);
  auto next = due.extract(behind == due.end() ? due.begin() : behind);
  last_ = next.key();
  CHECK(next.mapped().view != nullptr) << "[R-10] range " << last_ << " is not written yet";
  is_hashing_ = true;
  replicas_->context().ports->readers->Start(
      kSliceQueue, std::make_unique<HashJob>(this, std::move(next.mapped())));
}

}  // namespace rasputin::range
